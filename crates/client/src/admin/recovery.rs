//! Backups of the metadata, and the recovery that follows a restore.

use crate::{
    Cluster, Error,
    rpc::metadata::{CallRoute, DIRECTORY, call},
};
use boxed::boxed;
use bytes::Bytes;
use futures::{Stream, StreamExt};
use model::{
    AccountName, Administrative, BlobId, ContainerName, Liveness, PartitionId, Recovery, Remains,
    VolumeId, level,
};
use proto::v1::{self, recoveries_client::RecoveriesClient};
use serde::Serialize;

/// The progress of a recovery, summed over all partitions. Times are in microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RecoveryReport {
    /// When the backup started; `None` if the recovery did not start from a backup.
    pub backup: Option<u64>,
    /// When the backup was restored.
    pub restored: u64,
    /// When an operator finished the recovery, which resumes garbage collection.
    pub finished: Option<u64>,
    /// Volumes that every partition has scanned.
    pub searched: Vec<VolumeId>,
    /// Volumes that are up and still being scanned.
    pub searching: Vec<VolumeId>,
    /// Volumes that still accept control requests only from the metadata nodes from before the restore.
    pub disobeying: Vec<VolumeId>,
    /// The addresses of the metadata nodes that the volumes in `disobeying` still accept requests from.
    pub obeyed: Vec<String>,
    /// Volumes that are down for another reason, and are neither scanned nor marked out.
    pub silent: Vec<VolumeId>,
    /// The number of chunks that had moved since the backup, and were found at their new locations.
    pub adopted: u64,
    /// The number of chunks that the backup references on scanned volumes, but that no longer exist.
    pub missing: u64,
    /// The number of unclaimed chunks, which belong to data that the backup does not reference.
    pub unclaimed: u64,
    /// The number of unclaimed chunks that were written for containers with object lock.
    pub locked: u64,
    /// The number of unclaimed packs that could not be searched for objects of the backup.
    pub unread_packs: u64,
}

impl Cluster {
    /// Streams a backup of the metadata. The backup includes every change that was acknowledged before the call.
    pub async fn backup(
        &self,
    ) -> Result<impl Stream<Item = Result<Bytes, Error>> + Send + use<>, Error> {
        let messages = call!(
            self.metadata,
            DIRECTORY,
            Read,
            RecoveriesClient::backup,
            v1::Empty {},
            level::MEMBERS
        )
        .await?;
        Ok(messages.map(|message| {
            message.map(|message| message.data).map_err(|status| proto::from_status(&status).into())
        }))
    }

    /// Returns the state of the latest recovery, or `None` if the cluster was never restored.
    #[boxed]
    pub async fn recovery(&self) -> Result<Option<RecoveryReport>, Error> {
        let (map, directory) =
            (self.map().await?, self.fetch_recovery(PartitionId::DIRECTORY).await?);
        let Some(Recovery { era, backup, began, finished, .. }) =
            directory.recovery.map(Into::into)
        else {
            return Ok(None);
        };
        let backup = Some(backup).filter(|time| *time > 0);
        let mut report = RecoveryReport {
            backup,
            // Log time may be ahead. The generation is at least the second of the restore.
            restored: began.min(era.saturating_add(1).saturating_mul(1_000_000)),
            finished,
            obeyed: directory.obeyed,
            ..Default::default()
        };
        report.searched = map.volumes.iter().map(|volume| volume.id).collect();
        for partition in &map.partitions {
            let recovery: Recovery =
                self.fetch_recovery(partition.id).await?.recovery.unwrap_or_default().into();
            let pass = recovery.pass.unwrap_or_default();
            report.searched.retain(|id| pass.volumes.contains(id));
            report.adopted += recovery.adopted;
            report.missing += pass.missing;
            report.unclaimed += pass.unclaimed;
            report.locked += pass.locked;
            report.unread_packs += pass.unread_packs;
        }
        for volume in map.volumes.iter().filter(|volume| !report.searched.contains(&volume.id)) {
            match (volume.liveness, volume.administrative) {
                (Liveness::Up, _) => report.searching.push(volume.id),
                _ if directory.disobeying.contains(&volume.id.0) => {
                    report.disobeying.push(volume.id)
                }
                (_, Administrative::Out) => {}
                _ => report.silent.push(volume.id),
            }
        }
        Ok(Some(report))
    }

    async fn fetch_recovery(&self, id: PartitionId) -> Result<v1::GetRecoveryResponse, Error> {
        let request = v1::GetRecoveryRequest { partition: id.0 };
        call!(
            self.metadata,
            CallRoute::Partition(id),
            Read,
            RecoveriesClient::get_recovery,
            request,
            level::MEMBERS
        )
        .await
    }

    /// Finishes a recovery: unclaimed chunks become garbage, and the suspended workers resume. Idempotent.
    ///
    /// # Errors
    /// [`Error::Conflict`] while a volume is neither scanned nor marked out. Without `force`, also while an unclaimed
    /// pack could not be read, or while unclaimed chunks belong to a container with object lock.
    #[boxed]
    pub async fn finish_recovery(&self, force: bool) -> Result<(), Error> {
        let (map, unfinished_report) =
            (self.map().await?, self.recovery().await?.filter(|report| report.finished.is_none()));
        for is_dry_run in [true, false] {
            for id in
                map.partitions.iter().map(|partition| partition.id).chain([PartitionId::DIRECTORY])
            {
                let request = v1::FinishRecoveryRequest {
                    request_id: self.metadata.request_id(),
                    partition: id.0,
                    force,
                    dry: is_dry_run,
                };
                call!(
                    self.metadata,
                    CallRoute::Partition(id),
                    Write,
                    RecoveriesClient::finish_recovery,
                    request,
                    level::MEMBERS
                )
                .await?;
            }
        }
        // The operator has seen the number of unclaimed chunks, so let garbage collection delete them without a second
        // confirmation, even if their number would trip its circuit breaker.
        let scanned_volumes = unfinished_report.map(|report| report.searched).unwrap_or_default();
        for volume in map.volumes.iter().filter(|volume| {
            volume.liveness == Liveness::Up && scanned_volumes.contains(&volume.id)
        }) {
            self.allow_garbage(volume.id).await?;
        }
        Ok(())
    }

    /// Records in the audit log that recovered objects are about to be copied into a container.
    #[boxed]
    pub async fn claim_recovered(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        let request = v1::ClaimRecoveredRequest {
            account: account.to_string(),
            container: container.to_string(),
        };
        call!(
            self.metadata,
            DIRECTORY,
            Read,
            RecoveriesClient::claim_recovered,
            request,
            level::RECOVERY_CLAIMS
        )
        .await
        .map(drop)
    }

    /// Returns a page of a partition's blobs that the backup does not reference, and the start of the next page. For
    /// daemons.
    #[boxed]
    pub async fn unclaimed(
        &self,
        id: PartitionId,
        from: BlobId,
    ) -> Result<(Vec<Remains>, Option<BlobId>), Error> {
        let request = v1::ListUnclaimedRequest { partition: id.0, from: from.0.to_vec() };
        let page = call!(
            self.metadata,
            CallRoute::Partition(id),
            Read,
            RecoveriesClient::list_unclaimed,
            request,
            level::MEMBERS
        )
        .await?;
        let blobs = page.blobs.into_iter().map(Remains::try_from).collect::<Result<_, _>>()?;
        Ok((blobs, BlobId::try_from(&page.next[..]).ok()))
    }
}
