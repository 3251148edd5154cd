//! Backups of the metadata, and the recovery that follows a restore.

use crate::{
    Cluster, Error,
    cluster::DIRECTORY,
    level::MEMBERS,
    metadata::{Route, ask},
};
use boxed::boxed;
use bytes::Bytes;
use futures::{Stream, StreamExt};
use model::{Administrative, BlobId, Liveness, PartitionId, Recovery, Remains, VolumeId};
use proto::v1::{self, recoveries_client::RecoveriesClient};
use serde::Serialize;

/// A recovery, summed over all partitions. Times are microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RecoveryReport {
    /// When the backup was begun, if there was one.
    pub backup: Option<u64>,
    /// When it was restored.
    pub restored: u64,
    /// When an operator let garbage go.
    pub finished: Option<u64>,
    /// Volumes that every partition has searched.
    pub searched: Vec<VolumeId>,
    /// Volumes that answer, and are being searched.
    pub searching: Vec<VolumeId>,
    /// Volumes that obey the metadata nodes from before the restore.
    pub disobeying: Vec<VolumeId>,
    /// The addresses of those nodes.
    pub obeyed: Vec<String>,
    /// Other volumes that are neither searched nor out.
    pub silent: Vec<VolumeId>,
    /// Chunks that had moved since the backup, and were found.
    pub adopted: u64,
    /// Chunks that the backup names on searched volumes, and that are gone.
    pub missing: u64,
    /// Chunks of contents that the backup does not know.
    pub unclaimed: u64,
    /// Those of them that were written for containers with object lock.
    pub locked: u64,
    /// Unclaimed packs that could not be searched for contents of the backup.
    pub unread_packs: u64,
}

impl Cluster {
    /// The bytes of a backup of the metadata. It has everything that was acknowledged before the call.
    pub async fn backup(
        &self,
    ) -> Result<impl Stream<Item = Result<Bytes, Error>> + Send + use<>, Error> {
        let parts =
            ask!(self.metadata, DIRECTORY, Read, RecoveriesClient::backup, v1::Empty {}, MEMBERS)
                .await?;
        Ok(parts.map(|part| {
            part.map(|it| it.data).map_err(|status| proto::from_status(&status).into())
        }))
    }

    /// The last recovery; `None` if the cluster was never restored.
    #[boxed]
    pub async fn recovery(&self) -> Result<Option<RecoveryReport>, Error> {
        let (map, directory) = (self.map().await?, self.recovery_of(PartitionId::DIRECTORY).await?);
        let Some(Recovery { backup, began, finished, .. }) = directory.recovery.map(Into::into)
        else {
            return Ok(None);
        };
        let backup = Some(backup).filter(|it| *it > 0);
        let mut report = RecoveryReport {
            backup,
            restored: began,
            finished,
            obeyed: directory.obeyed,
            ..Default::default()
        };
        report.searched = map.volumes.iter().map(|it| it.id).collect();
        for partition in &map.partitions {
            let recovery: Recovery =
                self.recovery_of(partition.id).await?.recovery.unwrap_or_default().into();
            let pass = recovery.pass.unwrap_or_default();
            report.searched.retain(|id| pass.volumes.contains(id));
            report.adopted += recovery.adopted;
            report.missing += pass.missing;
            report.unclaimed += pass.unclaimed;
            report.locked += pass.locked;
            report.unread_packs += pass.unread_packs;
        }
        for volume in map.volumes.iter().filter(|it| !report.searched.contains(&it.id)) {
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

    async fn recovery_of(&self, id: PartitionId) -> Result<v1::GetRecoveryResponse, Error> {
        let request = v1::GetRecoveryRequest { partition: id.0 };
        ask!(
            self.metadata,
            Route::Partition(id),
            Read,
            RecoveriesClient::get_recovery,
            request,
            MEMBERS
        )
        .await
    }

    /// Ends a recovery: unclaimed chunks become garbage, and the waiting workers go on. Safe to repeat.
    ///
    /// # Errors
    /// A conflict while a volume that is not out was not searched. Without `force` also while a pack was
    /// not read, or unclaimed chunks belong to a container with object lock.
    #[boxed]
    pub async fn finish_recovery(&self, force: bool) -> Result<(), Error> {
        let (map, open) =
            (self.map().await?, self.recovery().await?.filter(|it| it.finished.is_none()));
        for dry in [true, false] {
            for id in map.partitions.iter().map(|it| it.id).chain([PartitionId::DIRECTORY]) {
                let request = v1::FinishRecoveryRequest {
                    request_id: self.metadata.request_id(),
                    partition: id.0,
                    force,
                    dry,
                };
                ask!(
                    self.metadata,
                    Route::Partition(id),
                    Write,
                    RecoveriesClient::finish_recovery,
                    request,
                    MEMBERS
                )
                .await?;
            }
        }
        // The operator has seen how many there are, so the brake need not ask again.
        let searched = open.map(|it| it.searched).unwrap_or_default();
        for volume in
            map.volumes.iter().filter(|it| it.liveness == Liveness::Up && searched.contains(&it.id))
        {
            self.allow_garbage(volume.id).await?;
        }
        Ok(())
    }

    /// The next blobs of a partition that the backup does not know, and the start of the next page. For
    /// daemons.
    #[boxed]
    pub async fn unclaimed(
        &self,
        id: PartitionId,
        from: BlobId,
    ) -> Result<(Vec<Remains>, Option<BlobId>), Error> {
        let request = v1::ListUnclaimedRequest { partition: id.0, from: from.0.to_vec() };
        let page = ask!(
            self.metadata,
            Route::Partition(id),
            Read,
            RecoveriesClient::list_unclaimed,
            request,
            MEMBERS
        )
        .await?;
        let blobs = page.blobs.into_iter().map(Remains::try_from).collect::<Result<_, _>>()?;
        Ok((blobs, BlobId::try_from(&page.next[..]).ok()))
    }
}
