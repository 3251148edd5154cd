//! The `Recoveries` service.

use super::{Services, read_failed, refuse};
use crate::{
    partition::Refusal,
    worker::{Lead, compare::listing::Shelf},
};
use futures::{StreamExt, stream::BoxStream};
use model::{Administrative, BlobId, ClusterMap, Error, ErrorKind, PartitionId, Recovery, Subject};
use proto::v1::{self, recoveries_server::Recoveries};
use state::{Command, read};
use tonic::{Request, Response, Status};

/// A page of unclaimed blobs ends with the blob that brings it to so many chunks.
const PAGE_CHUNKS: usize = 1000;

impl Services {
    async fn recovery(&self, partition: u32) -> Result<Option<Recovery>, Refusal> {
        read::recovery(&*self.0.partition(PartitionId(partition))?.read().await?)
            .map_err(read_failed)
    }

    async fn finish(&self, m: v1::FinishRecoveryRequest) -> Result<v1::Empty, Refusal> {
        let recovery = self.recovery(m.partition).await?.ok_or_else(never_restored)?;
        let partition = self.0.partition(PartitionId(m.partition))?;
        if recovery.finished.is_none() && partition.id() != PartitionId::DIRECTORY {
            self.0.catch_up(self.0.directory()).await?;
            check_finish(&*self.0.0.registry.logged()?, &recovery, m.force).map_err(conflict)?;
        }
        if !m.dry {
            self.propose(partition, &m.request_id, Command::FinishRecovery).await?;
        }
        Ok(v1::Empty {})
    }

    async fn unclaimed(
        &self,
        m: v1::ListUnclaimedRequest,
    ) -> Result<v1::ListUnclaimedResponse, Refusal> {
        let recovery = self.recovery(m.partition).await?.ok_or_else(never_restored)?;
        let lead = Lead {
            node: self.0.clone(),
            partition: self.0.partition(PartitionId(m.partition))?.clone(),
        };
        let map = self.0.0.registry.map()?;
        let from = if m.from.is_empty() { BlobId::NONE } else { BlobId::try_from(&m.from[..])? };
        let Some(held) = lead.list(&map, map.volumes.iter(), Shelf::Chunks, from).await else {
            return Ok(v1::ListUnclaimedResponse::default());
        };
        let read::Comparison { mut strays, mut next, .. } = lead.compare(held).await?;
        if let Some(end) = (PAGE_CHUNKS..strays.len())
            .find(|at| strays[at - 1].chunk.blob != strays[*at].chunk.blob)
        {
            next = Some(strays[end].chunk.blob);
            strays.truncate(end);
        }
        let blobs = lead
            .unclaimed(&map, &recovery, &strays)
            .await?
            .into_iter()
            .map(|it| it.0.into())
            .collect();
        Ok(v1::ListUnclaimedResponse {
            blobs,
            next: next.map(|blob| blob.0.to_vec()).unwrap_or_default(),
        })
    }
}

/// Refuses to let garbage go while some of it may be needed.
fn check_finish(map: &ClusterMap, recovery: &Recovery, force: bool) -> Result<(), String> {
    let pass = recovery.pass.clone().unwrap_or_default();
    let needed = map.volumes.iter().filter(|it| it.administrative != Administrative::Out);
    let open: Vec<_> =
        needed.filter(|it| !pass.volumes.contains(&it.id)).map(|it| it.id.to_string()).collect();
    if !open.is_empty() || recovery.pass.is_none() {
        return Err(format!(
            "not every volume was searched yet ({}): see `cairn recovery show`. `cairn volume rebuild` sets \
             out those that are gone for good",
            open.join(", ")
        ));
    }
    match (pass.unread_packs, pass.locked) {
        (1.., _) if !force => Err(
            "unclaimed packs could not be searched, and may hold small objects of the backup: bring their \
             volumes back, or give them up with --force"
                .to_owned(),
        ),
        (_, 1..) if !force => Err(
            "unclaimed chunks belong to containers with object lock: keep their contents with `cairn \
             recovery claim`, then finish with --force"
                .to_owned(),
        ),
        _ => Ok(()),
    }
}

fn never_restored() -> Error {
    conflict("the cluster was never restored, so there is no recovery".to_owned())
}

fn conflict(why: String) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Request, why)
}

#[tonic::async_trait]
impl Recoveries for Services {
    async fn backup(
        &self,
        _: Request<v1::Empty>,
    ) -> Result<Response<BoxStream<'static, Result<v1::BackupPart, Status>>>, Status> {
        self.0.directory().check_leads().map_err(refuse)?;
        let parts = self.0.backup().map_err(refuse)?;
        Ok(Response::new(
            parts.map(|part| part.map(|data| v1::BackupPart { data }).map_err(refuse)).boxed(),
        ))
    }

    async fn get_recovery(
        &self,
        request: Request<v1::GetRecoveryRequest>,
    ) -> Result<Response<v1::GetRecoveryResponse>, Status> {
        let recovery =
            self.recovery(request.into_inner().partition).await.map_err(refuse)?.map(Into::into);
        let earlier = self.0.0.board.disobeying.lock().clone();
        let disobeying = earlier.volumes.into_iter().map(|id| id.0).collect();
        Ok(Response::new(v1::GetRecoveryResponse {
            recovery,
            disobeying,
            obeyed: earlier.nodes.into_iter().collect(),
        }))
    }

    async fn finish_recovery(
        &self,
        request: Request<v1::FinishRecoveryRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        self.finish(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn list_unclaimed(
        &self,
        request: Request<v1::ListUnclaimedRequest>,
    ) -> Result<Response<v1::ListUnclaimedResponse>, Status> {
        self.unclaimed(request.into_inner()).await.map(Response::new).map_err(refuse)
    }
}
