//! Backups of the metadata, and the recovery that follows a restore.

use crate::cluster::Cluster;
use boxed::boxed;
use bytes::Bytes;
use client::{
    Error,
    rpc::metadata::{DIRECTORY, call},
};
use diagnosis::{RecoveryProgress, RecoveryReport, UnregisteredServer};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use model::{
    AccountName, Administrative, BlobId, ContainerName, ErrorKind, Liveness, Losses, ObjectName,
    PartitionId, Recovery, Remains, UploadId, Version, VolumeId,
};
use proto::v1::{self, drop_lost_response::Verdict, recoveries_client::RecoveriesClient};
use serde::Serialize;
use std::collections::BTreeSet;

/// The partitions that are asked about their recovery at once.
const MAX_CONCURRENT_PARTITIONS: usize = 32;

/// Why an unreadable version is not dropped.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum KeepReason {
    /// It has a retention or a legal hold.
    Locked,
    /// Its container is replicated, or is a replica.
    Replicated,
    /// Its container is frozen.
    Frozen,
    /// Its data may be in a pack or a re-encoded blob that the search could not use.
    Unread,
    /// Enough of its chunks exist, but some are damaged.
    Damaged,
    /// A volume that is not marked out gave no verdict.
    Unverified,
}

/// A version or an open upload with a blob that cannot be read.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostEntry {
    pub account: AccountName,
    pub container: ContainerName,
    pub object: ObjectName,
    /// `None` for an upload.
    pub version: Option<Version>,
    pub upload: Option<UploadId>,
    /// `None` if it is dropped.
    pub kept: Option<KeepReason>,
    pub is_current: bool,
    /// The version that takes its place if it is removed while it is current.
    pub successor: Option<Version>,
    /// The next older version, unless a delete marker lies between them.
    pub older: Option<Version>,
}

/// A page of a partition's lost versions.
#[doc(hidden)]
#[derive(Debug, Clone)]
pub struct LostPage {
    pub entries: Vec<LostEntry>,
    /// The start of the next page.
    pub next: Option<(BlobId, Losses)>,
}

impl Cluster {
    /// Streams a backup of the metadata. The backup includes every change that was acknowledged before the call.
    pub async fn backup(
        &self,
    ) -> Result<impl Stream<Item = Result<Bytes, Error>> + Send + use<>, Error> {
        let messages =
            call!(self.metadata, DIRECTORY, Read, RecoveriesClient::backup, v1::Empty {}).await?;
        Ok(messages.map(|message| match message.map_err(|status| proto::from_status(&status)) {
            Ok(message) => Ok(message.data),
            // A backup changes nothing, so a broken connection leaves no outcome unknown.
            Err(error) if error.kind == ErrorKind::Indeterminate => {
                Err(error.restated(ErrorKind::Unavailable).into())
            }
            Err(error) => Err(error.into()),
        }))
    }

    /// Returns the state of the latest recovery, or `None` if the cluster was never restored.
    #[boxed]
    pub async fn recovery(&self) -> Result<Option<RecoveryReport>, Error> {
        Ok(self.recovery_progress().await?.map(|progress| progress.report))
    }

