//! The gateway's caches of look-ups and MD5s.

use crate::objects::shared::access_key::{CachedAccessKey, SiteKey};
use client::{
    AccessKeyId, Account, AccountName, Container, ContainerName, Properties, UserName, Version,
    admin::{ClusterMap, User},
    types::{ContainerId, ContentId, Documents},
};
use model::{AccountNumber, ContainerRole, IdentityName, KmsKey};
use parking_lot::Mutex;
use s3::{
    access::{ParsedPrincipal, Policy},
    replication::ReplicationConfig,
    settings::BucketSettings,
    storage_class::StorageClasses,
};
use std::{hash::Hash, sync::Arc, time::Duration};
use tokio::{sync::OnceCell, time::Instant};
use transport::{AccountTag, Budget, Cache, CacheCharge, Interner, InternerMemory, SealingKey};

/// The time to live of a cached look-up.
pub const CACHE_TTL: Duration = Duration::from_secs(5);

/// How long a bucket's parsed configurations are kept. Each use checks their revisions.
const CONFIG_LIFETIME: Duration = Duration::from_secs(60);

/// How long the user of an access key is remembered.
const KEY_USER_LIFETIME: Duration = Duration::from_secs(24 * 3600);

/// The maximum number of concurrent look-ups of principals, each of which can return 2.4 MB. One account can use half.
const MAX_PRINCIPAL_LOOKUPS: u64 = 16;

/// The memory of an account's name and of another name, at their longest.
pub const NAMES_BYTES: usize = 512;

const MIB: usize = 1 << 20;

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

impl LookupStart {
    /// The start of a look-up whose response may be out of date by `age`.
    pub fn earlier_by(self, age: Duration) -> Self {
        Self { at: self.at - age, ..self }
    }
}

impl<K, V> TtlCache<K, V>
where
    K: Eq + Hash + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    fn new(
        name: &'static str,
        max_bytes: usize,
        charge: fn(&K, &(Instant, V)) -> CacheCharge,
    ) -> Self {
        let entries = Cache::new(name, max_bytes, CACHE_TTL, charge);
        Self { entries, invalidations: Mutex::default() }
    }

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
            _ if self.entries.get(&key).is_some_and(|(at, _)| at > start.at) => {}
            Some(value) => self.entries.insert(key, (start.at, value)),
            None => self.entries.remove(&key),
        }
    }

    /// Invalidates an entry after a change.
    pub fn remove(&self, key: &K) {
        let mut invalidations = self.invalidations.lock();
        *invalidations += 1;
        self.entries.remove(key);
    }

    /// Invalidates the entries of an account, or all entries.
    pub fn clear(&self, account: Option<&AccountName>) {
        let mut invalidations = self.invalidations.lock();
        *invalidations += 1;
        match account {
            Some(account) => self.entries.remove_account(tag(account)),
            None => self.entries.clear(),
        }
    }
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
    pub accounts: TtlCache<AccountName, Option<Arc<Account>>>,
    /// Whether each account is suspended.
    pub suspensions: TtlCache<AccountName, bool>,
    /// Existing containers.
    pub containers: TtlCache<(AccountName, ContainerName), (Arc<Container>, ContainerRole)>,
    /// Replication rules and their bytes, by container ID and revision.
    pub replication_rules:
        TtlCache<(AccountTag, ContainerId, u64), (Arc<ReplicationConfig>, usize)>,
    /// Bucket configurations, by container ID and incarnation.
    pub bucket_configs: Cache<(AccountTag, ContainerId, u64), Arc<ParsedConfigs>>,
    /// The account that has reserved each bucket name.
    pub bucket_owners: TtlCache<ContainerName, AccountName>,
    /// Existing users.
    pub users: TtlCache<UserName, Arc<User>>,
    /// Existing users and IAM roles, with their policies.
    pub principals: TtlCache<IdentityName, Arc<ParsedPrincipal>>,
    /// One permit for each running look-up of a principal.
    pub principal_lookups: Budget,
    /// The parsed policies of identities, access keys and sessions.
    pub policies: Interner<Policy>,
    /// By how much log time is ahead of the clock.
    pub log_time_ahead: Mutex<Option<(Instant, u64)>>,
    /// Existing access keys.
    pub access_keys: TtlCache<AccessKeyId, Arc<CachedAccessKey>>,
    /// The user that each access key had. It only says what to look up, and grants nothing.
    pub key_users: Cache<AccessKeyId, IdentityName>,
    /// The IDs of share links that have not been ended, and their accounts.
    pub share_links: TtlCache<String, AccountTag>,
    /// The keys of account mirrors.
    pub site_keys: TtlCache<AccountNumber, Arc<SiteKey>>,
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
    /// The same for the state of the partitions.
    pub availability: tokio::sync::Mutex<Option<(Instant, operator::Availability)>>,
}

