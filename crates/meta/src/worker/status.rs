//! This node's report on itself, its replicas, and the volumes that send it heartbeats.
//!
//! A *search* looks through a partition's metadata for the chunks of a lost volume, and queues them for repair. Its
//! status counts how many of them are `left` in the queue, and says whether the unread rest of the queue may hold
//! `more`.

use super::PartitionLeader;
use crate::{
    consensus::partition::Partition,
    node::Node,
    storage::{fence, scan_pool},
};
use boxed::boxed;
use diagnosis::{
    DiskStatus, Finding, NodeStatus, PolicyUse, RepairStatus, ReplicaStatus, SearchStatus,
    StatusResponse, WaitingStatus,
};
use model::{ClusterMap, Error, Liveness, NodeId, PartitionId, PartitionTable, PolicyName, level};
use state::read::{self, VolumeScan};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
};

/// Maximum repair queue entries scanned for chunks of lost volumes. The status is requested every second, and the exact
/// number matters only when a volume is almost empty.
const MAX_SCANNED: usize = 256;

impl Node {
    /// The status, without counting how many chunks of each lost volume remain in the repair queue.
    pub(crate) fn status(&self) -> Result<NodeStatus, Error> {
        self.status_scanning(0)
    }

    /// The status, with the number of chunks of each lost volume that remain in the repair queue. Finished repairs
    /// leave tombstones at the head of the queue, so counting can take long.
    #[boxed]
    pub(crate) async fn status_with_queued_chunks(&self) -> Result<NodeStatus, Error> {
        let status = self.status()?;
        // `status` reads no entry of the queues, so `more` is set for every search whose queue is not empty.
        let has_uncounted_chunks =
            status.replicas.iter().flat_map(|replica| &replica.searches).any(|search| search.more);
        if !has_uncounted_chunks {
            return Ok(status);
        }
        let node = self.clone();
        disk::offload(&*self.seams.disk, move || node.status_scanning(MAX_SCANNED)).await
    }

