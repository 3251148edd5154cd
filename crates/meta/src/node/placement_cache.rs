//! Caches the [`VolumeLine`]s of recent placements. A line is a list of the volumes in one random order, from which a
//! placement draws a few. Building a line sorts all volumes, so without the cache a placement would cost more in a
//! larger cluster.

use model::{Class, ClusterMap, Spread, VolumeId};
use parking_lot::Mutex;
use placement::VolumeLine;
use std::sync::Arc;

/// A line of n volumes serves n / `VOLUMES_PER_USE` placements, and is then built again in a new order. That varies the
/// volumes which share metachunks, so that the repair of a lost volume reads from all others.
const VOLUMES_PER_USE: usize = 8;

const MAX_LINES: usize = 16;

/// The longest list of volumes to avoid for which a line is cached. The caller chooses that list, and a longer one
/// would take memory here, and time under the lock.
const MAX_AVOIDED: usize = 256;

/// What a line depends on, besides the map.
#[derive(Clone, PartialEq)]
pub(crate) struct LineKey {
    pub(crate) class: Option<Class>,
    pub(crate) spread: Spread,
    pub(crate) avoid: Vec<VolumeId>,
}

struct CachedLine {
    map: Arc<ClusterMap>,
    key: LineKey,
    line: Arc<VolumeLine>,
    uses_left: usize,
}

/// The lines of the current map, the oldest first.
#[derive(Default)]
pub(crate) struct PlacementCache(Mutex<Vec<CachedLine>>);

impl PlacementCache {
    /// The line for one placement. `None` if too few volumes accept chunks, or too many are to be avoided.
    pub(crate) fn line(
        &self,
        map: &Arc<ClusterMap>,
        key: &LineKey,
        seed: u64,
    ) -> Option<Arc<VolumeLine>> {
        if key.avoid.len() > MAX_AVOIDED {
            return None;
        }
        let mut lines = self.0.lock();
        lines.retain(|cached| cached.uses_left > 0 && Arc::ptr_eq(&cached.map, map));
        if let Some(cached) = lines.iter_mut().find(|cached| cached.key == *key) {
            cached.uses_left -= 1;
            return Some(cached.line.clone());
        }
        let pool = map.pool(key.class.as_ref());
        let line = Arc::new(VolumeLine::new(&pool, key.spread, &key.avoid, seed).ok()?);
        if lines.len() == MAX_LINES {
            lines.remove(0);
        }
        let uses_left = (line.volume_count() / VOLUMES_PER_USE).saturating_sub(1);
        lines.push(CachedLine {
            map: map.clone(),
            key: key.clone(),
            line: line.clone(),
            uses_left,
        });
        Some(line)
    }
}
