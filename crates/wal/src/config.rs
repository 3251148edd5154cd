//! Settings of a log.

use crate::error::Error;

/// Settings of a log. The defaults suit a metadata node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// Maximum preallocated size of a segment file, excluding its checkpoint; 1 KiB to 1 GiB. Within this limit
    /// a segment is as large as all live entries together, and at least 2 MiB. A larger batch gets a segment of
    /// its own size.
    pub segment_bytes: u64,
    /// Bytes of recent payloads kept in memory for readers.
    pub cache_bytes: usize,
    /// Maximum bytes queued for the writer. Further callers wait.
    pub queue_bytes: usize,
    /// The free space in bytes below which [`crate::LogSpace::low`] is set.
    pub reserve_bytes: u64,
    /// Mixed into every frame and into the segments' names. A caller that logs untrusted data should choose it
    /// at random, so that no payload can imitate a frame.
    pub salt: u64,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            segment_bytes: 64 << 20,
            cache_bytes: 64 << 20,
            queue_bytes: 32 << 20,
            reserve_bytes: 1 << 30,
            salt: 0,
        }
    }
}

impl Config {
    pub(crate) fn check(&self) -> Result<(), Error> {
        if !(1 << 10..=1 << 30).contains(&self.segment_bytes) {
            return Err(Error::Config("segment_bytes is not between 1 KiB and 1 GiB"));
        }
        // The queue's bytes are semaphore permits, and one call can acquire at most a `u32` of them.
        if !(1 << 10..=1 << 30).contains(&self.queue_bytes) {
            return Err(Error::Config("queue_bytes is not between 1 KiB and 1 GiB"));
        }
        Ok(())
    }
}
