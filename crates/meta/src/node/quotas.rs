//! Enforces the quotas of accounts, whose containers are spread over many partitions.
//!
//! The state machine checks a write against the account's usage in its own partition, plus the usage in the other
//! partitions, which the leader puts into the command. While the write is in flight, this module keeps the other writes
//! that this node leads from invalidating that second number. Writes that clearly fit run concurrently; the others run
//! one at a time.

use super::Node;
use crate::consensus::partition::Partition;
use model::{AccountName, Error, Quota, Usage};
use parking_lot::Mutex;
use state::{Failure, read};
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{
    sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock},
    time::{Instant, timeout, timeout_at},
};

/// Timeout for acquiring the lock, and again for the replicas to catch up. The age limit for inline data
/// leaves two seconds for both.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The sum of the reservations of an account. A write that runs alone holds the outer lock exclusively.
type QuotaLedger = RwLock<Mutex<Usage>>;

/// The ledgers of the accounts that have writes in flight.
#[derive(Default)]
pub(crate) struct QuotaLedgers {
    by_account: Mutex<BTreeMap<AccountName, Weak<QuotaLedger>>>,
}

impl QuotaLedgers {
    fn for_account(&self, account: &AccountName) -> Arc<QuotaLedger> {
        let mut ledgers = self.by_account.lock();
        ledgers.get(account).and_then(Weak::upgrade).unwrap_or_else(|| {
            ledgers.retain(|_, ledger| ledger.strong_count() > 0);
            let ledger = Arc::default();
            ledgers.insert(account.clone(), Arc::downgrade(&ledger));
            ledger
        })
    }
}

/// A write's quota reservation or exclusive lock. It must be held until the command is applied.
pub(crate) enum QuotaReservation {
    /// The write runs concurrently with others, and has reserved this usage.
    Shared(OwnedRwLockReadGuard<Mutex<Usage>>, Usage),
    /// The write runs alone.
    Exclusive { _guard: OwnedRwLockWriteGuard<Mutex<Usage>> },
}

impl Drop for QuotaReservation {
    fn drop(&mut self) {
        if let Self::Shared(ledger, growth) = self {
            let mut reserved = ledger.lock();
            *reserved = *reserved - *growth;
        }
    }
}

fn internal_error(failure: Failure) -> Error {
    Error::internal(failure.to_string())
}

impl Node {
    /// The quota of an account, according to the local replica.
    pub(crate) fn account_quota(&self, account: &AccountName) -> Result<Option<Quota>, Error> {
        read::account_quota(&*self.partition_for_account(account)?.local_view(), account)
            .map_err(internal_error)
    }

    /// The usage of an account according to the local replicas: in one partition, and in all the others.
    pub(crate) fn account_usage(
        &self,
        account: &AccountName,
        here: &Partition,
    ) -> Result<(Usage, Usage), Error> {
        let usage = |partition: &Partition| {
            read::account_usage(&*partition.local_view(), account).map_err(internal_error)
        };
        let mut elsewhere = Usage::default();
        for other in self.data_partitions().filter(|partition| partition.id() != here.id()) {
            elsewhere = elsewhere + usage(other)?;
        }
        Ok((usage(here)?, elsewhere))
    }

    /// Reserves quota for a write that adds at most `growth` in a partition. Also returns the account's usage in the
    /// other partitions.
    ///
    /// # Errors
    /// *Unavailable* after [`TIMEOUT`], or if a partition has no leader and the quota is nearly used up.
    pub(crate) async fn reserve_quota(
        &self,
        (account, quota): (&AccountName, Quota),
        partition: &Partition,
        growth: Usage,
    ) -> Result<(QuotaReservation, Usage), Error> {
        // Other nodes may lead other partitions, and each may reserve as much.
        let nodes = partition.voter_count().max(1);
        let ledger = self.ledgers.for_account(account);
        let busy = |_| {
            Error::unavailable(format!(
                "account {account} is near its quota, where writes are checked one at a time: try again"
            ))
        };
        let deadline = Instant::now() + TIMEOUT;
        // Sizes of 16 TiB and more take the exclusive path: they could saturate the sum, from which they are later
        // subtracted.
        if growth.bytes < 1 << 44 {
            let shared = timeout_at(deadline, ledger.clone().read_owned()).await.map_err(busy)?;
            let reserved = {
                let mut reserved = shared.lock();
                *reserved = *reserved + growth;
                *reserved
            };
            let reservation = QuotaReservation::Shared(shared, growth);
            // Read the usage after reserving, so that every other write counts in the usage, the reservations, or
            // both.
            let (here, elsewhere) = self.account_usage(account, partition)?;
            if quota.allows((0..nodes).fold(here + elsewhere, |sum, _| sum + reserved)) {
                return Ok((reservation, elsewhere));
            }
        }
        let _guard = timeout_at(deadline, ledger.write_owned()).await.map_err(busy)?;
        // A separate timeout: in a long queue, each write would otherwise get the lock too late to use it.
        timeout(TIMEOUT, self.catch_up_data(|partition| !partition.is_leader()))
            .await
            .map_err(busy)??;
        Ok((QuotaReservation::Exclusive { _guard }, self.account_usage(account, partition)?.1))
    }
}
