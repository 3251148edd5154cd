//! Segment sizes follow the live entries, so that a purged log frees its space.

use crate::storage::SegmentStore;

/// The minimum size of a segment, unless the configured maximum is lower.
const MIN_SEGMENT_BYTES: u64 = 2 << 20;

impl SegmentStore {
    /// Clamps a size to the limits for segments.
    pub(crate) fn clamp_segment_bytes(&self, bytes: u64) -> u64 {
        bytes.max(MIN_SEGMENT_BYTES).min(self.config.segment_bytes)
    }

    /// The bytes for batches in a segment that is created now.
    pub(crate) fn next_segment_bytes(&self) -> u64 {
        self.clamp_segment_bytes(self.image.all_live_bytes())
    }

    /// Whether a segment is more than twice as large as a new segment would be now.
    pub(crate) fn is_oversized(&self, id: u64) -> bool {
        let bytes =
            self.segments.get(&id).map_or(0, |segment| segment.bytes - segment.checkpoint_bytes);
        self.clamp_segment_bytes(bytes) > 2 * self.next_segment_bytes()
    }
}
