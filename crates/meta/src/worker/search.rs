//! Searches a partition's metadata for chunks on lost volumes, and queues them for repair. Each
//! search goes on where it was, whoever leads.

use super::{failed, losses::Outlook};
use crate::{
    node::Node,
    partition::{Partition, Refusal},
};
use model::VolumeId;
use state::{
    Command, MAX_LOST, RecordScan, ScanStep,
    read::{self, VolumeScan},
};

/// Chunks found in one step: as many as a command has room for, however long names are.
const STEP_CHUNKS: usize = 128;

/// How far the fence must be past a volume's removal: more than the clocks of partitions differ by.
const REMEMBERED_MICROS: u64 = 3600 * 1_000_000;

/// Tells the partition which volumes are lost, and takes the next step of each search; true if
/// there are more.
pub async fn step(node: &Node, partition: &Partition, outlook: &Outlook) -> Result<bool, Refusal> {
    let (before, scans, fence) = {
        let view = partition.local();
        let before = read::lost_volumes(&*view).map_err(failed)?;
        let fence = read::status(&*view).map_err(failed)?.fence;
        (before, read::volume_scans(&*view).map_err(failed)?, fence)
    };
    // An upload that names a removed volume is queued for repair, until the fence refuses it.
    let is_forgotten = |id: &VolumeId| {
        let removed = outlook.map.volume(*id).and_then(|volume| volume.standing.removed);
        removed.is_some_and(|at| at.saturating_add(REMEMBERED_MICROS) / 1000 < fence)
            && scans.iter().all(|scan| scan.volume != *id || scan.finished.is_some())
    };
    let mut lost: Vec<VolumeId> =
        outlook.lost.iter().copied().filter(|id| !is_forgotten(id)).collect();
    if lost.len() > MAX_LOST {
        // The youngest are those whose chunks were not made anew long ago.
        let (count, left) = (lost.len(), lost.len() - MAX_LOST);
        tracing::error!(count, left, "too many volumes are lost: the oldest are not searched for");
        lost.drain(..left);
    }
    if before != lost {
        tracing::info!(partition = %partition.id(), ?lost, "the set of lost volumes changed");
        let command = Command::SetLost { volumes: lost.clone() };
        partition.propose(node.now(), None, command).await?;
    }
    let mut more = false;
    for volume in &lost {
        // What is committed from now on is queued with the commit: the search need not end.
        match scans.iter().find(|scan| scan.volume == *volume) {
            None => {
                record(node, partition, *volume, ScanStep::Start).await?;
                more = true;
            }
            Some(scan) if scan.finished.is_some() => {}
            Some(scan) => more |= advance(node, partition, scan).await?,
        }
    }
    // A volume that is back may be lost once more, with other chunks.
    for scan in scans.iter().filter(|scan| !lost.contains(&scan.volume)) {
        record(node, partition, scan.volume, ScanStep::Forget).await?;
    }
    Ok(more)
}

async fn advance(node: &Node, partition: &Partition, scan: &VolumeScan) -> Result<bool, Refusal> {
    let step = next_step(&*partition.read().await?, scan).map_err(failed)?;
    record(node, partition, scan.volume, step).await?;
    let after = read::volume_scan(&*partition.local(), scan.volume).map_err(failed)?;
    let more = after.is_some_and(|scan| scan.finished.is_none());
    if !more {
        let (partition, volume) = (partition.id(), scan.volume);
        tracing::info!(%partition, %volume, "the search for the volume's chunks is done");
    }
    Ok(more)
}

/// Searches the next versions; behind the last of them the parts of uploads, and then the packs.
fn next_step(view: &dyn store::Read, scan: &VolumeScan) -> Result<ScanStep, state::Failure> {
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

async fn record(
    node: &Node,
    partition: &Partition,
    volume: VolumeId,
    step: ScanStep,
) -> Result<(), Refusal> {
    let command = Command::RecordScan(RecordScan { volume, step });
    partition.propose(node.now(), None, command).await?;
    Ok(())
}
