//! 19. Once a loss has been observed, the reported fault tolerance never exceeds the actual one.
//!
//! The *reported* tolerance is a policy's row in the health report, as `cairn cluster health` prints it. The *actual*
//! tolerance is that of the policy's weakest metachunk. It excludes the chunks that were observed as lost before the
//! query and that, at the response, are still referenced and still missing or corrupt on disk.
//!
//! A lost chunk counts as observed:
//!
//! - when a log entry queues it for repair;
//! - if it is missing, when a log entry of any partition records another loss on its volume;
//! - for a new census, if its server has been off since before the query.
//!
//! These rules trust the cluster to record what it sees. While the cluster is *fault-free* (no machine crashes, and
//! network, disks and clocks work), two stricter rules apply as well:
//!
//! - A chunk is observed [`REPORTED_WITHIN`] after a reader has found it lost, or its server has failed to find its
//!   file. So are all other lost chunks of that volume, unless the volume was already being examined.
//! - Corrupt chunks count like missing ones when another loss is recorded. Under faults they do not, because the
//!   examination of a volume reads for a limited time, which a fault can use up.

use kvstore::Read;
use model::{BlobId, ChunkName, Extent, Passes, PolicyName, VolumeId, Worker};
use operator::Health;
use state::{Failure, read};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A damage report waits one second for a heartbeat and one for the leader's worker, and is then verified and
/// committed.
pub const REPORTED_WITHIN: Duration = Duration::from_secs(3);

/// A chunk on its volume.
pub type Chunk = (VolumeId, ChunkName);

/// The state of a chunk on its disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnDisk {
    /// The chunk passes verification.
    Intact,
    /// The chunk has no file.
    Missing,
    /// The chunk's file fails verification.
    Damaged,
}

/// Inspects a chunk of an extent on its disk.
pub type ChunkInspector<'a> = &'a mut dyn FnMut(&Extent, Chunk) -> OnDisk;

/// The chunk maps as of the last log entry, and the losses that were observed.
#[derive(Default)]
pub struct LossTracker {
    partitions: BTreeMap<String, PartitionRecords>,
    observed: BTreeSet<Chunk>,
    /// While the cluster is fault-free: further losses, each with the time from which it counts as observed.
    fault_free: Option<BTreeMap<Chunk, u64>>,
}

/// A partition as of its last log entry.
#[derive(Default)]
struct PartitionRecords {
    extents: Vec<Extent>,
    /// The repair worker's record, which marks volumes as suspect.
    record: Passes,
    queued: BTreeSet<Chunk>,
}

/// The losses that had been observed when a health query started.
pub struct HealthQuery {
    lost: BTreeSet<Chunk>,
    /// Further losses that count only if the cluster stays fault-free.
    lost_if_fault_free: BTreeSet<Chunk>,
    /// For each metachunk, whether each position lacks a chunk.
    empty_positions: BTreeMap<(BlobId, u32), Vec<bool>>,
}

/// The actual tolerance of a policy: that of its weakest metachunk.
#[derive(Debug)]
pub struct ActualTolerance {
    /// The number of further losses that the metachunk survives.
    pub survives: i32,
    /// Whether a chunk of the policy was lost from a volume that is up.
    pub lacks_chunks: bool,
    /// The metachunk's blob and number.
    pub metachunk: (BlobId, u32),
    /// The metachunk's chunks that count as lost.
    pub lost_chunks: Vec<Chunk>,
}

impl LossTracker {
    /// Starts or ends a fault-free period.
    pub fn set_fault_free(&mut self, fault_free: bool) {
        self.fault_free = fault_free.then(BTreeMap::new);
    }

    /// Whether the cluster is fault-free.
    pub fn is_fault_free(&self) -> bool {
        self.fault_free.is_some()
    }

    /// Updates the observed losses after a log entry.
    pub fn on_log_entry(
        &mut self,
        partition: &str,
        view: &dyn Read,
        changes_chunk_maps: bool,
        inspect: ChunkInspector<'_>,
    ) -> Result<(), Failure> {
        let own = self.partitions.entry(partition.to_owned()).or_default();
        if changes_chunk_maps {
            own.extents =
                read::chunk_maps(view, &read::ChunkMapCursor::default(), usize::MAX)?.extents;
        }
        let record = read::passes(view, Worker::Repair)?;
        let (has_queue, mut queued) = (read::status(view)?.repairs > 0, BTreeSet::new());
        for extent in own.extents.iter().filter(|_| has_queue) {
            let positions = read::queued_positions(view, &extent.blob)?;
            queued.extend(extent.chunks().filter(|(_, name)| {
                positions.get(&name.metachunk).is_some_and(|bits| bits >> name.position & 1 == 1)
            }));
        }
        let newly_queued = &queued - &own.queued;
        let before = std::mem::replace(&mut own.record, record.clone());
        own.queued = queued;
        for (extent, chunk) in chunks(&self.partitions) {
            let is_queued = newly_queued.contains(&chunk);
            let is_suspect = record.alarms.get(&chunk.0) > before.alarms.get(&chunk.0);
            if !is_queued && !is_suspect {
                continue;
            }
            match (inspect(extent, chunk), &mut self.fault_free) {
                (OnDisk::Intact, _) => {}
                (OnDisk::Damaged, None) if !is_queued => {}
                (OnDisk::Damaged, Some(fault_free)) if !is_queued => {
                    _ = fault_free.insert(chunk, 0)
                }
                _ => _ = self.observed.insert(chunk),
            }
        }
        Ok(())
    }

