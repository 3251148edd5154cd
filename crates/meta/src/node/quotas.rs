//! Enforces the quotas of accounts, whose containers are spread over many partitions.
//!
//! The state machine checks a write against the account's usage in its own partition, plus the usage in the other
//! partitions, which the leader puts into the command. Other writes in flight can make that second number too low. So
//! each write first *reserves* its growth in the account's *ledger* on this node. If the usage plus all reservations
//! clearly fits, the write runs concurrently with the others. Otherwise it runs alone, against the confirmed usage.
//!
//! In a large cluster, some partitions are on other *replica sets* of nodes, and their usage is read over the network.

mod foreign;
mod marks;

use super::{
    Node,
    foreign::{Freshness, PartitionRead},
};
use crate::{config::PlantedFault, consensus::partition::Partition, storage::fence};
use foreign::QuotaCache;
use futures::future::try_join;
use kvstore::Read;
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

/// Timeout for reading the quota and acquiring the lock, and again for the replicas to catch up. Both together must
/// stay within two seconds, because a command with inline data is rejected once it is too old.
const TIMEOUT: Duration = Duration::from_secs(1);

/// A write of this size (16 TiB) or more always runs alone. It could saturate the sum of the reservations, from which
/// it is later subtracted.
const MIN_EXCLUSIVE_BYTES: u64 = 1 << 44;

/// The sum of the reservations of an account. A write that runs alone holds the outer lock exclusively.
type QuotaLedger = RwLock<Mutex<Usage>>;

/// The ledgers of the accounts that have writes in flight.
#[derive(Default)]
pub(crate) struct QuotaLedgers {
    by_account: Mutex<BTreeMap<AccountName, Weak<QuotaLedger>>>,
    foreign_quotas: QuotaCache,
}

impl QuotaLedgers {
    fn for_account(&self, account: &AccountName) -> Arc<QuotaLedger> {
        let mut ledgers = self.by_account.lock();
        if let Some(ledger) = ledgers.get(account).and_then(Weak::upgrade) {
            return ledger;
        }
        ledgers.retain(|_, ledger| ledger.strong_count() > 0);
        let ledger = Arc::default();
        ledgers.insert(account.clone(), Arc::downgrade(&ledger));
        ledger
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
    fence::read_error(failure)
}

fn usage_in(view: &dyn Read, account: &AccountName) -> Result<Usage, Error> {
    read::account_usage(view, account).map_err(internal_error)
}

/// An account's quota, and its usage as the leader of one partition sees it.
#[derive(Clone, Copy)]
pub(crate) struct QuotaState {
    pub(crate) quota: Option<Quota>,
    /// The usage in that partition.
    pub(crate) here: Usage,
    /// The usage in all other partitions.
    pub(crate) elsewhere: Usage,
}

impl Node {
    /// The quota of an account, according to the local replica or to a recent read from another set.
    pub(crate) async fn account_quota(
        &self,
        account: &AccountName,
    ) -> Result<Option<Quota>, Error> {
        match self.readable(self.partition_id(account.slot())?) {
            Some(partition) => {
                read::account_quota(&*partition.local_view(), account).map_err(internal_error)
            }
            None => Box::pin(self.foreign_quota(account)).await,
        }
    }

    /// Reads an account's usage from replicas that may lag, and returns it together with `quota`.
    pub(crate) async fn quota_state(
        &self,
        account: &AccountName,
        quota: Option<Quota>,
        partition: &Partition,
    ) -> Result<QuotaState, Error> {
        let mut elsewhere = Usage::default();
        if self.counts_other_sets() {
            elsewhere = Box::pin(self.usage_in_sets(account, partition, Freshness::Local)).await?;
        } else {
            for other in self.data_partitions().filter(|other| other.id() != partition.id()) {
                elsewhere = elsewhere + usage_in(&*other.local_view(), account)?;
            }
        }
        let here = usage_in(&*partition.local_view(), account)?;
        Ok(QuotaState { quota, here, elsewhere })
    }

