//! The quotas of the accounts whose records another replica set holds. Every write of a tenant needs one.

use super::{TIMEOUT, internal_error};
use crate::node::{
    Node,
    foreign::{Freshness, PartitionRead},
};
use model::{AccountName, Error, Quota};
use parking_lot::Mutex;
use state::read;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, timeout};

/// How long a quota, or its absence, is used without a new read.
const MAX_AGE: Duration = Duration::from_secs(1);

/// How long after a failed read the writes do not wait for the next one.
const SILENCE: Duration = Duration::from_secs(10);

const MAX_ACCOUNTS: usize = 1 << 16;

struct CachedQuota {
    quota: Option<Quota>,
    asked_at: Instant,
    /// Whether the latest read failed, so that `quota` is older than `asked_at`.
    has_failed: bool,
}

#[derive(Debug, PartialEq)]
enum CacheLookup {
    Usable(Option<Quota>),
    /// The set is silent. The caller uses this value, and reads in the background.
    LastKnown(Option<Quota>),
    MustRead,
}

#[derive(Default)]
pub(super) struct QuotaCache {
    by_account: Mutex<BTreeMap<AccountName, CachedQuota>>,
}

impl QuotaCache {
    fn look_up(&self, account: &AccountName, now: Instant) -> CacheLookup {
        let mut quotas = self.by_account.lock();
        let Some(cached) = quotas.get_mut(account) else { return CacheLookup::MustRead };
        let age = now.saturating_duration_since(cached.asked_at);
        if age < MAX_AGE {
            CacheLookup::Usable(cached.quota)
        } else if cached.has_failed && age < SILENCE {
            cached.asked_at = now;
            CacheLookup::LastKnown(cached.quota)
        } else {
            CacheLookup::MustRead
        }
    }

    fn insert(&self, account: &AccountName, quota: Option<Quota>, asked_at: Instant) {
        let mut quotas = self.by_account.lock();
        if quotas.len() >= MAX_ACCOUNTS && !quotas.contains_key(account) {
            quotas.pop_first();
        }
        quotas.insert(account.clone(), CachedQuota { quota, asked_at, has_failed: false });
    }

    /// Records a failed read. Returns the last known value, or else the error.
    fn fall_back(
        &self,
        account: &AccountName,
        error: Error,
        now: Instant,
    ) -> Result<Option<Quota>, Error> {
        let mut quotas = self.by_account.lock();
        let cached = quotas.get_mut(account).ok_or(error)?;
        cached.asked_at = now;
        cached.has_failed = true;
        Ok(cached.quota)
    }
}

impl Node {
    /// The quota as of a second ago. While its set is silent the last value holds, as in a replica without a leader.
    pub(super) async fn foreign_quota(
        &self,
        account: &AccountName,
    ) -> Result<Option<Quota>, Error> {
        let cache = &self.ledgers.foreign_quotas;
        match cache.look_up(account, Instant::now()) {
            CacheLookup::Usable(quota) => Ok(quota),
            CacheLookup::LastKnown(quota) => {
                let node = self.clone();
                let account = account.clone();
                tokio::spawn(async move { node.read_quota_in_time(&account).await });
                Ok(quota)
            }
            CacheLookup::MustRead => {
                let quota = self.read_quota_in_time(account).await;
                quota.or_else(|error| cache.fall_back(account, error, Instant::now()))
            }
        }
    }

    async fn read_quota_in_time(&self, account: &AccountName) -> Result<Option<Quota>, Error> {
        let quota = timeout(TIMEOUT, self.read_quota(account, Freshness::Local)).await;
        quota.map_err(|_| silent_set(account))?
    }

    /// Reads a quota from its partition, and caches the result.
    pub(super) async fn read_quota(
        &self,
        account: &AccountName,
        freshness: Freshness,
    ) -> Result<Option<Quota>, Error> {
        let asked_at = Instant::now();
        let id = self.partition_id(account.slot())?;
        let reads = [PartitionRead::Account(account.clone())];
        let partition = self.read_partition(id, &reads, freshness).await?;
        let quota = read::account_quota(&*partition.view, account).map_err(internal_error)?;
        self.ledgers.foreign_quotas.insert(account, quota, asked_at);
        Ok(quota)
    }
}

pub(super) fn silent_set(account: &AccountName) -> Error {
    Error::unavailable(format!(
        "cannot check the quota of account {account}, because a replica set did not respond in \
         time: try again, and see `cairn member list`"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_silent_set_extends_the_life_of_a_value() {
        let cache = QuotaCache::default();
        let account: AccountName = "acme".parse().unwrap();
        let start = Instant::now();
        let second = |count| start + Duration::from_secs(count);
        assert_eq!(cache.look_up(&account, start), CacheLookup::MustRead);
        assert!(cache.fall_back(&account, silent_set(&account), start).is_err());

        cache.insert(&account, None, start);
        assert_eq!(cache.look_up(&account, start), CacheLookup::Usable(None));
        assert_eq!(cache.look_up(&account, second(1)), CacheLookup::MustRead);

        assert!(cache.fall_back(&account, silent_set(&account), second(2)).is_ok());
        assert_eq!(cache.look_up(&account, second(3)), CacheLookup::LastKnown(None));
        assert_eq!(cache.look_up(&account, second(3)), CacheLookup::Usable(None));
        assert_eq!(cache.look_up(&account, second(3) + SILENCE), CacheLookup::MustRead);
    }
}
