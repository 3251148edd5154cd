//! The `Recoveries` service.

use crate::{
    consensus::partition::RequestError,
    service::{Services, error_status, parse_container, read_failed},
    worker::{PartitionLeader, reconcile::listing::VolumeArea},
};
use futures::{StreamExt, stream::BoxStream};
use model::{Administrative, BlobId, ClusterMap, Error, ErrorKind, PartitionId, Recovery, Subject};
use proto::v1;
use state::{Command, read};
use tonic::Status;

/// A page of unclaimed blobs ends with the blob that brings it to this many chunks.
const PAGE_CHUNKS: usize = 1000;

pub(crate) type BackupStream = BoxStream<'static, Result<v1::BackupPart, Status>>;

impl Services {
    pub(crate) async fn backup(&self, _: v1::Empty) -> Result<BackupStream, RequestError> {
        self.node.directory().check_is_leader()?;
        let parts = self.node.backup()?;
        Ok(parts.map(|part| part.map(|data| v1::BackupPart { data }).map_err(error_status)).boxed())
    }

    pub(crate) async fn get_recovery(
        &self,
        message: v1::GetRecoveryRequest,
    ) -> Result<v1::GetRecoveryResponse, RequestError> {
        let recovery = self.recovery(message.partition).await?.map(Into::into);
        let older_generation = self.node.workers.older_generation.lock().clone();
        let disobeying = older_generation.volumes.into_iter().map(|id| id.0).collect();
        Ok(v1::GetRecoveryResponse {
            recovery,
            disobeying,
            obeyed: older_generation.nodes.into_iter().collect(),
        })
    }

    async fn recovery(&self, partition: u32) -> Result<Option<Recovery>, RequestError> {
        read::recovery(&*self.node.partition(PartitionId(partition))?.linearizable_view().await?)
            .map_err(read_failed)
    }

    pub(crate) async fn finish_recovery(
        &self,
        message: v1::FinishRecoveryRequest,
    ) -> Result<v1::Empty, RequestError> {
        let recovery = self.recovery(message.partition).await?.ok_or_else(never_restored)?;
        let partition = self.node.partition(PartitionId(message.partition))?;
        if recovery.finished.is_none() && partition.id() != PartitionId::DIRECTORY {
            self.node.catch_up(self.node.directory()).await?;
            check_finish(&*self.node.registry.logged_map()?, &recovery, message.force)
                .map_err(conflict)?;
        }
        if !message.dry {
            self.propose(partition, &message.request_id, Command::FinishRecovery).await?;
        }
        Ok(v1::Empty {})
    }

    /// Only validates the call: the supervisor writes its audit line.
    pub(crate) async fn claim_recovered(
        &self,
        message: v1::ClaimRecoveredRequest,
    ) -> Result<v1::Empty, RequestError> {
        parse_container(&message.account, &message.container)?;
        self.recovery(PartitionId::DIRECTORY.0).await?.ok_or_else(never_restored)?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn list_unclaimed(
        &self,
        message: v1::ListUnclaimedRequest,
    ) -> Result<v1::ListUnclaimedResponse, RequestError> {
        let recovery = self.recovery(message.partition).await?.ok_or_else(never_restored)?;
        let leader = PartitionLeader {
            node: self.node.clone(),
            partition: self.node.partition(PartitionId(message.partition))?.clone(),
        };
        let map = self.node.registry.map()?;
        let from = if message.from.is_empty() {
            BlobId::NONE
        } else {
            BlobId::try_from(&message.from[..])?
        };
        let Some(listing) =
            leader.list_chunks(&map, map.volumes.iter(), VolumeArea::Chunks, from).await
        else {
            return Ok(v1::ListUnclaimedResponse::default());
        };
        let read::ReconcileResult { mut strays, mut next, .. } =
            leader.reconcile_listing(listing.clone()).await?;
        if let Some(end) = (PAGE_CHUNKS..strays.len())
            .find(|at| strays[at - 1].chunk.blob != strays[*at].chunk.blob)
        {
            next = Some(strays[end].chunk.blob);
            strays.truncate(end);
        }
        let page = read::ReconcileResult { strays, next, ..Default::default() };
        let blobs = leader.claimable_blobs(&map, &recovery, listing, &page).await?;
        Ok(v1::ListUnclaimedResponse {
            blobs: blobs.into_iter().map(Into::into).collect(),
            next: next.map(|blob| blob.0.to_vec()).unwrap_or_default(),
        })
    }
}

/// Rejects finishing a recovery, which enables garbage collection, while some of the garbage may still be needed.
fn check_finish(map: &ClusterMap, recovery: &Recovery, force: bool) -> Result<(), String> {
    let pass = recovery.pass.clone().unwrap_or_default();
    let needed = map.volumes.iter().filter(|volume| volume.administrative != Administrative::Out);
    let unsearched: Vec<_> = needed
        .filter(|volume| !pass.volumes.contains(&volume.id))
        .map(|volume| volume.id.to_string())
        .collect();
    if !unsearched.is_empty() || recovery.pass.is_none() {
        return Err(format!(
            "not every volume has been searched yet ({}): see `cairn recovery show`. Mark \
             permanently lost volumes out with `cairn volume rebuild VOLUME`",
            unsearched.join(", ")
        ));
    }
    match (pass.unread_packs, pass.locked) {
        (1.., _) if !force => Err(
            "some unclaimed packs or re-encoded blobs cannot be used, but may hold objects of the \
             backup: bring their volumes back, or abandon them with --force"
                .to_owned(),
        ),
        (_, 1..) if !force => {
            Err("some unclaimed chunks belong to buckets with object lock: salvage their objects \
             with `cairn recovery claim BUCKET`, then finish with --force"
                .to_owned())
        }
        _ => Ok(()),
    }
}

fn never_restored() -> Error {
    conflict("the cluster was never restored, so there is no recovery".to_owned())
}

fn conflict(why: String) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Request, why)
}
