//! Balances the bytes that repairs write to each volume.
//!
//! Weighted random placement alone balances the number of chunks. The bytes stay uneven, because a few large chunks
//! hold most of them, and a rebuild lasts as long as its busiest volume needs.

use model::{ClusterMap, VolumeId};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The number of random candidates that are compared.
pub const CANDIDATES: u64 = 4;

/// All counts are halved when one reaches this, so that earlier repairs are forgotten.
const MAX_BYTES: u64 = 4 << 30;

/// The bytes that this node's repairs have recently written to each volume.
#[derive(Default)]
pub struct TargetLoad {
    bytes: Mutex<BTreeMap<VolumeId, u64>>,
}

impl TargetLoad {
    /// The candidate that has received the fewest bytes relative to its weight. A candidate is the position of a chunk
    /// in its metachunk, and a target volume for that chunk.
    pub fn least_loaded(
        &self,
        map: &ClusterMap,
        candidates: &[(u8, VolumeId)],
    ) -> Option<(u8, VolumeId)> {
        let written = self.bytes.lock();
        let load = |id: VolumeId| {
            let weight = map
                .volume(id)
                .map_or(0.0, |volume| volume.capacity as f64 * f64::from(volume.score));
            written.get(&id).map_or(0.0, |bytes| *bytes as f64 / weight.max(1.0))
        };
        candidates.iter().copied().min_by(|(_, a), (_, b)| load(*a).total_cmp(&load(*b)))
    }

    /// Adds a chunk's bytes to its target.
    pub fn add(&self, target: VolumeId, bytes: u64) {
        let mut written = self.bytes.lock();
        let count = written.entry(target).or_default();
        *count += bytes;
        if *count >= MAX_BYTES {
            written.values_mut().for_each(|count| *count /= 2);
        }
    }
}
