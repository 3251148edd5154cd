//! Finds the popular parts of chunks, which are read through the page cache.

use model::ChunkName;
use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::atomic::{AtomicU32, Ordering::Relaxed},
};

/// Each read has a megabyte or more, so these stand for at least 16 GiB of a volume.
const SLOTS: usize = 16 * 1024;

/// Reads that begin within the same such part of a chunk count as equal.
const PART_BYTES: u64 = 2 << 20;

/// The reads that bypass the cache before a part is popular, and also the mask of a slot's count. Filling the cache pays
/// only after several further reads.
const DIRECT_READS: u32 = 3;

/// The hashes of recent reads, with their counts. A later one replaces any other in its slot.
pub(super) struct RecentReads(Box<[AtomicU32]>);

impl Default for RecentReads {
    fn default() -> Self {
        Self((0..SLOTS).map(|_| AtomicU32::new(0)).collect())
    }
}

impl RecentReads {
    /// Counts a read, and returns whether it had enough recent predecessors.
    pub(super) fn is_popular(&self, name: &ChunkName, offset: u64) -> bool {
        let mut hasher = DefaultHasher::new();
        (name, offset / PART_BYTES).hash(&mut hasher);
        let hash = hasher.finish();
        let tag = (hash >> 32) as u32 & !DIRECT_READS;
        let slot = &self.0[hash as usize % SLOTS];
        // Losing a count to a race is harmless.
        let before = slot.load(Relaxed);
        let count = if before & !DIRECT_READS == tag { before & DIRECT_READS } else { 0 };
        slot.store(tag | (count + 1).min(DIRECT_READS), Relaxed);
        count == DIRECT_READS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_popular_from_its_fourth_read() {
        let name = "0001abcdef060708090a0b0c0d0e0f00.7.11.0123456789abcdef".parse().unwrap();
        let reads = RecentReads::default();
        let popular = [0, 1, PART_BYTES, 0, 0, 0].map(|offset| reads.is_popular(&name, offset));
        assert_eq!(popular, [false, false, false, false, true, true]);
    }
}
