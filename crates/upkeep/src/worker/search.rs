//! Searches a partition's metadata for chunks on lost volumes, and queues them for repair. A search records its
//! position, so a new leader resumes it. Searches at the same position share their reads and their log entries.
//!
//! Each lost volume has one search, which the state machine calls a *scan*. The partition's *GC watermark* is the time
//! before which an upload must not have begun if it is to commit.

use futures::future::try_join_all;
use meta::{
    Node,
    upkeep::{Partition, RepairOutlook, RequestError, internal_error},
};
use model::VolumeId;
use state::{
    Command, DamagedChunk, Date, MAX_LOST, RecordScan, ScanStep,
    read::{self, VolumeScan},
};
use std::time::Duration;

/// Chunks found per step and volume. They fit into one command even with the longest names.
const STEP_CHUNKS: usize = 128;

/// The most searches that share a step, which bounds its memory.
const MAX_SHARING: usize = 64;

/// How far the GC watermark must be past a volume's removal: more than the clock skew between partitions.
const REMOVAL_MARGIN: Duration = Duration::from_hours(1);

/// Records the lost volumes in the partition, and runs the next step of each search. Returns whether more steps remain.
pub async fn step(
    node: &Node,
    partition: &Partition,
    outlook: &RepairOutlook,
) -> Result<bool, RequestError> {
    let view = partition.local_view();
    let recorded_lost = read::lost_volumes(&*view).map_err(internal_error)?;
    let gc_watermark = read::status(&*view).map_err(internal_error)?.gc_watermark;
    let scans = read::volume_scans(&*view).map_err(internal_error)?;
    drop(view);
    let lost = volumes_to_search(outlook, &scans, gc_watermark);
    if recorded_lost != lost {
        tracing::info!(partition = %partition.id(), lost = model::text::listed(&lost), "the set of lost volumes changed");
        let command = Command::SetLost { volumes: lost.clone() };
        partition.propose(node.now(), None, command).await?;
    }
    // From here on, a commit queues its own chunks on the lost volumes, so a search need not cover later commits.
    let has_search = |id: &VolumeId| scans.iter().any(|scan| scan.volume == *id);
    let newly_lost: Vec<_> = lost.iter().copied().filter(|id| !has_search(id)).collect();
    let starts =
        newly_lost.iter().map(|volume| record_step(node, partition, *volume, ScanStep::Start));
    try_join_all(Vec::from_iter(starts)).await?;
    let mut more = !newly_lost.is_empty();
    let running =
        scans.iter().filter(|scan| scan.finished.is_none() && lost.contains(&scan.volume));
    for group in group_by_position(running.collect()) {
        more |= advance(node, partition, &group).await?;
    }
    // Forget the search of a volume that is back. If it is lost again, it will have other chunks.
    for scan in scans.iter().filter(|scan| !lost.contains(&scan.volume)) {
        record_step(node, partition, scan.volume, ScanStep::Forget).await?;
    }
    Ok(more)
}

/// The lost volumes that the partition is to record, at most [`MAX_LOST`].
fn volumes_to_search(
    outlook: &RepairOutlook,
    scans: &[VolumeScan],
    gc_watermark: u64,
) -> Vec<VolumeId> {
    // Keep a removed volume in the lost set until the GC watermark has passed its removal. Until then an upload that
    // references it may still commit, and must be queued for repair.
    let is_forgotten = |id: &VolumeId| {
        let removed = outlook.map.volume(*id).and_then(|volume| volume.standing.removed);
        let Some(removed) = removed else { return false };
        let has_watermark_passed =
            (Date::from_micros(removed) + REMOVAL_MARGIN).as_millis() < gc_watermark;
        let is_being_searched =
            scans.iter().any(|scan| scan.volume == *id && scan.finished.is_none());
        has_watermark_passed && !is_being_searched
    };
    let mut lost: Vec<VolumeId> =
        outlook.lost.iter().copied().filter(|id| !is_forgotten(id)).collect();
    if lost.len() > MAX_LOST {
        // Keep the newest volumes: the chunks of the older ones were probably rebuilt long ago.
        let count = lost.len();
        let left = count - MAX_LOST;
        tracing::error!(
            count,
            left,
            "too many volumes are lost: the chunks of the oldest ones are not searched for"
        );
        lost.drain(..left);
    }
    lost
}

fn group_by_position(scans: Vec<&VolumeScan>) -> Vec<Vec<&VolumeScan>> {
    let mut groups = Vec::<Vec<&VolumeScan>>::new();
    for scan in scans {
        let can_join = |group: &&mut Vec<&VolumeScan>| {
            let first = group[0];
            let is_at_same_position = first.cursor == scan.cursor
                && first.parts == scan.parts
                && first.packs == scan.packs;
            group.len() < MAX_SHARING && is_at_same_position
        };
        match groups.iter_mut().find(can_join) {
            Some(group) => group.push(scan),
            None => groups.push(vec![scan]),
        }
    }
    groups
}

/// Runs the next step of searches at one position. Returns whether more steps remain.
async fn advance(
    node: &Node,
    partition: &Partition,
    group: &[&VolumeScan],
) -> Result<bool, RequestError> {
    let volumes: Vec<_> = group.iter().map(|scan| scan.volume).collect();
    let steps = next_steps(&*partition.linearizable_view().await?, group[0], &volumes)
        .map_err(internal_error)?;
    let records =
        volumes.iter().zip(steps).map(|(id, step)| record_step(node, partition, *id, step));
    try_join_all(Vec::from_iter(records)).await?;
    let mut more = false;
    for volume in volumes {
        let after = read::volume_scan(&*partition.local_view(), volume).map_err(internal_error)?;
        if after.is_some_and(|scan| scan.finished.is_none()) {
            more = true;
        } else {
            tracing::info!(partition = %partition.id(), %volume, "finished searching for the chunks of a lost volume");
        }
    }
    Ok(more)
}

/// Scans one page from the position of `at`, and returns a step for each of `volumes`, in their order. A search visits
/// the versions, then the parts of multipart uploads, and then the packs.
fn next_steps(
    view: &dyn kvstore::Read,
    at: &VolumeScan,
    volumes: &[VolumeId],
) -> Result<Vec<ScanStep>, state::Failure> {
    let by_volume = |found: Vec<DamagedChunk>| {
        volumes
            .iter()
            .map(move |id| found.iter().filter(|chunk| chunk.volume == *id).cloned().collect())
    };
    if let Some(from) = at.packs {
        let (found, to) = read::scan_packs(view, volumes, from, STEP_CHUNKS)?;
        return Ok(by_volume(found)
            .map(|found| ScanStep::AdvancePacks { from, to, found })
            .collect());
    }
    if let Some(from) = at.parts {
        let (found, to) = read::scan_parts(view, volumes, from, STEP_CHUNKS)?;
        return Ok(by_volume(found)
            .map(|found| ScanStep::AdvanceParts { from, to, found })
            .collect());
    }
    let read::ScanPage { found, versions, next } =
        read::scan_volumes(view, volumes, at.cursor.as_ref(), STEP_CHUNKS)?;
    let step =
        |found| ScanStep::Advance { from: at.cursor.clone(), to: next.clone(), versions, found };
    Ok(by_volume(found).map(step).collect())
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
