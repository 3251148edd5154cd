//! The confirmed chunk losses of each volume, summed over all partitions.

use model::{PartitionId, Passes, VolumeId};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::time::Instant;

/// A cache of the loss records of all partitions.
#[derive(Default)]
pub(crate) struct SuspectVolumes {
    pub(crate) cache: Mutex<LossCache>,
    /// Held while a partition's record is changed.
    pub(crate) writers: Mutex<BTreeMap<PartitionId, Arc<tokio::sync::Mutex<()>>>>,
}

#[derive(Default)]
pub(crate) struct LossCache {
    /// Each record, with the applied index at which it was read.
    pub(crate) records: BTreeMap<PartitionId, (u64, Passes)>,
    pub(crate) sums: BTreeMap<VolumeId, VolumeLosses>,
}

/// The losses on a volume, over all partitions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct VolumeLosses {
    pub(crate) losses: u64,
    /// When this node learned of the latest loss.
    pub(crate) last_loss_at: Instant,
}

impl LossCache {
    pub(crate) fn update_sums(&mut self) {
        let mut sums = BTreeMap::<VolumeId, u64>::new();
        for (volume, losses) in self.records.values().flat_map(|(_, record)| &record.alarms) {
            *sums.entry(*volume).or_default() += losses;
        }
        for (volume, losses) in sums {
            if self.sums.get(&volume).is_none_or(|known| known.losses != losses) {
                self.sums.insert(volume, VolumeLosses { losses, last_loss_at: Instant::now() });
            }
        }
    }
}
