//! The gateway's caches of look-ups and MD5s.

use crate::objects::shared::{access_key::CachedAccessKey, principal::CachedPrincipal};
use client::{
    AccessKeyId, Account, AccountName, ClusterMap, Container, ContainerId, ContainerName,
    ContentId, Documents, User, UserName, Version,
};
use model::{AccountNumber, ContainerRole, IdentityName, KmsKey, PoliciesBind, Session};
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use s3::{
    access::S3Caller, replication::ReplicationConfig, settings::BucketSettings,
    storage_class::StorageClasses,
};
use std::{hash::Hash, sync::Arc, time::Duration};
use tokio::{sync::OnceCell, time::Instant};
use transport::{Budget, SealingKey};

/// The time to live of a cached look-up.
pub const CACHE_TTL: Duration = Duration::from_secs(5);

/// The capacity of each cache.
const CACHE_CAPACITY: usize = 4096;

/// The capacity of the cache of sessions, each of which holds its parsed policies.
const MAX_SESSIONS: usize = 1024;

/// A cache of look-ups. An entry's age counts from the start of its look-up, so a hit reflects every change that was
/// acknowledged [`CACHE_TTL`] ago, however slow the look-up was.
pub struct TtlCache<K, V> {
    entries: Cache<K, (Instant, V)>,
    /// Counts invalidations, so that a look-up that raced with one is not cached. Every write holds the lock.
    invalidations: Mutex<u64>,
}

/// The moment before a look-up.
#[derive(Clone, Copy)]
pub struct LookupStart {
    at: Instant,
    invalidations: u64,
}

impl<K: Eq + Hash, V: Clone> Default for TtlCache<K, V> {
    fn default() -> Self {
        Self { entries: Cache::new(CACHE_CAPACITY), invalidations: Mutex::default() }
    }
}

impl<K: Eq + Hash, V: Clone> TtlCache<K, V> {
    /// The cached value, unless it has expired.
    pub fn get(&self, key: &K) -> Option<V> {
        let (at, value) = self.entries.get(key)?;
        (at.elapsed() < CACHE_TTL).then_some(value)
    }

    /// Marks the start of a look-up.
    pub fn begin(&self) -> LookupStart {
        LookupStart { at: Instant::now(), invalidations: *self.invalidations.lock() }
    }

    /// Caches the result of a look-up.
    pub fn insert(&self, start: LookupStart, key: K, value: V) {
        self.update(start, key, Some(value));
    }

    /// Like `insert`, but `None` evicts the entry.
    pub fn update(&self, start: LookupStart, key: K, value: Option<V>) {
        let invalidations = self.invalidations.lock();
        match value.filter(|_| *invalidations == start.invalidations) {
            _ if self.entries.peek(&key).is_some_and(|(at, _)| at > start.at) => {}
            Some(value) => self.entries.insert(key, (start.at, value)),
            None => drop(self.entries.remove(&key)),
        }
    }

    /// Invalidates an entry after a change.
    pub fn remove(&self, key: &K) {
        let mut invalidations = self.invalidations.lock();
        *invalidations += 1;
        self.entries.remove(key);
    }

    /// Invalidates all entries.
    pub fn clear(&self) {
        let mut invalidations = self.invalidations.lock();
        *invalidations += 1;
        self.entries.clear();
    }
}

/// A session's caller, which is valid only with the look-ups that it was built from.
#[derive(Clone)]
pub struct CachedSession {
    /// The user or IAM role.
    pub principal: Arc<CachedPrincipal>,
    /// The access key that requested the session.
    pub parent_key: Option<Arc<CachedAccessKey>>,
    /// The caller.
    pub caller: S3Caller,
}

/// A container's parsed bucket configurations.
#[derive(Default)]
pub struct ParsedConfigs {
    /// The revision of each.
    pub revisions: Documents,
    /// Their values.
    pub settings: Arc<BucketSettings>,
}