    /// Like [`Self::recovery`], with all that decides the next step.
    #[doc(hidden)]
    #[boxed]
    pub async fn recovery_progress(&self) -> Result<Option<RecoveryProgress>, Error> {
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
        let requests = Vec::from_iter(map.partitions.iter().map(|it| self.fetch_recovery(it.id)));
        let responses: Vec<_> =
            stream::iter(requests).buffered(MAX_CONCURRENT_PARTITIONS).try_collect().await?;
        let mut sources = BTreeSet::from_iter(backup);
        let mut servers = directory.unregistered;
        let mut losses = Losses::None;
        let mut undated_partitions = 0;
        for response in responses {
            losses = losses.max(response.losses().into());
            servers.extend(response.unregistered);
            let recovery: Recovery = response.recovery.unwrap_or_default().into();
            sources.extend(Some(recovery.backup).filter(|time| *time > 0));
            undated_partitions += u32::from(recovery.backup == 0 && backup.is_some());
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
        let mut unregistered =
            servers.into_iter().map(UnregisteredServer::try_from).collect::<Result<Vec<_>, _>>()?;
        unregistered.sort();
        unregistered.dedup_by(|a, b| a.address == b.address);
        let mut unopened = diagnosis::unopened_volumes(&map);
        unopened.retain(|id| report.silent.contains(id));
        let is_covered = |id: &VolumeId| directory.salvaged_volumes.contains(&id.0);
        Ok(Some(RecoveryProgress {
            oldest_source: sources.first().copied(),
            newest_source: sources.last().copied(),
            undated_partitions,
            unopened,
            unregistered,
            salvaged: directory.salvaged && report.searched.iter().all(is_covered),
            losses,
            report,
        }))
    }

    /// Records that a salvage has run to its end. `searched` are the volumes that had been searched when it began.
    #[doc(hidden)]
    #[boxed]
    pub async fn record_salvage(&self, searched: &[VolumeId]) -> Result<(), Error> {
        let request = v1::RecordSalvageRequest {
            request_id: self.metadata.request_id(),
            volumes: searched.iter().map(|id| id.0).collect(),
        };
        self.metadata.record_salvage(request).await
    }

    /// Lists a page of a partition's versions and open uploads that cannot be read. With `applies`, also drops those
    /// whose data is gone.
    #[doc(hidden)]
    #[boxed]
    pub async fn drop_lost(
        &self,
        id: PartitionId,
        start: (BlobId, Losses),
        force: bool,
        applies: bool,
    ) -> Result<LostPage, Error> {
        let (from, left) = start;
        let left = v1::Losses::from(left).into();
        let request = v1::DropLostRequest { partition: id.0, from: from.0.to_vec(), left, force };
        let page = if applies {
            self.metadata.drop_lost(request).await?
        } else {
            self.metadata.plan_drop_lost(request).await?
        };
        let next = BlobId::try_from(&page.next[..]).ok().map(|blob| (blob, page.left().into()));
        let entries = page.entries.into_iter().map(lost_entry).collect::<Result<_, _>>()?;
        Ok(LostPage { entries, next })
    }

    pub(crate) async fn fetch_recovery(
        &self,
        id: PartitionId,
    ) -> Result<v1::GetRecoveryResponse, Error> {
        let request = v1::GetRecoveryRequest { partition: id.0 };
        self.metadata.get_recovery(request).await
    }

    /// Finishes a recovery: unclaimed chunks become garbage, and the suspended workers resume. Idempotent.
    ///
    /// # Errors
    /// [`Error::Conflict`] while a volume is neither scanned nor marked out, or has yet to register. Without `force`, also while an unclaimed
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
                self.metadata.finish_recovery(request).await?;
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
        self.metadata.claim_recovered(request).await
    }

    /// Returns a page of a partition's blobs that the backup does not reference, and the start of the next page. For
    /// daemons.
    #[boxed]
    pub async fn unclaimed(
        &self,
        id: PartitionId,
        from: BlobId,
    ) -> Result<(Vec<Remains>, Option<BlobId>), Error> {
        self.list_unclaimed(id, from, false).await
    }
}

fn lost_entry(entry: v1::drop_lost_response::Entry) -> Result<LostEntry, model::Error> {
    let kept = match entry.verdict() {
        Verdict::Dropped => None,
        Verdict::Locked => Some(KeepReason::Locked),
        Verdict::Replicated => Some(KeepReason::Replicated),
        Verdict::Frozen => Some(KeepReason::Frozen),
        Verdict::Unread => Some(KeepReason::Unread),
        Verdict::Damaged => Some(KeepReason::Damaged),
        Verdict::Unverified | Verdict::Unspecified => Some(KeepReason::Unverified),
    };
    let upload = UploadId::try_from(&entry.upload[..]).ok();
    Ok(LostEntry {
        account: entry.account.parse()?,
        container: entry.container.parse()?,
        object: entry.object.parse()?,
        version: upload.is_none().then_some(Version(entry.version)),
        upload,
        kept,
        is_current: entry.current,
        successor: entry.successor.map(Version),
        older: entry.older.map(Version),
    })
}
