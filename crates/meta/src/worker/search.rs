//! Searches a partition's metadata for chunks on lost volumes, and queues them for repair. A search records its
//! position, so a new leader resumes it.

use super::internal_error;
use crate::{
    consensus::partition::{Partition, RequestError},
    node::{Node, worker_state::losses::RepairOutlook},
};
use model::VolumeId;
use state::{
    Command, MAX_LOST, RecordScan, ScanStep,
    read::{self, VolumeScan},
};

/// Chunks found per step. They fit into one command even with the longest names.
const STEP_CHUNKS: usize = 128;

/// How far the GC watermark must be past a volume's removal: more than the clock skew between partitions.
const REMOVAL_MARGIN_MICROS: u64 = 3600 * 1_000_000;

/// Records the lost volumes in the partition, and runs the next step of each search. Returns whether more steps remain.
pub async fn step(
    node: &Node,
    partition: &Partition,
    outlook: &RepairOutlook,
) -> Result<bool, RequestError> {
    let (recorded_lost, scans, gc_watermark) = {
        let view = partition.local_view();
        let recorded_lost = read::lost_volumes(&*view).map_err(internal_error)?;
        let gc_watermark = read::status(&*view).map_err(internal_error)?.gc_watermark;
        (recorded_lost, read::volume_scans(&*view).map_err(internal_error)?, gc_watermark)
    };
    // Keep a removed volume in the lost set until the GC watermark has passed its removal. Until then an upload that
    // references it may still commit, and must be queued for repair.
    let is_forgotten = |id: &VolumeId| {
        let removed = outlook.map.volume(*id).and_then(|volume| volume.standing.removed);
        removed.is_some_and(|at| at.saturating_add(REMOVAL_MARGIN_MICROS) / 1000 < gc_watermark)
            && scans.iter().all(|scan| scan.volume != *id || scan.finished.is_some())
    };
    let mut lost: Vec<VolumeId> =
        outlook.lost.iter().copied().filter(|id| !is_forgotten(id)).collect();
    if lost.len() > MAX_LOST {
        // Keep the newest volumes: the chunks of the older ones were probably rebuilt long ago.
        let (count, left) = (lost.len(), lost.len() - MAX_LOST);
        tracing::error!(
            count,
            left,
            "too many volumes are lost: the chunks of the oldest ones are not searched for"
        );
        lost.drain(..left);
    }
    if recorded_lost != lost {
        tracing::info!(partition = %partition.id(), ?lost, "the set of lost volumes changed");
        let command = Command::SetLost { volumes: lost.clone() };
        partition.propose(node.now(), None, command).await?;
    }
    let mut more = false;
    for volume in &lost {
        // New commits queue their own repairs, so the search need not cover them.
        match scans.iter().find(|scan| scan.volume == *volume) {
            None => {
                record_step(node, partition, *volume, ScanStep::Start).await?;
                more = true;
            }
            Some(scan) if scan.finished.is_some() => {}
            Some(scan) => more |= advance(node, partition, scan).await?,
        }
    }
    // Forget the search of a volume that is back. If it is lost again, it will have other chunks.
    for scan in scans.iter().filter(|scan| !lost.contains(&scan.volume)) {
        record_step(node, partition, scan.volume, ScanStep::Forget).await?;
    }
    Ok(more)
}

async fn advance(
    node: &Node,
    partition: &Partition,
    scan: &VolumeScan,
) -> Result<bool, RequestError> {
    let step = next_step(&*partition.linearizable_view().await?, scan).map_err(internal_error)?;
    record_step(node, partition, scan.volume, step).await?;
    let after = read::volume_scan(&*partition.local_view(), scan.volume).map_err(internal_error)?;
    let more = after.is_some_and(|scan| scan.finished.is_none());
    if !more {
        let (partition, volume) = (partition.id(), scan.volume);
        tracing::info!(%partition, %volume, "finished searching for the chunks of a lost volume");
    }
    Ok(more)
}

/// Searches the next versions, then the parts of multipart uploads, and then the packs.
fn next_step(view: &dyn kvstore::Read, scan: &VolumeScan) -> Result<ScanStep, state::Failure> {
    if let Some(from) = scan.packs {
        let (found, to) = read::scan_packs(view, scan.volume, from, STEP_CHUNKS)?;
        return Ok(ScanStep::AdvancePacks { from, to, found });
    }
    if let Some(from) = scan.parts {
        let (found, to) = read::scan_parts(view, scan.volume, from, STEP_CHUNKS)?;
        return Ok(ScanStep::AdvanceParts { from, to, found });
    }
    let from = scan.cursor.clone();
    let page = read::scan_volume(view, scan.volume, from.as_ref(), STEP_CHUNKS)?;
    Ok(ScanStep::Advance { from, to: page.next, versions: page.versions, found: page.found })
}

async fn record_step(
    node: &Node,
    partition: &Partition,
    volume: VolumeId,
    step: ScanStep,
) -> Result<(), RequestError> {
    let command = Command::RecordScan(RecordScan { volume, step });
    partition.propose(node.now(), None, command).await?;
    Ok(())
}
