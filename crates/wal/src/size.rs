//! Segment sizes follow the live entries, so that a purged log frees its space.

use crate::storage::SegmentStore;
use std::sync::atomic::Ordering::Relaxed;

/// The minimum size of a segment, unless the configured maximum is lower.
const MIN_SEGMENT_BYTES: u64 = 2 << 20;

/// Space is freed in whole segments, so the budget is divided into at least this many.
const SEGMENTS_PER_BUDGET: u64 = 8;

impl SegmentStore {
    pub(crate) fn max_segment_bytes(&self) -> u64 {
        self.clamp_segment_bytes(self.controls.budget_bytes.load(Relaxed) / SEGMENTS_PER_BUDGET)
    }

    /// Clamps a size to the limits for segments.
    pub(crate) fn clamp_segment_bytes(&self, bytes: u64) -> u64 {
        bytes.max(MIN_SEGMENT_BYTES).min(self.config.segment_bytes)
    }

    /// The bytes for batches in a segment that is created now.
    pub(crate) fn next_segment_bytes(&self) -> u64 {
        self.clamp_segment_bytes(self.image.all_live_bytes()).min(self.max_segment_bytes())
    }

    /// Whether a caller has asked for a segment to be [rewritten](crate::Wal::rewrite).
    pub(crate) fn awaits_rewrite(&self, id: u64) -> bool {
        id < self.controls.rewrite_below.load(Relaxed)
    }

    pub(crate) fn must_be_replaced(&self, id: u64) -> bool {
        self.is_oversized(id) || self.awaits_rewrite(id)
    }

    /// Whether a segment is more than twice as large as all live entries.
    fn is_oversized(&self, id: u64) -> bool {
        let bytes =
            self.segments.get(&id).map_or(0, |segment| segment.bytes - segment.checkpoint_bytes);
        self.clamp_segment_bytes(bytes) > 2 * self.clamp_segment_bytes(self.image.all_live_bytes())
    }
}