    /// The quota and the usage with all acknowledged changes, such as a deletion or a raised quota.
    pub(crate) async fn confirmed_quota_state(
        &self,
        account: &AccountName,
        partition: &Partition,
    ) -> Result<QuotaState, Error> {
        if !self.counts_other_sets() {
            self.catch_up_data(|partition| !partition.is_leader()).await?;
            let quota = self.account_quota(account).await?;
            return self.quota_state(account, quota, partition).await;
        }
        let quota = self.read_quota(account, Freshness::Confirmed);
        let elsewhere = self.usage_in_sets(account, partition, Freshness::Confirmed);
        let (quota, elsewhere) = Box::pin(try_join(quota, elsewhere)).await?;
        let here = usage_in(&*partition.local_view(), account)?;
        Ok(QuotaState { quota, here, elsewhere })
    }

    fn counts_other_sets(&self) -> bool {
        self.has_sets() && !self.config.hooks.is_planted(PlantedFault::LocalUsage)
    }

    /// The usage in all partitions of all sets, except one partition. The result is not cached, because a single writer
    /// could then fill the quota once in each set.
    async fn usage_in_sets(
        &self,
        account: &AccountName,
        except: &Partition,
        freshness: Freshness,
    ) -> Result<Usage, Error> {
        let reads = [PartitionRead::Usage(account.clone())];
        let mut sum = Usage::default();
        for partition in self.read_all(&reads, freshness).await? {
            if partition.id != except.id() {
                sum = sum + usage_in(&*partition.view, account)?;
            }
        }
        Ok(sum)
    }

    /// Reserves quota for a write that adds at most `growth` in a partition. The read of `quota` began at `started`.
    ///
    /// # Errors
    /// *Unavailable* after [`TIMEOUT`], if a replica set is silent, or if a partition has no leader and the quota is nearly
    /// used up.
    pub(crate) async fn reserve_quota(
        &self,
        (account, quota): (&AccountName, Quota),
        partition: &Partition,
        growth: Usage,
        started: Instant,
    ) -> Result<(QuotaReservation, QuotaState), Error> {
        // Other nodes may lead other partitions. The worst case assumes that each has reserved as much as this node.
        let mut nodes = partition.voter_count().max(1);
        if self.has_sets() {
            nodes = nodes.max(self.registry.layout()?.voter_count());
        }
        let ledger = self.ledgers.for_account(account);
        let busy = |_| {
            Error::unavailable(format!(
                "account {account} is near its quota, where writes are checked one at a time: try again"
            ))
        };
        let deadline = started + TIMEOUT;
        if growth.bytes < MIN_EXCLUSIVE_BYTES {
            let shared = timeout_at(deadline, ledger.clone().read_owned()).await.map_err(busy)?;
            let reserved = {
                let mut reserved = shared.lock();
                *reserved = *reserved + growth;
                *reserved
            };
            let reservation = QuotaReservation::Shared(shared, growth);
            // Read the usage after reserving, so that every other write counts in the usage, the reservations, or
            // both.
            let state = timeout_at(deadline, self.quota_state(account, Some(quota), partition));
            let state = state.await.map_err(|_| self.silent_set(account))??;
            let mut worst_case = state.here + state.elsewhere;
            for _ in 0..nodes {
                worst_case = worst_case + reserved;
            }
            if quota.allows(worst_case) {
                return Ok((reservation, state));
            }
        }
        // The write may not fit, so it runs alone, and is checked against the confirmed usage.
        let _guard = timeout_at(deadline, ledger.write_owned()).await.map_err(busy)?;
        // A separate timeout: in a long queue, each write would otherwise get the lock too late to use it.
        let state = timeout(TIMEOUT, self.confirmed_quota_state(account, partition)).await;
        Ok((QuotaReservation::Exclusive { _guard }, state.map_err(busy)??))
    }
}
