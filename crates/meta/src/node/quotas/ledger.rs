//! What the writes in flight at this node may add to the usage of each account.

use super::foreign::QuotaCache;
use crate::consensus::partition::Partition;
use model::{AccountName, PartitionId, Usage};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{sync::RwLock, time::timeout};

/// How long a reservation outlasts a command whose outcome is unknown, unless the log is applied earlier.
const MAX_UNKNOWN_TIME: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct QuotaLedger {
    /// A write that may not fit holds this lock exclusively, so that such writes wait in a queue.
    pub(super) turn: Arc<RwLock<()>>,
    /// The growth of each write in flight.
    reserved: Mutex<BTreeMap<PartitionId, Vec<Usage>>>,
}

/// The ledgers of the accounts that have writes in flight.
#[derive(Default)]
pub(crate) struct QuotaLedgers {
    by_account: Mutex<BTreeMap<AccountName, Weak<QuotaLedger>>>,
    pub(super) foreign_quotas: QuotaCache,
}

impl QuotaLedgers {
    pub(super) fn for_account(&self, account: &AccountName) -> Arc<QuotaLedger> {
        let mut ledgers = self.by_account.lock();
        if let Some(ledger) = ledgers.get(account).and_then(Weak::upgrade) {
            return ledger;
        }
        ledgers.retain(|_, ledger| ledger.strong_count() > 0);
        let ledger = Arc::default();
        ledgers.insert(account.clone(), Arc::downgrade(&ledger));
        ledger
    }

    /// The sum of an account's reservations in a partition.
    pub(crate) fn reserved(&self, account: &AccountName, partition: PartitionId) -> Usage {
        let ledger = self.by_account.lock().get(account).and_then(Weak::upgrade);
        let Some(ledger) = ledger else { return Usage::default() };
        let reserved = ledger.reserved.lock();
        let writes = reserved.get(&partition).into_iter().flatten();
        writes.fold(Usage::default(), |sum, growth| sum + *growth)
    }
}

/// The entry of one write in its account's ledger. It must be held until the command is applied.
pub(crate) struct Reservation {
    ledger: Arc<QuotaLedger>,
    partition: PartitionId,
    growth: Usage,
}

impl Reservation {
    pub(super) fn new(ledger: Arc<QuotaLedger>, partition: PartitionId, growth: Usage) -> Self {
        ledger.reserved.lock().entry(partition).or_default().push(growth);
        Self { ledger, partition, growth }
    }

    /// Keeps the reservation for a command that has timed out, and may still be applied.
    pub(crate) async fn keep_until_applied(self, partition: Partition) {
        let last = partition.last_log_index().unwrap_or(0);
        let mut applied = partition.watch_applied();
        let _ = timeout(MAX_UNKNOWN_TIME, applied.wait_for(|applied| *applied >= last)).await;
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut reserved = self.ledger.reserved.lock();
        let writes = reserved.entry(self.partition).or_default();
        if let Some(index) = writes.iter().position(|growth| *growth == self.growth) {
            writes.swap_remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_huge_reservation_leaves_the_others_intact() {
        let ledgers = QuotaLedgers::default();
        let account: AccountName = "acme".parse().unwrap();
        let reserve = |bytes| {
            let growth = Usage { bytes, objects: 1 };
            Reservation::new(ledgers.for_account(&account), PartitionId(1), growth)
        };
        let small = reserve(5);
        drop(reserve(u64::MAX));
        assert_eq!(ledgers.reserved(&account, PartitionId(1)), Usage { bytes: 5, objects: 1 });
        assert_eq!(ledgers.reserved(&account, PartitionId(2)), Usage::default());
        drop(small);
        assert_eq!(ledgers.reserved(&account, PartitionId(1)), Usage::default());
    }
}
