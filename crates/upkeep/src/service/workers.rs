//! The `Upkeep` (maintenance) service: reports on the background workers, and their settings.

use crate::worker::reconcile::{
    listing::{VolumeArea, list_chunks},
    reconcile_listing,
};
use futures::future::try_join_all;
use meta::{
    Services,
    upkeep::{PartitionLeader, RequestError, find_volume},
};
use model::{
    BlobId, ChunkName, Error, PartitionId, Upkeep, Volume, VolumeId, Worker, WorkerChange,
};
use proto::{
    convert::setting_to,
    v1::{self, list_garbage_response::Chunk, mark_volume_request},
};
use state::{Command, SetWorker, VolumeMark, read::ChunkVerdict};

/// A page of garbage ends with the blob that brings it to this many chunks.
const GARBAGE_PAGE: usize = 100;

/// How many chunks of a page their server is asked to describe at once.
const CONCURRENT_DESCRIPTIONS: usize = 16;

pub(crate) async fn report_vault(
    services: &Services,
    message: v1::VaultStatus,
) -> Result<v1::Empty, RequestError> {
    services.node.reports.vaults.record(message.try_into()?)?;
    Ok(v1::Empty {})
}

pub(crate) async fn report_gateway(
    services: &Services,
    message: v1::GatewayStatus,
) -> Result<v1::Empty, RequestError> {
    if message.stalled || message.cut_off {
        // An idle node updates its health gauges rarely. Wake it, so that they show the trouble at once.
        services.node.workers.idle.note_activity();
    }
    services.node.reports.gateways.record(message.try_into()?, services.node.time()).await?;
    Ok(v1::Empty {})
}

pub(crate) async fn forget_gateway(
    services: &Services,
    message: v1::ForgetGatewayRequest,
) -> Result<v1::Empty, RequestError> {
    services.node.reports.gateways.forget(&message.gateway, services.node.time()).await?;
    services.node.workers.idle.note_activity();
    Ok(v1::Empty {})
}

pub(crate) async fn report_remotes(
    services: &Services,
    message: v1::ReportRemotesRequest,
) -> Result<v1::Empty, RequestError> {
    services.node.reports.remotes.record(message);
    Ok(v1::Empty {})
}

pub(crate) async fn report_links(
    services: &Services,
    message: v1::LinkReport,
) -> Result<v1::Empty, RequestError> {
    services.node.reports.links.record(message.try_into()?)?;
    Ok(v1::Empty {})
}

pub(crate) async fn report_workers(
    services: &Services,
    message: v1::ReportWorkersRequest,
) -> Result<v1::ReportWorkersResponse, RequestError> {
    // Confirm leadership: a node that is cut off would return outdated limits.
    drop(services.node.directory().linearizable_view().await?);
    let mut response = v1::ReportWorkersResponse::default();
    // A later release may have more workers, which do not convert.
    for report in message.workers.into_iter().flat_map(diagnosis::GatewayWorker::try_from) {
        let worker = report.worker;
        services.node.workers.gateways.record(report)?;
        let limits = v1::report_workers_response::Limits {
            paused: services.is_paused(worker),
            rate: services.node.registry.settings().rate(worker),
        };
        response.limits.insert(worker.to_string(), limits);
    }
    Ok(response)
}

/// Reports on the workers. With `probe`, first asks the chunk servers whether their volumes work. `count` implies
/// that, and also starts a *census*: a scan that counts the losses which each metachunk survives.
pub(crate) async fn get_upkeep(
    services: &Services,
    message: v1::GetUpkeepRequest,
) -> Result<Upkeep, RequestError> {
    let v1::GetUpkeepRequest { count, probe, let_disks_sleep, wake } = message;
    let registry = &services.node.registry;
    if wake || (count && !let_disks_sleep) {
        registry.sleep.wake_all(&*registry.logged_map()?);
    }
    if count || probe {
        services.node.probe_volumes().await?;
    }
    if count {
        for PartitionLeader { partition, .. } in services.node.led_partitions() {
            let census = &services.node.workers.census;
            census.request(partition.id(), *partition.watch_applied().borrow());
        }
    }
    Ok(services.node.worker_report()?)
}

pub(crate) async fn set_worker(
    services: &Services,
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
    services.propose(services.node.directory(), &message.request_id, command).await?;
    let requests_backup = change.run && !stored_change.run;
    if requests_backup {
        services.node.request_backup().await?;
    }
    let view = services.node.directory().local_view();
    let settings = state::read::worker_settings(&*view)?;
    Ok(v1::SetWorkerResponse { setting: Some(setting_to(worker, settings.of(worker))) })
}

pub(crate) async fn mark_volume(
    services: &Services,
    message: v1::MarkVolumeRequest,
) -> Result<v1::Empty, RequestError> {
    let mark = match message.mark.ok_or_else(|| Error::invalid("the mark is missing"))? {
        mark_volume_request::Mark::PauseSeconds(seconds) => VolumeMark::Pause(seconds),
        mark_volume_request::Mark::AllowGarbage(_) => VolumeMark::AllowGarbage,
    };
    let command = Command::MarkVolume { volume: VolumeId(message.volume), mark };
    services.propose(services.node.directory(), &message.request_id, command).await?;
    Ok(v1::Empty {})
}

/// Lists a page of the chunks in a volume's trash, or of its orphans: the chunks that no metadata refers to.
pub(crate) async fn list_garbage(
    services: &Services,
    message: v1::ListGarbageRequest,
) -> Result<v1::ListGarbageResponse, RequestError> {
    let partition = services.node.partition(PartitionId(message.partition))?.clone();
    partition.check_is_leader()?;
    let leader = PartitionLeader { node: services.node.clone(), partition };
    let map = services.node.registry.map()?;
    let volume = find_volume(&map, VolumeId(message.volume))?;
    let from =
        if message.from.is_empty() { BlobId::NONE } else { BlobId::try_from(&message.from[..])? };
    let area = if message.trash { VolumeArea::Trash } else { VolumeArea::Chunks };
    let Some(listing) = list_chunks(&leader, &map, [volume].into_iter(), area, from).await else {
        return Ok(v1::ListGarbageResponse::default());
    };
    if listing.volumes.is_empty() {
        let why =
            format!("cannot list the chunks of volume {0}: see `cairn volume show {0}`", volume.id);
        return Err(Error::new(model::ErrorKind::Conflict, model::Subject::Volume, why).into());
    }
    let (mut chunks, mut next): (Vec<ChunkName>, _) = match area {
        VolumeArea::Trash => (listing.chunks.iter().map(|(chunk, _)| *chunk).collect(), listing.to),
        VolumeArea::Chunks => {
            let reconciled = reconcile_listing(&leader, listing).await?;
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
        let calls = batch.iter().map(|chunk| describe_garbage_chunk(services, volume, *chunk));
        descriptions.extend(try_join_all(calls).await?);
    }
    let next = next.map(|blob| blob.0.to_vec()).unwrap_or_default();
    Ok(v1::ListGarbageResponse { chunks: descriptions.into_iter().flatten().collect(), next })
}

/// Returns `None` if the chunk was deleted meanwhile.
async fn describe_garbage_chunk(
    services: &Services,
    volume: &Volume,
    chunk: ChunkName,
) -> Result<Option<Chunk>, Error> {
    let request =
        v1::VerifyChunkRequest { volume: volume.id.0, chunk: chunk.to_string(), origin: vec![] };
    let described = services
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
