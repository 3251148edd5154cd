//! Memory that all partitions share.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// A partition may always use the budget divided by this number.
const MIN_SHARE_DIVISOR: u64 = 24;

/// A memory limit for one purpose.
pub struct MemoryBudget {
    bytes: u64,
    /// The maximum for one partition, which applies while the others use little.
    max_share: u64,
    used: AtomicU64,
}

impl MemoryBudget {
    pub fn new(bytes: u64, max_share: u64) -> Arc<Self> {
        Arc::new(Self { bytes, max_share, used: AtomicU64::new(0) })
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Creates a partition's share of the budget.
    pub fn share(self: &Arc<Self>) -> BudgetShare {
        BudgetShare { budget: self.clone(), used: AtomicU64::new(0) }
    }
}

/// One partition's use of a budget.
pub struct BudgetShare {
    budget: Arc<MemoryBudget>,
    used: AtomicU64,
}

impl BudgetShare {
    /// Records the bytes in use.
    pub fn set(&self, bytes: u64) {
        let delta = bytes.wrapping_sub(self.used.swap(bytes, Relaxed));
        self.budget.used.fetch_add(delta, Relaxed);
    }

    /// The bytes in use, as a percentage of the partition's current limit.
    pub fn percent(&self) -> u64 {
        let MemoryBudget { bytes, max_share, used } = &*self.budget;
        let own = self.used.load(Relaxed);
        let others = used.load(Relaxed).saturating_sub(own);
        own * 100 / bytes.saturating_sub(others).clamp(bytes / MIN_SHARE_DIVISOR, *max_share).max(1)
    }
}
