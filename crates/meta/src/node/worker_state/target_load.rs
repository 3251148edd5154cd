//! Evens out the bytes that repairs write to each volume.
//!
//! Draws by weight alone even out the numbers of chunks. Their bytes stay uneven, because a few
//! large chunks have most of them, and a rebuild lasts as long as its busiest volume needs.

use model::{ClusterMap, VolumeId};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Draws of a target that are compared.
pub const DRAWS: u64 = 4;

/// All counts are halved when one reaches this, so that earlier repairs are forgotten.
const MAX_BYTES: u64 = 4 << 30;

/// The bytes that this node's repairs have given to each volume lately.
#[derive(Default)]
pub struct Shares(Mutex<BTreeMap<VolumeId, u64>>);

impl Shares {
    /// The drawn target that has got least for its weight.
    pub fn least(&self, map: &ClusterMap, drawn: &[(u8, VolumeId)]) -> Option<(u8, VolumeId)> {
        let given = self.0.lock();
        let share = |id: VolumeId| {
            let weight = map.volume(id).map_or(0.0, |it| it.capacity as f64 * f64::from(it.score));
            given.get(&id).map_or(0.0, |bytes| *bytes as f64 / weight.max(1.0))
        };
        drawn.iter().copied().min_by(|a, b| share(a.1).total_cmp(&share(b.1)))
    }

    /// Counts a chunk for its target.
    pub fn give(&self, target: VolumeId, bytes: u64) {
        let mut given = self.0.lock();
        let count = given.entry(target).or_default();
        *count += bytes;
        if *count >= MAX_BYTES {
            given.values_mut().for_each(|count| *count /= 2);
        }
    }
}