/// The look-up caches.
pub struct LookupCaches {
    /// Accounts.
    pub accounts: TtlCache<AccountName, Option<Arc<Account>>>,
    /// Existing containers.
    pub containers: TtlCache<(AccountName, ContainerName), (Arc<Container>, ContainerRole)>,
    /// Replication rules, by container ID and revision.
    pub replication_rules: TtlCache<(ContainerId, u64), Arc<ReplicationConfig>>,
    /// Bucket configurations, by container ID and incarnation.
    pub bucket_configs: Cache<(ContainerId, u64), Arc<ParsedConfigs>>,
    /// The account that has reserved each bucket name.
    pub bucket_owners: TtlCache<ContainerName, AccountName>,
    /// Existing users.
    pub users: TtlCache<UserName, Arc<User>>,
    /// Existing users and IAM roles, with their policies.
    pub principals: TtlCache<IdentityName, Arc<CachedPrincipal>>,
    /// The callers of sessions.
    pub sessions: Cache<Session, CachedSession>,
    /// The APIs that bucket policies bind, and the start of that look-up.
    pub policies_bind: Mutex<Option<(Instant, PoliciesBind)>>,
    /// Existing access keys.
    pub access_keys: TtlCache<AccessKeyId, Arc<CachedAccessKey>>,
    /// Existing KMS keys, as requests name them.
    pub kms_keys_by_name: TtlCache<(AccountName, String), Arc<KmsKey>>,
    /// Existing KMS keys, as sealed data keys name them.
    pub kms_keys_by_number: TtlCache<(AccountNumber, u32), Arc<KmsKey>>,
    /// The master key, which never changes.
    pub master_key: OnceCell<SealingKey>,
    /// The cluster's map and goals.
    pub map: Mutex<Option<(Instant, Arc<StorageClasses>)>>,
    /// The map from the last health check, if it succeeded. The lock is held during the query.
    pub probe: tokio::sync::Mutex<Option<(Instant, Option<Arc<ClusterMap>>)>>,
}

impl Default for LookupCaches {
    fn default() -> Self {
        Self {
            accounts: TtlCache::default(),
            containers: TtlCache::default(),
            replication_rules: TtlCache::default(),
            bucket_configs: Cache::new(CACHE_CAPACITY),
            bucket_owners: TtlCache::default(),
            users: TtlCache::default(),
            principals: TtlCache::default(),
            sessions: Cache::new(MAX_SESSIONS),
            policies_bind: Mutex::default(),
            access_keys: TtlCache::default(),
            kms_keys_by_name: TtlCache::default(),
            kms_keys_by_number: TtlCache::default(),
            master_key: OnceCell::new(),
            map: Mutex::default(),
            probe: None.into(),
        }
    }
}

/// The capacity of the MD5 cache.
const MAX_MD5S: usize = 65_536;

/// The maximum number of concurrent MD5 computations. One account can use half of them.
const MAX_CONCURRENT_MD5S: u64 = 8;

/// The MD5 cache key: content ID, version, modification time and size. The last two are needed because an append
/// changes them.
pub type Md5Key = (ContentId, Version, u64, u64);

/// The MD5s that were computed.
pub struct Md5Cache {
    /// The finished computations.
    pub values: Cache<Md5Key, [u8; 16]>,
    /// One permit for each running computation.
    pub slots: Budget,
}

impl Default for Md5Cache {
    fn default() -> Self {
        Self { values: Cache::new(MAX_MD5S), slots: Budget::new(MAX_CONCURRENT_MD5S) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn the_age_of_an_entry_includes_its_look_up() {
        let cache = TtlCache::default();
        let start = cache.begin();
        advance(CACHE_TTL / 2).await;
        cache.insert(start, 1, "slow");
        assert_eq!(cache.get(&1), Some("slow"));
        advance(CACHE_TTL / 2).await;
        assert_eq!(cache.get(&1), None);
    }

    #[tokio::test(start_paused = true)]
    async fn an_overtaken_look_up_is_not_cached() {
        let cache = TtlCache::default();
        let start = cache.begin();
        cache.clear();
        cache.insert(start, 1, "old");
        assert_eq!(cache.get(&1), None);
        let start = cache.begin();
        advance(CACHE_TTL / 5).await;
        cache.insert(cache.begin(), 1, "new");
        cache.insert(start, 1, "old");
        assert_eq!(cache.get(&1), Some("new"));
    }
}
