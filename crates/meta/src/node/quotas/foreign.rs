//! Looks up the quota of an account whose record another replica set holds. Every write of a tenant needs its quota.
//!
//! The directory has a *mark* for each account with a quota (`marks`), so an account without a mark needs no call to
//! the other set. For the marked accounts, a short-lived cache saves most calls.
//!
//! A *replica set* is a group of nodes that holds some of the partitions. While the account's set does not respond, an
//! account without a mark uses the last known value. A marked account's write fails.

use super::{TIMEOUT, internal_error};
use crate::node::{
    Node,
    foreign::{Freshness, PartitionRead},
};
use model::{AccountName, Error, Quota, rejection::set_stays_down};
use parking_lot::Mutex;
use state::read;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, timeout};

/// How long a quota, or its absence, is used without a new read.
const MAX_AGE: Duration = Duration::from_secs(1);

/// For this long after a failed read, writes use the last known quota instead of waiting for another read.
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
    /// `is_absent` says that the account's set is known to be down, so that no write should wait for it.
    fn look_up(&self, account: &AccountName, is_absent: bool, now: Instant) -> CacheLookup {
        let mut quotas = self.by_account.lock();
        let Some(cached) = quotas.get_mut(account) else { return CacheLookup::MustRead };
        let age = now.saturating_duration_since(cached.asked_at);
        if age < MAX_AGE {
            CacheLookup::Usable(cached.quota)
        } else if is_absent || (cached.has_failed && age < SILENCE) {
            // The entry counts as fresh again, so that only one caller starts a read.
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

    /// Records that the account had no mark, and so no quota, `age` ago. Does nothing if its quota was read since.
    fn note_no_mark(&self, account: &AccountName, age: Duration, now: Instant) {
        let asked_at = self.by_account.lock().get(account).map(|cached| cached.asked_at);
        if asked_at.is_none_or(|asked_at| now.saturating_duration_since(asked_at) > age) {
            // The entry is dated back, so that it serves only as the last known value.
            let expired = now.checked_sub(MAX_AGE).unwrap_or(now);
            self.insert(account, None, expired);
        }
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
    /// The quota of an account on another set. The result is normally at most [`MAX_AGE`] old.
    pub(super) async fn foreign_quota(
        &self,
        account: &AccountName,
    ) -> Result<Option<Quota>, Error> {
        let directory = self.directory();
        let view = directory.local_view();
        let is_marked = read::has_quota_mark(&*view, account).map_err(internal_error)?;
        let partition = self.partition_id(account.slot())?;
        let are_all_marked = read::are_quotas_marked(&*view, partition).map_err(internal_error)?;
        drop(view);
        if is_marked {
            // Only a fresh cached quota is used. A cached absence of a quota, or an expired value, may be from before
            // the quota was set.
            return match self.ledgers.foreign_quotas.look_up(account, false, Instant::now()) {
                CacheLookup::Usable(Some(quota)) => Ok(Some(quota)),
                _ => self.read_quota_in_time(account).await,
            };
        }
        // The marks of this partition are not complete yet, so a missing mark proves nothing.
        if !are_all_marked {
            return self.last_known_quota(account).await;
        }
        let silence = directory.leader_silence();
        let are_marks_current = directory.is_leader() || silence < MAX_AGE;
        if are_marks_current {
            return Ok(None);
        }
        // This replica of the directory may lack a newer mark. So the account's record decides if it can be read, and
        // the missing mark is only the fallback.
        self.ledgers.foreign_quotas.note_no_mark(account, silence, Instant::now());
        self.last_known_quota(account).await
    }

    /// The quota from the cache or from a new read. While the account's set is silent, the last known value applies.
    async fn last_known_quota(&self, account: &AccountName) -> Result<Option<Quota>, Error> {
        let cache = &self.ledgers.foreign_quotas;
        let is_absent = self.absent_set(self.partition_id(account.slot())?).is_some();
        match cache.look_up(account, is_absent, Instant::now()) {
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
        let quota = timeout(TIMEOUT, self.read_quota(account)).await;
        quota.map_err(|_| self.silent_set(account))?
    }

    /// The error for a read of an account's quota or usage that has timed out.
    pub(super) fn silent_set(&self, account: &AccountName) -> Error {
        let failure = format!("cannot check the quota of account {account}");
        match self.data_partition_ids().into_iter().find_map(|id| self.absent_set(id)) {
            Some(set) => set_stays_down(&failure, set),
            None => Error::unavailable(format!(
                "{failure}, because a metadata node did not respond in time: try again, and see \
                 `cairn member list`"
            )),
        }
    }

    /// Reads a quota from its partition, and caches the result.
    async fn read_quota(&self, account: &AccountName) -> Result<Option<Quota>, Error> {
        let asked_at = Instant::now();
        let id = self.partition_id(account.slot())?;
        let reads = [PartitionRead::Account(account.clone())];
        let partition = self.read_partition(id, &reads, Freshness::Local).await?;
        let quota = read::account_quota(&*partition.view, account).map_err(internal_error)?;
        self.ledgers.foreign_quotas.insert(account, quota, asked_at);
        Ok(quota)
    }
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
        assert_eq!(cache.look_up(&account, false, start), CacheLookup::MustRead);
        assert!(cache.fall_back(&account, Error::unavailable("silent"), start).is_err());

        cache.insert(&account, None, start);
        assert_eq!(cache.look_up(&account, false, start), CacheLookup::Usable(None));
        assert_eq!(cache.look_up(&account, false, second(1)), CacheLookup::MustRead);

        assert!(cache.fall_back(&account, Error::unavailable("silent"), second(2)).is_ok());
        assert_eq!(cache.look_up(&account, false, second(3)), CacheLookup::LastKnown(None));
        assert_eq!(cache.look_up(&account, false, second(3)), CacheLookup::Usable(None));
        assert_eq!(cache.look_up(&account, false, second(3) + SILENCE), CacheLookup::MustRead);
    }

    #[test]
    fn an_account_without_a_mark_does_not_wait_for_an_absent_set() {
        let cache = QuotaCache::default();
        let account: AccountName = "acme".parse().unwrap();
        let quota = Some(Quota(model::Usage::default()));
        let start = Instant::now();
        let look_up = |second, is_absent| {
            let now = start + Duration::from_secs(second);
            // The directory has been silent since the first second.
            cache.note_no_mark(&account, Duration::from_secs(second - 1), now);
            cache.look_up(&account, is_absent, now)
        };
        cache.insert(&account, quota, start);
        assert_eq!(look_up(3, false), CacheLookup::MustRead);
        assert_eq!(look_up(60, true), CacheLookup::LastKnown(None));

        cache.insert(&account, quota, start + Duration::from_secs(61));
        assert_eq!(look_up(90, true), CacheLookup::LastKnown(quota));
    }
}
