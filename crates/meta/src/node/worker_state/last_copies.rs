//! Chunks that no chunk map refers to, but that were not deleted as orphans, because each may be the last copy of its
//! position in a metachunk. A repair can fall back on them.

use super::locks::MetachunkKey;
use model::{ChunkName, VolumeId};
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// Maximum number of metachunks whose last copies are tracked. The next pass finds the others again.
const MAX_METACHUNKS: usize = 65_536;

/// The possible last copies of each metachunk, and a count of all that were ever found.
#[derive(Default)]
pub struct LastCopies {
    state: Mutex<LastCopyState>,
}

#[derive(Default)]
struct LastCopyState {
    by_metachunk: BTreeMap<MetachunkKey, Vec<LastCopy>>,
    found_count: u64,
}

type LastCopy = (ChunkName, VolumeId);

impl LastCopies {
    /// Records a possible last copy.
    pub fn add(&self, chunk: ChunkName, volume: VolumeId) {
        let LastCopyState { by_metachunk, found_count } = &mut *self.state.lock();
        let key = MetachunkKey { blob: chunk.blob, metachunk: chunk.metachunk };
        if by_metachunk.len() >= MAX_METACHUNKS && !by_metachunk.contains_key(&key) {
            by_metachunk.pop_first();
        }
        let copies = by_metachunk.entry(key).or_default();
        if !copies.contains(&(chunk, volume)) {
            copies.push((chunk, volume));
            *found_count += 1;
        }
    }

    /// The possible last copies of a metachunk.
    pub fn for_metachunk(&self, key: MetachunkKey) -> Vec<LastCopy> {
        self.state.lock().by_metachunk.get(&key).cloned().unwrap_or_default()
    }

    /// Removes a copy that turned out to be missing or damaged.
    pub fn remove(&self, key: MetachunkKey, copy: LastCopy) {
        if let Some(copies) = self.state.lock().by_metachunk.get_mut(&key) {
            copies.retain(|other| *other != copy);
        }
    }

    /// The number of copies ever found. It only grows.
    pub fn found_count(&self) -> u64 {
        self.state.lock().found_count
    }
}
