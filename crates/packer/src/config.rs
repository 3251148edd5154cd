//! The sizes and periods of a packer.

use model::Backoff;
use std::time::Duration;

/// The chunk map of a pack of this size, with padding, fits in one Raft command, even with metachunks of 64 KiB.
const MAX_PACK_BYTES: u64 = 8 << 20;

/// Each object counts as at least this many bytes, which limits the number of objects in a pack.
pub(crate) const MIN_WEIGHT: u64 = 1024;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// The settings of a packer. Sizes include the length of each object's names; an object counts as at least 1 KiB.
#[derive(Debug, Clone)]
pub struct Config {
    /// A pack is written as soon as a partition has this much inline data of one policy; at most 8 MiB. Packs whose
    /// live data is under half of this size are merged into new ones.
    pub pack_bytes: u64,
    /// This much inline data is packed after `early_wait`.
    pub early_bytes: u64,
    /// The delay before `early_bytes` of inline data are packed.
    pub early_wait: Duration,
    /// Any inline data is packed after this time. It also bounds `early_wait`, `check_interval` and `review_every`.
    pub longest_wait: Duration,
    /// The interval between checks of a partition while it applies commands.
    pub check_interval: Duration,
    /// The backoff after a failed pack or re-encoding. It doubles with each failure, up to 16 times this value.
    pub retry_pause: Duration,
    /// The interval between reviews, which search for packs to compact.
    pub review_every: Duration,
    /// The maximum time until a pack is compacted, once more than half of its own data is deleted.
    pub sparse_wait: Duration,
    /// The maximum time that the data of a deleted object stays in a pack.
    pub removed_wait: Duration,
    /// Maximum objects that one command moves; at most 512.
    pub moves_per_command: usize,
    /// Re-encoding splits longer extents into segments of at most this size. A recovery finds segments only at the
    /// backup's metachunk boundaries, so this must never shrink, and never be less than a metachunk.
    pub segment_bytes: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            pack_bytes: MAX_PACK_BYTES,
            early_bytes: 1 << 20,
            early_wait: Duration::from_secs(5),
            longest_wait: Duration::from_secs(60),
            check_interval: Duration::from_millis(100),
            retry_pause: Duration::from_secs(2),
            review_every: Duration::from_secs(60),
            sparse_wait: DAY,
            removed_wait: 30 * DAY,
            moves_per_command: 512,
            segment_bytes: 8 << 30,
        }
    }
}

impl Config {
    pub(crate) fn backoff(&self) -> Backoff {
        Backoff { first: self.retry_pause, longest: self.retry_pause.saturating_mul(16) }
    }

    /// Clamps the settings to their limits.
    pub(crate) fn bounded(self) -> Self {
        Self {
            pack_bytes: self.pack_bytes.clamp(1, MAX_PACK_BYTES),
            early_wait: self.early_wait.min(self.longest_wait),
            check_interval: self
                .check_interval
                .min(self.longest_wait)
                .max(Duration::from_millis(1)),
            review_every: self.review_every.min(self.longest_wait),
            moves_per_command: self.moves_per_command.max(1),
            ..self
        }
    }
}
