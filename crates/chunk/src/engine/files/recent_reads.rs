//! Tells the first read of a part of a chunk from a repeated one, which goes through the page cache.

use model::ChunkName;
use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::atomic::{AtomicU32, Ordering::Relaxed},
};

/// Each read has a megabyte or more, so these stand for at least 16 GiB of a volume.
const SLOTS: usize = 16 * 1024;

/// Reads that begin within the same such part of a chunk count as equal.
const PART_BYTES: u64 = 2 << 20;

/// The hashes of recent reads. A later one replaces any other in its slot.
pub(super) struct RecentReads(Box<[AtomicU32]>);

impl Default for RecentReads {
    fn default() -> Self {
        Self((0..SLOTS).map(|_| AtomicU32::new(0)).collect())
    }
}

impl RecentReads {
    /// Records a read, and returns whether it is new.
    pub(super) fn insert(&self, name: &ChunkName, offset: u64) -> bool {
        let mut hasher = DefaultHasher::new();
        (name, offset / PART_BYTES).hash(&mut hasher);
        let hash = hasher.finish();
        let tag = (hash >> 32) as u32;
        self.0[hash as usize % SLOTS].swap(tag, Relaxed) != tag
    }
}