    /// The status, for which at most `max_repairs` entries of each repair queue are read.
    fn status_scanning(&self, max_repairs: usize) -> Result<NodeStatus, Error> {
        let reserve = self.config.reserve_bytes;
        let disk = self.space.last_measurement();
        let hangs = self.admission.hang_detector().is_hung();
        let disk = disk.map(|space| DiskStatus {
            free: space.free,
            reserve,
            low: space.shortage.is_some(),
            hangs,
            frees_space: self.space.has_space_to_free.load(Ordering::Relaxed) && self.is_full(),
        });
        let replicas =
            self.partitions.values().map(|partition| self.replica_status(partition, max_repairs));
        Ok(NodeStatus {
            id: self.id(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            replicas: replicas.collect::<Result<_, Error>>()?,
            unheard: self.registry.without_heartbeat().unwrap_or_default(),
            disk,
            left_out: self.registry.unserved(),
            highest_level: level::HIGHEST,
            trouble: self
                .unavailable_reason()
                .or_else(|| self.space.waiting_write())
                .or_else(|| self.pending_conversion())
                .or_else(|| self.stall())
                .or_else(listing_stall),
            recovering: self.directory().recovery().is_some(),
            ..Default::default()
        })
    }

    /// The cluster problems known to this node, one sentence each.
    pub fn problems(&self) -> Vec<String> {
        if self.is_removed() {
            return Vec::new();
        }
        let (Ok(status), Ok(map)) = (self.status(), self.registry.map()) else {
            return Vec::new();
        };
        let mut problems = known_problems(&status, &map);
        // Only a scan of the repair queue shows whether a volume is empty. `status` makes no such scan, so take these
        // problems from the last update of the gauges.
        problems.retain(|problem| problem.kind() != diagnosis::Kind::VolumeNotEmpty);
        problems.extend_from_slice(&self.workers.volumes_not_empty.lock());
        problems.iter().map(Finding::text).collect()
    }

    fn replica_status(
        &self,
        partition: &Partition,
        max_repairs: usize,
    ) -> Result<ReplicaStatus, Error> {
        let metrics = partition.metrics();
        let summary = read::status(&*partition.local_view()).map_err(internal_error)?;
        Ok(ReplicaStatus {
            partition: partition.id(),
            state: format!("{:?}", metrics.state).to_lowercase(),
            leader: if partition.has_leader() { metrics.current_leader.map(NodeId) } else { None },
            term: metrics.current_term,
            last_log: metrics.last_log_index.unwrap_or(0),
            applied: metrics.last_applied.map_or(0, |id| id.index),
            snapshot: metrics.snapshot.map_or(0, |id| id.index),
            deletions_queued: summary.deletions,
            repairs_queued: summary.repairs,
            repairs: partition.is_leader().then(|| self.repair_status(partition)),
            searches: self
                .with_examinations(partition, self.search_statuses(partition, max_repairs)?)?,
            level: summary.feature_level,
            stalled: partition.is_stalled(),
            policies: self.policies_in_use(partition)?,
            waiting: self.unpacked_status(partition, &summary.small)?,
        })
    }

    /// The small objects that wait for a pack, if there are any.
    fn unpacked_status(
        &self,
        partition: &Partition,
        small: &read::SmallCounters,
    ) -> Result<Option<WaitingStatus>, Error> {
        if small.unpacked == 0 {
            return Ok(None);
        }
        let oldest = read::oldest_unpacked(&*partition.local_view()).map_err(internal_error)?;
        let failure = self.pack_failures().pop().filter(|_| partition.is_leader());
        Ok(oldest.map(|since| WaitingStatus {
            contents: small.unpacked,
            bytes: small.unpacked_bytes,
            oldest_seconds: partition.time(self.now()).since(since).as_secs(),
            trouble: failure
                .map(|(policy, why)| format!("writing a pack of policy {policy} failed: {why}")),
        }))
    }

    /// The policies that a partition uses, each replaced by the policy of its redundancy goal, if it has one. Only the
    /// leader reports them.
    fn policies_in_use(&self, partition: &Partition) -> Result<Vec<PolicyName>, Error> {
        if !partition.is_leader() {
            return Ok(Vec::new());
        }
        let names =
            self.policies.scan(partition.id(), &*partition.local_view()).map_err(internal_error)?;
        // The status is also served before the bootstrap, when there are no goals to read.
        let goals = self.registry.goals().unwrap_or_default();
        let resolved: BTreeSet<_> = names.iter().map(|name| goals.resolve(name).clone()).collect();
        Ok(Vec::from_iter(resolved))
    }

    /// Some buckets of each policy in the partitions that this node leads, as of the last status.
    pub(crate) fn policy_uses(&self) -> Vec<PolicyUse> {
        let goals = self.registry.goals().unwrap_or_default();
        let led = self.partitions.values().filter(|partition| partition.is_leader());
        let uses = led.flat_map(|partition| self.policies.examples(partition.id()));
        uses.map(|found| PolicyUse { policy: goals.resolve(&found.policy).clone(), ..found })
            .collect()
    }

    fn repair_status(&self, partition: &Partition) -> RepairStatus {
        let progress = self.repairs.progress(partition.id());
        // The worker forgets the metachunks of a deleted object only in its next round. Until then, they would be
        // reported as lost.
        let (without_target, unreadable) = progress.stuck_counts();
        if without_target + unreadable <= MAX_SCANNED as u64 {
            let view = partition.local_view();
            progress.retain(|key| {
                !matches!(read::queued_repair(&*view, &key.blob, key.metachunk), Ok(None))
            });
        }
        let (counts, bytes_per_second) = progress.current();
        let (without_target, unreadable) = progress.stuck_counts();
        RepairStatus {
            repaired: counts.repaired,
            failed: counts.failed,
            bytes: counts.bytes,
            bytes_per_second,
            active: counts.active,
            postponed: counts.postponed,
            paused: counts.paused,
            trouble: counts.last_error,
            without_target,
            unreadable,
        }
    }

    /// Adds an unfinished search for each *suspect* volume that is up, if this node leads the partition. A suspect has
    /// lost a chunk, and is still to be examined for further losses.
    fn with_examinations(
        &self,
        partition: &Partition,
        mut searches: Vec<SearchStatus>,
    ) -> Result<Vec<SearchStatus>, Error> {
        if partition.id() == PartitionId::DIRECTORY || !partition.is_leader() {
            return Ok(searches);
        }
        let leader = PartitionLeader { node: self.clone(), partition: partition.clone() };
        for volume in leader.suspects()?.into_keys() {
            let is_up = self
                .registry
                .map()?
                .volume(volume)
                .is_some_and(|volume| volume.liveness == Liveness::Up);
            let has_search = searches.iter().any(|search| search.volume == volume);
            if is_up && !has_search {
                searches.push(SearchStatus {
                    volume,
                    done: false,
                    permille: 0,
                    versions: 0,
                    chunks: 0,
                    left: 0,
                    more: false,
                });
            }
        }
        Ok(searches)
    }

    /// The progress of all searches. They are read from one view, so every chunk that a search has found is in the
    /// queue.
    fn search_statuses(
        &self,
        partition: &Partition,
        max_repairs: usize,
    ) -> Result<Vec<SearchStatus>, Error> {
        let view = partition.local_view();
        let scans = read::volume_scans(&*view).map_err(internal_error)?;
        if scans.is_empty() {
            return Ok(Vec::new());
        }
        let slots = self.registry.logged_map()?.slots.clone();
        let queued = read::status(&*view).map_err(internal_error)?.repairs;
        let scanned = if partition.is_leader() { max_repairs } else { 0 };
        let left = if scanned > 0 && queued > 0 {
            read::queued_chunks(&*view, scanned).map_err(internal_error)?
        } else {
            BTreeMap::new()
        };
        let search = |scan: VolumeScan| SearchStatus {
            volume: scan.volume,
            done: scan.finished.is_some(),
            permille: permille(&scan, &slots, partition.id()),
            versions: scan.versions,
            chunks: scan.found,
            left: left.get(&scan.volume).copied().unwrap_or(0),
            more: queued > scanned as u64,
        };
        Ok(scans.into_iter().map(search).collect())
    }
}

/// Describes a listing that does not advance. Such a listing is no reason for the node to stop serving other requests.
fn listing_stall() -> Option<String> {
    diagnosis::listing_stall_trouble(scan_pool::longest_turn())
}

/// The problems that follow from the map and from the status of one node.
pub(super) fn known_problems(status: &NodeStatus, map: &ClusterMap) -> Vec<Finding> {
    diagnosis::problems(map, &[StatusResponse { node: status.id, status: Ok(status) }])
}

/// The progress of a search, in thousandths. Containers are spread evenly over the slots, and the search visits the
/// slots in order. Multipart upload parts and packs count as the last thousandth.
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
    let mut scanned_slots = 0;
    let mut total_slots = 0;
    for ((first, owner), end) in ranges.iter().zip(ends) {
        if *owner != partition {
            continue;
        }
        let first = u32::from(first.0);
        total_slots += end - first;
        scanned_slots += u32::from(at.0).clamp(first, end) - first;
    }
    (u64::from(scanned_slots) * 1000).checked_div(total_slots.into()).unwrap_or(0) as u32
}

fn internal_error(failure: state::Failure) -> Error {
    fence::read_error(failure)
}
