//! 8. Once faults stop, the cluster regains full redundancy and becomes idle.
//!
//! Within a bounded time after the last fault, all replicas of a partition have the same applied index and state hash.
//! The queues of chunk and part deletions, repairs, transitions, events and account updates are empty. Every partition
//! has been scanned for the chunks of lost volumes. All small objects are packed, and no pack contains data of a removed
//! object. Then the [counters](super::counters) must be correct, and [lost chunks rebuilt](super::redundancy).

use crate::{
    machine::{HORIZON_SECONDS, Machine},
    network::address,
    raft_group::{APPLIED_KEY, Group},
};
use kvstore::{MemoryStore, Store};
use model::{PartitionId, SetId, SetLayout, VolumeId};
use state::{Failure, LogTime, read};
use std::sync::Arc;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The name of partition 0, the directory, which holds the cluster map and the users, and has no chunks.
pub const DIRECTORY: &str = "p0";

/// Describes the first thing that has not converged, if any. The volumes in `lost` were marked out.
pub fn check(machines: &[Machine], lost: &[VolumeId]) -> Option<String> {
    partitions(machines).iter().find_map(|(partition, replicas)| {
        let lost = if partition == DIRECTORY { &[] } else { lost };
        let message =
            find_divergence(replicas).or_else(|| find_pending_work(&replicas[0].1, lost))?;
        Some(format!("{partition}: {message}"))
    })
}

/// The replicas of each partition, with their node names. Only the set that votes in a partition counts.
pub fn partitions(machines: &[Machine]) -> BTreeMap<String, Vec<(&str, Arc<MemoryStore>)>> {
    let mut partitions: BTreeMap<String, Vec<(&str, Arc<MemoryStore>)>> = BTreeMap::new();
    for machine in machines {
        for (partition, store) in machine.stores().map(|s| s.all()).unwrap_or_default() {
            partitions.entry(partition).or_default().push((machine.name(), store));
        }
    }
    if let Some(layout) = partitions.get(DIRECTORY).and_then(|replicas| newest_layout(replicas)) {
        partitions.retain(|partition, replicas| {
            replicas.retain(|(machine, _)| holds(&layout, machine, partition_id(partition)));
            !replicas.is_empty()
        });
    }
    partitions
}

fn newest_layout(directories: &[(&str, Arc<MemoryStore>)]) -> Option<SetLayout> {
    let views = directories.iter().map(|(_, store)| store.snapshot());
    let newest = views.max_by_key(|view| Group::of(&**view).map(|group| group.last.index))?;
    read::set_layout(&*newest).ok()
}

/// The partition whose state store has this name.
pub fn partition_id(store: &str) -> PartitionId {
    let id = store.strip_prefix('p').and_then(|number| number.parse().ok());
    id.unwrap_or_else(|| unreachable!("a state store is named {store}"))
}

/// The replica set of a machine's metadata node.
pub fn set_of(layout: &SetLayout, machine: &str) -> Option<SetId> {
    let address = address(machine);
    let mut sets = layout.sets.iter();
    sets.find(|(_, set)| set.members.nodes.iter().any(|node| node.address == address))
        .map(|(id, _)| *id)
}

/// Whether a machine must have a complete replica of a partition.
pub fn holds(layout: &SetLayout, machine: &str, id: PartitionId) -> bool {
    let is_everywhere = id == PartitionId::DIRECTORY || !layout.has_sets();
    is_everywhere || set_of(layout, machine) == Some(layout.assignment(id).voting().set)
}

/// The volumes that were removed from the cluster map. With shortened worker periods, faults can keep even a healthy
/// volume unreachable until it is removed.
pub fn removed_volumes(machines: &[Machine]) -> BTreeSet<VolumeId> {
    let replicas = partitions(machines).remove(DIRECTORY).unwrap_or_default();
    let maps =
        replicas.iter().filter_map(|(_, store)| read::cluster_map(&*store.snapshot()).ok()?);
    maps.flat_map(|map| map.volumes)
        .filter(|volume| !volume.exists())
        .map(|volume| volume.id)
        .collect()
}

/// Describes how the replicas differ, if they do.
fn find_divergence(replicas: &[(&str, Arc<MemoryStore>)]) -> Option<String> {
    let mut states = replicas.iter().map(|(node, store)| {
        let view = store.snapshot();
        let applied = view.get(APPLIED_KEY).ok().flatten().unwrap_or_default();
        (node, applied, format!("{:?}", read::state_hash(&*view)))
    });
    let (first, applied, hash) = states.next()?;
    let (other, other_applied, _) = states.find(|(_, a, h)| (a, h) != (&applied, &hash))?;
    Some(format!(
        "{first} has applied {applied:02x?}, {other} {other_applied:02x?}, or their state differs"
    ))
}

/// Describes a partition's pending background work, if any.
fn find_pending_work(store: &MemoryStore, lost: &[VolumeId]) -> Option<String> {
    let view = store.snapshot();
    let pending_work = || -> Result<Option<String>, Failure> {
        let (status, rebuilds) = (read::status(&*view)?, read::rebuilds(&*view, 1)?.len() as u64);
        if status.small.unpacked > 0 {
            return Ok(Some(format!("small objects not packed yet: {}", status.small.unpacked)));
        }
        if status.deletions + status.outbox + status.repairs + rebuilds > 0 {
            return Ok(Some(format!("the queues are not empty: {status:?}")));
        }
        if let Some(request) = read::transitions(&*view, None, 1)?.pop() {
            return Ok(Some(format!("a transition is still queued: {request:?}")));
        }
        let packs = read::packs(&*view, None, usize::MAX)?;
        if let Some(pack) = packs.iter().find(|pack| pack.usage.bytes < pack.usage.content_bytes) {
            return Ok(Some(format!(
                "pack {} is not compacted: {:?}",
                pack.extent.blob, pack.usage
            )));
        }
        if let Some(due) = read::earliest_orphan_due(&*view, LogTime::MIN)? {
            return Ok(Some(format!("orphan parts are queued for removal at {due:?}")));
        }
        if let Some(job) = read::jobs(&*view, None, usize::MAX)?.iter().find(|job| job.waiting > 0)
        {
            return Ok(Some(format!("events are not delivered yet: {job:?}")));
        }
        // Versions expire within seconds, unless a default retention keeps them for a day.
        let horizon = LogTime::MIN + Duration::from_secs(HORIZON_SECONDS);
        let expired =
            read::expired(&*view, None, horizon.assumed_date(), horizon, 1)?.versions.pop();
        if let Some((_, object, version)) = expired {
            return Ok(Some(format!("expiry is pending for {object}, version {version}")));
        }
        let scans = read::volume_scans(&*view)?;
        let is_scanned =
            |v: &VolumeId| scans.iter().any(|scan| scan.volume == *v && scan.finished.is_some());
        let unscanned = lost.iter().find(|volume| !is_scanned(volume));
        Ok(unscanned
            .map(|volume| format!("the scan for the chunks of volume {volume} has not finished")))
    };
    pending_work().unwrap_or_else(|error| Some(error.to_string()))
}

/// Checks that each replica's stored state hash matches its records.
pub fn check_hashes(machines: &[Machine]) -> Option<String> {
    for (partition, replicas) in partitions(machines) {
        for (name, store) in replicas {
            let view = store.snapshot();
            let (stored, computed) = (read::state_hash(&*view), read::compute_state_hash(&*view));
            if format!("{stored:?}") != format!("{computed:?}") {
                return Some(format!(
                    "{name} {partition} stores hash {stored:?}, but its records hash to \
                 {computed:?}"
                ));
            }
        }
    }
    None
}
