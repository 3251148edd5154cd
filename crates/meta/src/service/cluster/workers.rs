//! The `Upkeep` (maintenance) service: reports on the background workers, and their settings.

use crate::{
    consensus::partition::RequestError,
    node::chunk_rpc::find_volume,
    service::Services,
    worker::{PartitionLeader, reconcile::listing::VolumeArea},
};
use futures::future::try_join_all;
use model::{BlobId, ChunkName, Error, PartitionId, Volume, VolumeId, Worker, WorkerChange};
use proto::{
    convert::setting_to,
    v1::{self, list_garbage_response::Chunk, mark_volume_request},
};
use state::{Command, SetWorker, VolumeMark, read::ChunkVerdict};

/// A page of garbage ends with the blob that brings it to this many chunks.
const GARBAGE_PAGE: usize = 100;

/// How many chunks of a page their server is asked to describe at once.
const CONCURRENT_DESCRIPTIONS: usize = 16;

impl Services {
    pub(crate) async fn report_vault(
        &self,
        message: v1::VaultStatus,
    ) -> Result<v1::Empty, RequestError> {
        let v1::VaultStatus { vault, gateway, failure, token_seconds } = message;
        self.node.reports.vaults.record(diagnosis::VaultStatus {
            vault,
            gateway,
            failure,
            token_seconds,
        })?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn report_gateway(
        &self,
        message: v1::GatewayStatus,
    ) -> Result<v1::Empty, RequestError> {
        if message.stalled || message.cut_off {
            // An idle node updates its health gauges rarely. Wake it, so that they show the trouble at once.
            self.node.workers.idle.note_activity();
        }
        self.node.reports.gateways.record(message)?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn report_remotes(
        &self,
        message: v1::ReportRemotesRequest,
    ) -> Result<v1::Empty, RequestError> {
        self.node.reports.remotes.record(message);
        Ok(v1::Empty {})
    }

    pub(crate) async fn report_links(
        &self,
        message: v1::LinkReport,
    ) -> Result<v1::Empty, RequestError> {
        self.node.reports.links.record(message)?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn report_workers(
        &self,
        message: v1::ReportWorkersRequest,
    ) -> Result<v1::ReportWorkersResponse, RequestError> {
        // Confirm leadership: a node that is cut off would return outdated limits.
        drop(self.node.directory().linearizable_view().await?);
        let mut response = v1::ReportWorkersResponse::default();
        for v1::GatewayWorker { worker: name, gateway, busy, per_second, trouble } in
            message.workers
        {
            // A later release may have more workers.
            let Ok(worker) = name.parse() else { continue };
            let report = diagnosis::GatewayWorker { worker, gateway, busy, per_second, trouble };
            self.node.workers.gateways.record(report)?;
            let limits = v1::report_workers_response::Limits {
                paused: self.is_paused(worker),
                rate: self.node.registry.settings().rate(worker),
            };
            response.limits.insert(name, limits);
        }
        Ok(response)
    }

    pub(crate) fn is_paused(&self, worker: Worker) -> bool {
        self.node.registry.settings().pause(worker, self.node.time()).is_some()
    }

    /// Refuses to grant or renew the lease on a job of a paused worker. So a pause binds gateways of every release.
    pub(crate) fn check_not_paused(&self, worker: Worker) -> Result<(), Error> {
        if !self.is_paused(worker) {
            return Ok(());
        }
        let why =
            format!("worker {worker} is paused: `cairn worker set {worker} --resume` resumes it");
        Err(Error::new(model::ErrorKind::Conflict, model::Subject::Request, why))
    }

    /// Reports on the workers. With `probe`, first asks the chunk servers whether their volumes work. `count` implies
    /// that, and also starts a *census*: a scan that counts the losses which each metachunk survives.
    pub(crate) async fn get_upkeep(
        &self,
        message: v1::GetUpkeepRequest,
    ) -> Result<v1::UpkeepReport, RequestError> {
        let v1::GetUpkeepRequest { count, probe, let_disks_sleep, wake } = message;
        let registry = &self.node.registry;
        if wake || (count && !let_disks_sleep) {
            registry.sleep.wake_all(&*registry.logged_map()?);
        }
        if count || probe {
            self.node.probe_volumes().await?;
        }
        if count {
            for PartitionLeader { partition, .. } in self.node.led_partitions() {
                let census = &self.node.workers.census;
                census.request(partition.id(), *partition.watch_applied().borrow());
            }
        }
        let waking = registry.map().is_ok_and(|map| registry.sleep.is_waking(&map));
        Ok(v1::UpkeepReport { waking, ..self.node.worker_report()?.into() })
    }

    pub(crate) async fn set_worker(
        &self,
        message: v1::SetWorkerRequest,
    ) -> Result<v1::SetWorkerResponse, RequestError> {
        let worker: Worker = message.worker.parse()?;
        let change = WorkerChange {
            pause_seconds: message.pause_seconds,
            rate: message.rate.map(|rate| rate.value),
            period_seconds: message.period_seconds.map(|period| period.value),
            run: message.run,
        };
        // A request to run the backup has a record of its own, so `of_settings` clears `run` for that worker.
        let stored_change = change.of_settings(worker);
        let command = Command::SetWorker(SetWorker { worker, change: stored_change });
        self.propose(self.node.directory(), &message.request_id, command).await?;
        let requests_backup = change.run && !stored_change.run;
        if requests_backup {
            self.node.request_backup().await?;
        }
        let view = self.node.directory().local_view();
        let settings = state::read::worker_settings(&*view)?;
        Ok(v1::SetWorkerResponse { setting: Some(setting_to(worker, settings.of(worker))) })
    }

    pub(crate) async fn mark_volume(
        &self,
        message: v1::MarkVolumeRequest,
    ) -> Result<v1::Empty, RequestError> {
        let mark = match message.mark.ok_or_else(|| Error::invalid("the mark is missing"))? {
            mark_volume_request::Mark::PauseSeconds(seconds) => VolumeMark::Pause(seconds),
            mark_volume_request::Mark::AllowGarbage(_) => VolumeMark::AllowGarbage,
        };
        let command = Command::MarkVolume { volume: VolumeId(message.volume), mark };
        self.propose(self.node.directory(), &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    /// Lists a page of the chunks in a volume's trash, or of its orphans: the chunks that no metadata refers to.
    pub(crate) async fn list_garbage(
        &self,
        message: v1::ListGarbageRequest,
    ) -> Result<v1::ListGarbageResponse, RequestError> {
        let partition = self.node.partition(PartitionId(message.partition))?.clone();
        partition.check_is_leader()?;
        let leader = PartitionLeader { node: self.node.clone(), partition };
        let map = self.node.registry.map()?;
        let volume = find_volume(&map, VolumeId(message.volume))?;
        let from = if message.from.is_empty() {
            BlobId::NONE
        } else {
            BlobId::try_from(&message.from[..])?
        };
        let area = if message.trash { VolumeArea::Trash } else { VolumeArea::Chunks };
        let Some(listing) = leader.list_chunks(&map, [volume].into_iter(), area, from).await else {
            return Ok(v1::ListGarbageResponse::default());
        };
        if listing.volumes.is_empty() {
            let why = format!(
                "cannot list the chunks of volume {0}: see `cairn volume show {0}`",
                volume.id
            );
            return Err(Error::new(model::ErrorKind::Conflict, model::Subject::Volume, why).into());
        }
        let (mut chunks, mut next): (Vec<ChunkName>, _) = match area {
            VolumeArea::Trash => {
                (listing.chunks.iter().map(|(chunk, _)| *chunk).collect(), listing.to)
            }
            VolumeArea::Chunks => {
                let reconciled = leader.reconcile_listing(listing).await?;
                let orphans =
                    reconciled.strays.iter().filter(|stray| stray.verdict == ChunkVerdict::Orphan);
                (orphans.map(|stray| stray.chunk).collect(), reconciled.next)
            }
        };
        let starts_blob = |index: &usize| chunks[index - 1].blob != chunks[*index].blob;
        if let Some(end) = (GARBAGE_PAGE..chunks.len()).find(starts_blob) {
            next = Some(chunks[end].blob);
            chunks.truncate(end);
        }
        let mut descriptions = Vec::new();
        for batch in chunks.chunks(CONCURRENT_DESCRIPTIONS) {
            let calls = batch.iter().map(|chunk| self.describe_garbage_chunk(volume, *chunk));
            descriptions.extend(try_join_all(calls).await?);
        }
        let next = next.map(|blob| blob.0.to_vec()).unwrap_or_default();
        Ok(v1::ListGarbageResponse { chunks: descriptions.into_iter().flatten().collect(), next })
    }

    /// Returns `None` if the chunk was deleted meanwhile.
    async fn describe_garbage_chunk(
        &self,
        volume: &Volume,
        chunk: ChunkName,
    ) -> Result<Option<Chunk>, Error> {
        let request = v1::VerifyChunkRequest {
            volume: volume.id.0,
            chunk: chunk.to_string(),
            origin: vec![],
        };
        let described = self
            .node
            .call_volume(volume, |mut server| async move { server.describe_chunk(request).await })
            .await;
        match described {
            Ok(v1::DescribeChunkResponse { bytes, written_for, .. }) => {
                Ok(Some(Chunk { chunk: chunk.to_string(), bytes, written_for }))
            }
            Err(error) if error.kind == model::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }
}
