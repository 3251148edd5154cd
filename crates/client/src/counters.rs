//! Client statistics.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Monotonic counters.
#[derive(Debug, Default)]
pub struct Counters {
    pub(crate) bytes_written: AtomicU64,
    pub(crate) bytes_read: AtomicU64,
    pub(crate) positions_dropped: AtomicU64,
    pub(crate) stripes_decoded: AtomicU64,
    pub(crate) fetches_hedged: AtomicU64,
}

impl Counters {
    /// Bytes of object data that were stored and acknowledged.
    pub fn bytes_written(&self) -> u64 {
        self.bytes_written.load(Relaxed)
    }

    /// Bytes of object data that were delivered to readers.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read.load(Relaxed)
    }

    /// Chunks that uploads dropped because their volume failed or stalled.
    pub fn positions_dropped(&self) -> u64 {
        self.positions_dropped.load(Relaxed)
    }

    /// Stripes that reads had to decode from parity.
    pub fn stripes_decoded(&self) -> u64 {
        self.stripes_decoded.load(Relaxed)
    }

    /// Hedged requests: extra fragments fetched because another was slow.
    pub fn fetches_hedged(&self) -> u64 {
        self.fetches_hedged.load(Relaxed)
    }

    pub(crate) fn add(counter: &AtomicU64, amount: u64) {
        counter.fetch_add(amount, Relaxed);
    }
}
