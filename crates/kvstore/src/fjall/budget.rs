//! Memory that all partitions share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The part of a budget that a partition may always fill.
const LEAST_SHARE: u64 = 24;

/// Bytes for one purpose.
pub struct Budget {
    bytes: u64,
    /// The bytes that one partition may fill while the others have little.
    largest: u64,
    used: AtomicU64,
}

impl Budget {
    pub fn new(bytes: u64, largest: u64) -> Arc<Self> {
        Arc::new(Self { bytes, largest, used: AtomicU64::new(0) })
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// A share for one more partition.
    pub fn share(self: &Arc<Self>) -> Share {
        Share { budget: self.clone(), used: AtomicU64::new(0) }
    }
}

/// One partition's use of a budget.
pub struct Share {
    budget: Arc<Budget>,
    used: AtomicU64,
}

impl Share {
    /// Notes the bytes in use.
    pub fn set(&self, bytes: u64) {
        let more = bytes.wrapping_sub(self.used.swap(bytes, Relaxed));
        self.budget.used.fetch_add(more, Relaxed);
    }

    /// The bytes in use, in percent of those that the partition may fill now.
    pub fn percent(&self) -> u64 {
        let Budget { bytes, largest, used } = &*self.budget;
        let own = self.used.load(Relaxed);
        let others = used.load(Relaxed).saturating_sub(own);
        own * 100 / bytes.saturating_sub(others).clamp(bytes / LEAST_SHARE, *largest).max(1)
    }
}
