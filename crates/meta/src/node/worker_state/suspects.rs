//! The confirmed chunk losses of each volume, summed over all partitions. A volume is *examined*, checked against the
//! metadata for further losses, whenever its sum changes (see `worker::suspects`).
//!
//! Each partition counts its losses in the field `alarms` of a record. In a large cluster, where each node holds only
//! some partitions, no node sees all those records, so the directory counts the losses too, and its count replaces the
//! local sum.

use model::{PartitionId, Passes, VolumeId};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::time::Instant;

/// Added to each count of the directory. Otherwise that count could equal the local sum at which the volume was last
/// examined, and a new loss would look like no change.
const SHARED_OFFSET: u64 = 1 << 32;

/// A cache of the loss records of the local replicas.
#[derive(Default)]
pub(crate) struct SuspectVolumes {
    pub(crate) cache: Mutex<LossCache>,
    /// Held while a partition's record is changed.
    pub(crate) writers: Mutex<BTreeMap<PartitionId, Arc<tokio::sync::Mutex<()>>>>,
}

#[derive(Default)]
pub(crate) struct LossCache {
    /// For each partition, the applied index at which its record was read, and that record.
    pub(crate) records: BTreeMap<PartitionId, (u64, Passes)>,
    pub(crate) sums: BTreeMap<VolumeId, VolumeLosses>,
}

/// The losses on a volume, over all partitions.
#[derive(Debug, Clone, Copy)]
pub struct VolumeLosses {
    pub(crate) losses: u64,
    /// When this node learned of the latest loss.
    pub last_loss_at: Instant,
}

impl LossCache {
    /// Recomputes `sums` from `records`.
    pub(crate) fn update_sums(&mut self) {
        for (volume, losses) in self.count_losses() {
            let known = self.sums.get(&volume).map(|known| known.losses);
            // A value from `SHARED_OFFSET` on is a count of the directory, which never falls. A lower value appears
            // only while the directory's replica installs a snapshot, and is ignored.
            let is_outdated = known.is_some_and(|known| known >= SHARED_OFFSET && known > losses);
            if known != Some(losses) && !is_outdated {
                self.sums.insert(volume, VolumeLosses { losses, last_loss_at: Instant::now() });
            }
        }
    }

    /// For each volume, the directory's count if there is one, or else the sum over the partitions.
    fn count_losses(&self) -> BTreeMap<VolumeId, u64> {
        let mut sums = BTreeMap::<VolumeId, u64>::new();
        for (volume, losses) in self.records.values().flat_map(|(_, record)| &record.alarms) {
            *sums.entry(*volume).or_default() += losses;
        }
        if let Some((_, directory)) = self.records.get(&PartitionId::DIRECTORY) {
            for (volume, losses) in &directory.alarms {
                sums.insert(*volume, SHARED_OFFSET + losses);
            }
        }
        sums
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_of_the_directory_replaces_the_local_sum_for_good() {
        let volume = VolumeId(1);
        let mut cache = LossCache::default();
        let mut losses_after = |partition: PartitionId, count: Option<u64>| {
            let alarms = count.map(|count| (volume, count)).into_iter().collect();
            cache.records.insert(partition, (0, Passes { alarms, ..Passes::default() }));
            cache.update_sums();
            cache.sums[&volume].losses
        };
        assert_eq!(losses_after(PartitionId(1), Some(1)), 1);
        assert_eq!(losses_after(PartitionId(2), Some(1)), 2);
        assert_eq!(losses_after(PartitionId::DIRECTORY, Some(2)), SHARED_OFFSET + 2);
        assert_eq!(losses_after(PartitionId(2), None), SHARED_OFFSET + 2);
        assert_eq!(losses_after(PartitionId::DIRECTORY, None), SHARED_OFFSET + 2);
        assert_eq!(losses_after(PartitionId::DIRECTORY, Some(3)), SHARED_OFFSET + 3);
    }
}
