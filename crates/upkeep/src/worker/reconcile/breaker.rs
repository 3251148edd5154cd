//! A circuit breaker that stops garbage collection on a volume with suspiciously many orphans.
//!
//! An *orphan* is a chunk for which no chunk map has a position. Many orphans suggest that the metadata is wrong.

use model::VolumeId;
use std::collections::BTreeMap;

/// The number of orphans that one pass of a partition may always collect from a volume.
const MIN_ALLOWANCE: u64 = 1000;

/// On a large volume, a pass may instead collect its number of chunks divided by this.
const ALLOWANCE_DIVISOR: u64 = 100;

/// Limits the orphans that one pass collects from each volume.
#[derive(Debug, Default)]
pub(super) struct GarbageBreaker {
    counts: BTreeMap<VolumeId, ChunkCounts>,
}

/// A volume's chunks that this leader has seen, and has collected, in the current pass.
#[derive(Debug, Default)]
struct ChunkCounts {
    seen: u64,
    collected: u64,
}

impl GarbageBreaker {
    pub(super) fn add_seen(&mut self, chunks: &BTreeMap<VolumeId, u64>) {
        for (volume, count) in chunks {
            self.counts.entry(*volume).or_default().seen += count;
        }
    }

    /// Whether the next orphan must be kept. Otherwise it is counted as collected.
    pub(super) fn blocks(&mut self, volume: VolumeId) -> bool {
        let counts = self.counts.entry(volume).or_default();
        let allowance = MIN_ALLOWANCE.max(counts.seen / ALLOWANCE_DIVISOR);
        let is_blocked = counts.collected >= allowance;
        if !is_blocked {
            counts.collected += 1;
        }
        is_blocked
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn breaker_allows_a_thousand_chunks_or_one_percent() {
        let mut breaker = GarbageBreaker::default();
        breaker.add_seen(&[(VolumeId(1), 5000), (VolumeId(2), 300_000)].into());
        let mut collected =
            |volume| (0..5000).filter(|_| !breaker.blocks(VolumeId(volume))).count();
        assert_eq!((collected(1), collected(2)), (1000, 3000));
    }
}
