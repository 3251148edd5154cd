//! The `Upkeep` service.

use super::{Services, refuse};
use crate::{
    partition::Refusal,
    volumes::known,
    worker::{Lead, compare::listing::Shelf},
};
use futures::future::try_join_all;
use model::{BlobId, ChunkName, Error, PartitionId, Volume, VolumeId, WorkerChange};
use proto::{
    convert::setting_to,
    v1::{self, list_garbage_response::Chunk, mark_volume_request, upkeep_server::Upkeep},
};
use state::{Command, Mark, SetWorker, read::Verdict};
use tonic::{Request, Response, Status};

/// A page of garbage ends with the blob that brings it to so many chunks.
const GARBAGE_PAGE: usize = 100;

impl Services {
    async fn change_worker(
        &self,
        m: v1::SetWorkerRequest,
    ) -> Result<v1::SetWorkerResponse, Refusal> {
        let worker = m.worker.parse()?;
        let change = WorkerChange {
            pause_seconds: m.pause_seconds,
            rate: m.rate.map(|it| it.value),
            period_seconds: m.period_seconds.map(|it| it.value),
            run: m.run,
        };
        let command = Command::SetWorker(SetWorker { worker, change });
        self.propose(self.0.directory(), &m.request_id, command).await?;
        let view = self.0.directory().local();
        let settings = state::read::worker_settings(&*view).map_err(super::read_failed)?;
        Ok(v1::SetWorkerResponse { setting: Some(setting_to(worker, settings.of(worker))) })
    }

    async fn mark(&self, m: v1::MarkVolumeRequest) -> Result<v1::Empty, Refusal> {
        let mark = match m.mark.ok_or_else(|| Error::invalid("the mark is missing"))? {
            mark_volume_request::Mark::PauseSeconds(seconds) => Mark::Pause(seconds),
            mark_volume_request::Mark::AllowGarbage(_) => Mark::AllowGarbage,
        };
        let command = Command::MarkVolume { volume: VolumeId(m.volume), mark };
        self.propose(self.0.directory(), &m.request_id, command).await?;
        Ok(v1::Empty {})
    }

    async fn garbage(&self, m: v1::ListGarbageRequest) -> Result<v1::ListGarbageResponse, Refusal> {
        let partition = self.0.partition(PartitionId(m.partition))?.clone();
        partition.check_leads()?;
        let (lead, map) = (Lead { node: self.0.clone(), partition }, self.0.0.registry.map()?);
        let volume = known(&map, VolumeId(m.volume))?;
        let from = if m.from.is_empty() { BlobId::NONE } else { BlobId::try_from(&m.from[..])? };
        let shelf = if m.trash { Shelf::Trash } else { Shelf::Chunks };
        let Some(held) = lead.list(&map, [volume].into_iter(), shelf, from).await else {
            return Ok(v1::ListGarbageResponse::default());
        };
        if held.volumes.is_empty() {
            let why =
                format!("volume {} does not list its chunks: see `cairn volume show`", volume.id);
            return Err(Error::new(model::ErrorKind::Conflict, model::Subject::Volume, why).into());
        }
        let (mut chunks, mut next): (Vec<ChunkName>, _) = match shelf {
            Shelf::Trash => (held.chunks.iter().map(|(chunk, _)| *chunk).collect(), held.to),
            Shelf::Chunks => {
                let found = lead.compare(held).await?;
                let orphans = found.strays.iter().filter(|it| it.verdict == Verdict::Orphan);
                (orphans.map(|stray| stray.chunk).collect(), found.next)
            }
        };
        if let Some(end) =
            (GARBAGE_PAGE..chunks.len()).find(|at| chunks[at - 1].blob != chunks[*at].blob)
        {
            next = Some(chunks[end].blob);
            chunks.truncate(end);
        }
        let mut described = Vec::new();
        for some in chunks.chunks(16) {
            described.extend(try_join_all(some.iter().map(|it| self.describe(volume, *it))).await?);
        }
        let next = next.map(|blob| blob.0.to_vec()).unwrap_or_default();
        Ok(v1::ListGarbageResponse { chunks: described.into_iter().flatten().collect(), next })
    }

    /// `None` if the chunk is gone meanwhile.
    async fn describe(&self, volume: &Volume, chunk: ChunkName) -> Result<Option<Chunk>, Error> {
        let request = v1::VerifyChunkRequest { volume: volume.id.0, chunk: chunk.to_string() };
        match self
            .0
            .ask_volume(volume, |mut it| async move { it.describe_chunk(request).await })
            .await
        {
            Ok(v1::DescribeChunkResponse { bytes, written_for, .. }) => {
                Ok(Some(Chunk { chunk: chunk.to_string(), bytes, written_for }))
            }
            Err(error) if error.kind == model::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }
}

#[tonic::async_trait]
impl Upkeep for Services {
    async fn get_upkeep(
        &self,
        request: Request<v1::GetUpkeepRequest>,
    ) -> Result<Response<v1::UpkeepReport>, Status> {
        if request.into_inner().count {
            for Lead { partition, .. } in self.0.leads() {
                self.0.0.board.counts.ask(partition.id(), *partition.applied().borrow());
            }
        }
        Ok(Response::new(self.0.upkeep().map_err(refuse)?.into()))
    }

    async fn set_worker(
        &self,
        request: Request<v1::SetWorkerRequest>,
    ) -> Result<Response<v1::SetWorkerResponse>, Status> {
        self.change_worker(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn mark_volume(
        &self,
        request: Request<v1::MarkVolumeRequest>,
    ) -> Result<Response<v1::Empty>, Status> {
        self.mark(request.into_inner()).await.map(Response::new).map_err(refuse)
    }

    async fn list_garbage(
        &self,
        request: Request<v1::ListGarbageRequest>,
    ) -> Result<Response<v1::ListGarbageResponse>, Status> {
        self.garbage(request.into_inner()).await.map(Response::new).map_err(refuse)
    }
}
