//! The sizes and periods of a packer.

use std::time::Duration;

/// With its padding, a pack of this size fits one command's chunk table even in metachunks of 64 KiB.
const MAX_PACK_BYTES: u64 = 8 << 20;

/// Each content counts as so many bytes at least, which bounds the contents of a pack.
pub(crate) const MIN_WEIGHT: u64 = 1024;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// Settings of a packer. Sizes count each content with its names, and as 1 KiB at least.
#[derive(Debug, Clone)]
pub struct Config {
    /// A pack is written as soon as so many bytes of one policy wait in a partition; at most 8 MiB.
    /// Packs with less than half of it in use are merged into new ones.
    pub pack_bytes: u64,
    /// So many bytes are packed after `early_wait`.
    pub early_bytes: u64,
    /// See `early_bytes`.
    pub early_wait: Duration,
    /// Any content is packed after this time. It also bounds `early_wait`, `look_every` and `review_every`.
    pub longest_wait: Duration,
    /// How often a partition is looked at while it applies commands.
    pub look_every: Duration,
    /// The pause after a failed pack. It doubles with each failure, up to 16 times as much.
    pub retry_pause: Duration,
    /// How often worn packs are looked at.
    pub review_every: Duration,
    /// The longest time that a pack stays with less than half of it in use.
    pub sparse_wait: Duration,
    /// The longest time that the bytes of a removed content stay in a pack.
    pub removed_wait: Duration,
    /// Most contents that one command moves; at most 512.
    pub moves_per_command: usize,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            pack_bytes: MAX_PACK_BYTES,
            early_bytes: 1 << 20,
            early_wait: Duration::from_secs(5),
            longest_wait: Duration::from_secs(60),
            look_every: Duration::from_millis(100),
            retry_pause: Duration::from_secs(2),
            review_every: Duration::from_secs(60),
            sparse_wait: DAY,
            removed_wait: 30 * DAY,
            moves_per_command: 512,
        }
    }
}

impl Config {
    /// The same settings within their bounds.
    pub(crate) fn bounded(self) -> Self {
        Self {
            pack_bytes: self.pack_bytes.clamp(1, MAX_PACK_BYTES),
            early_wait: self.early_wait.min(self.longest_wait),
            look_every: self.look_every.min(self.longest_wait).max(Duration::from_millis(1)),
            review_every: self.review_every.min(self.longest_wait),
            moves_per_command: self.moves_per_command.max(1),
            ..self
        }
    }
}

/// The log time `period` after `time`, in microseconds.
pub(crate) fn after(time: u64, period: Duration) -> u64 {
    time.saturating_add(u64::try_from(period.as_micros()).unwrap_or(u64::MAX))
}
