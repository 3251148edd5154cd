//! This node's report on itself, on its replicas and on the volumes it hears.

use crate::{node::Node, partition::Partition};
use diagnosis::{
    DiskStatus, NodeStatus, Problem, RepairStatus, ReplicaStatus, Report, SearchStatus,
    WaitingStatus,
};
use model::{ClusterMap, Error, NodeId, PartitionId, PartitionTable, PolicyName};
use state::{
    FEATURE_LEVEL,
    read::{self, VolumeScan},
};

/// Entries of a repair queue that are looked through for chunks of lost volumes: the status is
/// asked for every second, and a volume that is all but empty is what the exact number is for.
const MAX_LOOKED_AT: usize = 256;

impl Node {
    /// The status of this node.
    pub(crate) fn status(&self) -> Result<NodeStatus, Error> {
        let reserve = self.0.config.reserve_bytes;
        let disk = self.0.room.seen();
        let hangs = self.0.standing.hang().is_on();
        let disk = disk.map(|room| DiskStatus { free: room.free, reserve, low: room.low, hangs });
        let replicas = self.0.partitions.values().map(|partition| self.replica_status(partition));
        Ok(NodeStatus {
            id: self.id(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            replicas: replicas.collect::<Result<_, Error>>()?,
            unheard: self.0.registry.unheard().unwrap_or_default(),
            disk,
            left_out: self.0.registry.left_out(),
            highest_level: FEATURE_LEVEL,
            trouble: self.trouble(),
            recovering: self.directory().recovery().is_some(),
        })
    }

    /// The problems of the cluster that this node knows of, a sentence each.
    pub fn problems(&self) -> Vec<String> {
        let (Ok(status), Ok(map)) = (self.status(), self.0.registry.map()) else {
            return Vec::new();
        };
        known_problems(&status, &map).into_iter().map(|problem| problem.text).collect()
    }

    fn replica_status(&self, partition: &Partition) -> Result<ReplicaStatus, Error> {
        let metrics = partition.metrics();
        let queues = read::status(&*partition.local()).map_err(failed)?;
        Ok(ReplicaStatus {
            partition: partition.id(),
            state: format!("{:?}", metrics.state).to_lowercase(),
            leader: metrics.current_leader.map(NodeId),
            term: metrics.current_term,
            last_log: metrics.last_log_index.unwrap_or(0),
            applied: metrics.last_applied.map_or(0, |id| id.index),
            snapshot: metrics.snapshot.map_or(0, |id| id.index),
            deletions_queued: queues.deletions,
            repairs_queued: queues.repairs,
            repairs: partition.leads().then(|| self.repair_status(partition.id())),
            searches: self.search_statuses(partition)?,
            level: queues.feature_level,
            policies: self.policies_in_use(partition)?,
            waiting: self.waiting_status(partition, &queues.small)?,
        })
    }

    fn waiting_status(
        &self,
        partition: &Partition,
        small: &read::SmallCounters,
    ) -> Result<Option<WaitingStatus>, Error> {
        if small.waiting == 0 {
            return Ok(None);
        }
        let oldest = read::oldest_waiting(&*partition.local()).map_err(failed)?;
        let failure = self.pack_failures().pop().filter(|_| partition.leads());
        Ok(oldest.map(|since| WaitingStatus {
            contents: small.waiting,
            bytes: small.waiting_bytes,
            oldest_seconds: partition.time(self.now()).saturating_sub(since) / 1_000_000,
            trouble: failure
                .map(|(policy, why)| format!("a pack of policy {policy} failed: {why}")),
        }))
    }

    fn policies_in_use(&self, partition: &Partition) -> Result<Vec<PolicyName>, Error> {
        match partition.leads() {
            true => self.0.policies.look(partition.id(), &*partition.local()).map_err(failed),
            false => Ok(Vec::new()),
        }
    }

    fn repair_status(&self, partition: PartitionId) -> RepairStatus {
        let progress = self.0.repairs.progress(partition);
        let (counts, bytes_per_second) = progress.now();
        let (without_target, unreadable) = progress.stuck();
        RepairStatus {
            repaired: counts.repaired,
            failed: counts.failed,
            bytes: counts.bytes,
            bytes_per_second,
            active: counts.active,
            postponed: counts.postponed,
            paused: counts.paused,
            trouble: counts.trouble,
            without_target,
            unreadable,
        }
    }

    /// The searches, all by one view: a chunk that a search has found is in the queue.
    fn search_statuses(&self, partition: &Partition) -> Result<Vec<SearchStatus>, Error> {
        let view = partition.local();
        let scans = read::volume_scans(&*view).map_err(failed)?;
        if scans.is_empty() {
            return Ok(Vec::new());
        }
        let slots = self.0.registry.logged()?.slots.clone();
        let queued = read::status(&*view).map_err(failed)?.repairs;
        let looked_at = if partition.leads() { MAX_LOOKED_AT } else { 0 };
        let left = read::queued_chunks(&*view, looked_at).map_err(failed)?;
        let search = |scan: VolumeScan| SearchStatus {
            volume: scan.volume,
            done: scan.finished.is_some(),
            permille: permille(&scan, &slots, partition.id()),
            versions: scan.versions,
            chunks: scan.found,
            left: left.get(&scan.volume).copied().unwrap_or(0),
            more: queued > looked_at as u64,
        };
        Ok(scans.into_iter().map(search).collect())
    }
}

/// The problems that follow from the map and from the status of one node.
pub(crate) fn known_problems(status: &NodeStatus, map: &ClusterMap) -> Vec<Problem> {
    diagnosis::problems(map, &[Report { node: status.id, status: Ok(status) }])
}

/// How far a search is, in thousandths: containers are spread over the slots evenly, and the
/// search goes through them in their order. Parts of uploads and packs are the last thousandth.
fn permille(scan: &VolumeScan, slots: &PartitionTable, partition: PartitionId) -> u32 {
    if scan.finished.is_some() {
        return 1000;
    }
    if scan.parts.is_some() || scan.packs.is_some() {
        return 999;
    }
    let Some(at) = scan.cursor.as_ref().map(|cursor| cursor.container.slot()) else { return 0 };
    let ranges = slots.ranges();
    let ends = ranges.iter().skip(1).map(|(first, _)| u32::from(first.0)).chain([65_536]);
    let (mut behind, mut all) = (0, 0);
    for ((first, _), end) in ranges.iter().zip(ends).filter(|((_, id), _)| *id == partition) {
        let first = u32::from(first.0);
        all += end - first;
        behind += u32::from(at.0).clamp(first, end) - first;
    }
    (u64::from(behind) * 1000).checked_div(all.into()).unwrap_or(0) as u32
}

fn failed(failure: state::Failure) -> Error {
    Error::internal(failure.to_string())
}