    /// Records that a reader or a chunk server has found a chunk missing or corrupt.
    pub fn report_bad_chunk(
        &mut self,
        reported: Chunk,
        now_micros: u64,
        inspect: ChunkInspector<'_>,
    ) {
        let Some(fault_free) = &mut self.fault_free else { return };
        let mut is_lost =
            |(extent, chunk): &(&Extent, Chunk)| inspect(extent, *chunk) != OnDisk::Intact;
        if self.observed.contains(&reported)
            || fault_free.contains_key(&reported)
            || !chunks(&self.partitions).any(|entry| entry.1 == reported && is_lost(&entry))
        {
            return;
        }
        let is_examined = self.partitions.values().any(|PartitionRecords { record, .. }| {
            record.alarms.get(&reported.0) != record.settled.get(&reported.0)
        });
        let counts_as_observed =
            |chunk: Chunk| chunk == reported || (chunk.0 == reported.0 && !is_examined);
        for (_, chunk) in
            chunks(&self.partitions).filter(|entry| counts_as_observed(entry.1)).filter(is_lost)
        {
            fault_free.entry(chunk).or_insert(now_micros + REPORTED_WITHIN.as_micros() as u64);
        }
    }

    /// Whether every metachunk stays readable if the chunks in `more` are lost too.
    pub fn can_lose(&self, more: &[Chunk], inspect: ChunkInspector<'_>) -> bool {
        extents(&self.partitions).all(|extent| {
            let mut intact_counts = vec![0; extent.metachunks.len()];
            for chunk in extent.chunks().filter(|chunk| !more.contains(chunk)) {
                intact_counts[chunk.1.metachunk as usize] +=
                    usize::from(inspect(extent, chunk) == OnDisk::Intact);
            }
            intact_counts.iter().all(|count| *count >= extent.method.data())
        })
    }

    /// Captures the observed losses at the start of a health query.
    pub fn begin_query(&self, now_micros: u64) -> HealthQuery {
        let due = self.fault_free.iter().flatten().filter(|(_, from)| **from <= now_micros);
        let empty_positions = extents(&self.partitions).flat_map(|extent| {
            (0..).zip(&extent.metachunks).map(|(number, row)| {
                ((extent.blob, number), row.volumes.iter().map(Option::is_none).collect())
            })
        });
        HealthQuery {
            lost: self.observed.clone(),
            lost_if_fault_free: due.map(|(chunk, _)| *chunk).collect(),
            empty_positions: empty_positions.collect(),
        }
    }

    /// Returns each policy's best actual tolerance between the start of a query and now. The volumes in `offline` were
    /// offline throughout.
    pub fn tolerances(
        &self,
        query: &HealthQuery,
        offline: &BTreeSet<VolumeId>,
        inspect: ChunkInspector<'_>,
    ) -> BTreeMap<PolicyName, ActualTolerance> {
        let mut tolerances = BTreeMap::<_, ActualTolerance>::new();
        let is_observed = |chunk: &Chunk| {
            query.lost.contains(chunk)
                || (self.is_fault_free() && query.lost_if_fault_free.contains(chunk))
        };
        for extent in extents(&self.partitions) {
            for (number, row) in (0..).zip(&extent.metachunks) {
                let metachunk = (extent.blob, number);
                let Some(empty_positions) = query.empty_positions.get(&metachunk) else { continue };
                let empty_positions = row
                    .volumes
                    .iter()
                    .zip(empty_positions)
                    .filter(|(now, was)| now.is_none() && **was);
                let mut lost_chunks: Vec<_> = extent.chunks().collect();
                lost_chunks.retain(|chunk| {
                    chunk.1.metachunk == number
                        && (offline.contains(&chunk.0)
                            || (is_observed(chunk) && inspect(extent, *chunk) != OnDisk::Intact))
                });
                let survives = extent.method.parity() as i32
                    - (empty_positions.count() + lost_chunks.len()) as i32;
                let lacks_chunks = lost_chunks.iter().any(|chunk| !offline.contains(&chunk.0));
                let new = ActualTolerance { survives, lacks_chunks, metachunk, lost_chunks };
                let weakest = match tolerances.remove(&extent.policy) {
                    Some(old) => {
                        let lacks_chunks = old.lacks_chunks || new.lacks_chunks;
                        ActualTolerance {
                            lacks_chunks,
                            ..if new.survives < old.survives { new } else { old }
                        }
                    }
                    None => new,
                };
                tolerances.insert(extent.policy.clone(), weakest);
            }
        }
        tolerances
    }
}

/// Checks that the health report does not overstate any policy's tolerance.
pub fn check(
    health: &Health,
    tolerances: &BTreeMap<PolicyName, ActualTolerance>,
) -> Option<String> {
    health.proved().find_map(|row| {
        let ActualTolerance { survives, metachunk: (blob, number), lost_chunks, .. } =
            tolerances.get(&row.policy)?;
        // A negative tolerance guarantees nothing.
        (row.now.losses > (*survives).max(-1)).then(|| {
            let lost_chunks: Vec<_> =
                lost_chunks.iter().map(|(id, name)| format!("{name} on {id}")).collect();
            format!(
                "health reports that {} survives {} losses (counted: {}, exact: {}), but \
                 metachunk {number} of {blob} survives {survives}, without {lost_chunks:?}",
                row.policy, row.now.losses, health.counted, health.exact
            )
        })
    })
}

fn extents(partitions: &BTreeMap<String, PartitionRecords>) -> impl Iterator<Item = &Extent> {
    partitions.values().flat_map(|partition| &partition.extents)
}

fn chunks(
    partitions: &BTreeMap<String, PartitionRecords>,
) -> impl Iterator<Item = (&Extent, Chunk)> {
    extents(partitions).flat_map(|extent| extent.chunks().map(move |chunk| (extent, chunk)))
}