impl LookupCaches {
    /// Creates empty caches.
    pub fn new(policy_memory: InternerMemory) -> Self {
        Self {
            accounts: TtlCache::new("accounts", 4 * MIB, |name, (_, account)| match account {
                Some(account) => (tag(name), record_bytes(&**account, &account.properties)),
                // Strangers can invent any number of names, so the missing accounts count together.
                None => (AccountTag::default(), NAMES_BYTES),
            }),
            // Strangers can invent any number of names, so all entries count together.
            suspensions: TtlCache::new("suspensions", 4 * MIB, |name, _| {
                (AccountTag::default(), name.as_str().len())
            }),
            containers: TtlCache::new("buckets", 8 * MIB, |(account, _), (_, (container, _))| {
                (tag(account), record_bytes(&**container, &container.properties))
            }),
            replication_rules: TtlCache::new(
                "replication_rules",
                4 * MIB,
                |key, (_, (_, bytes))| (key.0, *bytes),
            ),
            bucket_configs: Cache::new(
                "bucket_configs",
                16 * MIB,
                CONFIG_LIFETIME,
                |key, parsed| (key.0, parsed.settings.bytes()),
            ),
            bucket_owners: TtlCache::new("bucket_owners", 4 * MIB, |name, (_, account)| {
                (tag(account), name.as_str().len() + account.as_str().len())
            }),
            users: TtlCache::new("users", 4 * MIB, |name, _| {
                (AccountTag::of_account(name.account()), 2 * NAMES_BYTES)
            }),
            principals: TtlCache::new("principals", 16 * MIB, |name, (_, principal)| {
                (AccountTag::of_account(name.account.as_ref()), principal.bytes())
            }),
            principal_lookups: Budget::new(MAX_PRINCIPAL_LOOKUPS),
            policies: Interner::new("policies", policy_memory),
            log_time_ahead: Mutex::default(),
            access_keys: TtlCache::new("access_keys", 8 * MIB, |_, (_, key)| {
                let policy_bytes = key.details.policy.as_ref().map_or(0, String::len);
                let bytes = size_of::<CachedAccessKey>() + 2 * NAMES_BYTES + policy_bytes;
                (AccountTag::of_account(key.details.user.account()), bytes)
            }),
            key_users: Cache::new("key_users", 4 * MIB, KEY_USER_LIFETIME, |_, user| {
                (AccountTag::of_account(user.account.as_ref()), NAMES_BYTES)
            }),
            share_links: TtlCache::new("share_links", MIB, |id, (_, account)| (*account, id.len())),
            site_keys: TtlCache::new("site_keys", MIB, |_, (_, key)| {
                (AccountTag::of_account(key.user.account()), 2 * NAMES_BYTES)
            }),
            kms_keys_by_name: TtlCache::new("kms_keys", 2 * MIB, |_, (_, key)| kms_key_charge(key)),
            kms_keys_by_number: TtlCache::new("kms_keys", 2 * MIB, |_, (_, key)| {
                kms_key_charge(key)
            }),
            master_key: OnceCell::new(),
            map: Mutex::default(),
            probe: None.into(),
            availability: None.into(),
        }
    }
}

/// The share of an account in a cache.
pub fn tag(account: &AccountName) -> AccountTag {
    AccountTag::of(account.as_str())
}

/// The memory of an account's or a container's record.
fn record_bytes<T>(record: &T, properties: &Properties) -> usize {
    let entries = properties.iter().map(|(key, value)| 160 + key.len() + value.len());
    size_of_val(record) + 2 * NAMES_BYTES + entries.sum::<usize>()
}

fn kms_key_charge(key: &KmsKey) -> CacheCharge {
    let versions = key.versions.iter().map(|version| 64 + version.0.len());
    (tag(&key.account), size_of::<KmsKey>() + NAMES_BYTES + versions.sum::<usize>())
}

/// How long a computed MD5 is kept.
const MD5_LIFETIME: Duration = Duration::from_secs(24 * 3600);

/// The maximum number of concurrent MD5 computations. One account can use half of them.
const MAX_CONCURRENT_MD5S: u64 = 8;

/// The MD5 cache key: content ID, version, modification time and size. The last two are needed because an append
/// changes them.
pub type Md5Key = (ContentId, Version, u64, u64);

/// The MD5s that were computed.
pub struct Md5Cache {
    /// The running and the finished computations.
    pub values: Cache<(AccountTag, Md5Key), Arc<OnceCell<[u8; 16]>>>,
    /// One permit for each running computation.
    pub slots: Budget,
}

impl Default for Md5Cache {
    fn default() -> Self {
        let values =
            Cache::new("md5s", 16 * MIB, MD5_LIFETIME, |key: &(AccountTag, Md5Key), _| (key.0, 96));
        Self { values, slots: Budget::new(MAX_CONCURRENT_MD5S) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    fn cache() -> TtlCache<u8, &'static str> {
        TtlCache::new("test", MIB, |_, _| (AccountTag::default(), 0))
    }

    #[tokio::test(start_paused = true)]
    async fn the_age_of_an_entry_includes_its_look_up() {
        let cache = cache();
        let start = cache.begin();
        advance(CACHE_TTL / 2).await;
        cache.insert(start, 1, "slow");
        assert_eq!(cache.get(&1), Some("slow"));
        advance(CACHE_TTL / 2).await;
        assert_eq!(cache.get(&1), None);
    }

    #[tokio::test(start_paused = true)]
    async fn an_overtaken_look_up_is_not_cached() {
        let cache = cache();
        let start = cache.begin();
        cache.clear(None);
        cache.insert(start, 1, "old");
        assert_eq!(cache.get(&1), None);
        let start = cache.begin();
        advance(CACHE_TTL / 5).await;
        cache.insert(cache.begin(), 1, "new");
        cache.insert(start, 1, "old");
        assert_eq!(cache.get(&1), Some("new"));
    }
}
