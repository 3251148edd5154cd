//! The size of segments follows the live entries, so that a log that is cut gives its space back.

use crate::storage::Storage;

/// The size of a segment while few entries are live, unless the settings ask for less.
const LEAST_SEGMENT_BYTES: u64 = 2 << 20;

impl Storage {
    /// A size within the bounds of segments.
    pub(crate) fn bounded(&self, bytes: u64) -> u64 {
        bytes.max(LEAST_SEGMENT_BYTES).min(self.config.segment_bytes)
    }

    /// The room for batches in a segment that is begun now.
    pub(crate) fn next_segment_bytes(&self) -> u64 {
        self.bounded(self.image.all_live_bytes())
    }

    /// Whether a segment is far larger than the live entries of the whole log call for.
    pub(crate) fn is_oversized(&self, id: u64) -> bool {
        let bytes = self.segments.get(&id).map_or(0, |held| held.bytes - held.head);
        self.bounded(bytes) > 2 * self.next_segment_bytes()
    }
}
