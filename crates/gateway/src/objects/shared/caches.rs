//! The gateway's caches of look-ups and MD5s.

use crate::objects::shared::access_key::CachedAccessKey;
use client::{
    AccessKeyId, Account, AccountName, ClusterMap, Container, ContainerId, ContainerName,
    ContentId, Documents, User, UserName, Version,
};
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use s3::{settings::BucketSettings, storage_class::StorageClasses};
use std::{sync::Arc, time::Duration};
use tokio::{sync::OnceCell, time::Instant};
use transport::{Budget, SealingKey};

/// The time to live of a cached look-up.
pub const CACHE_TTL: Duration = Duration::from_secs(5);

/// The capacity of each cache.
const CACHE_CAPACITY: usize = 4096;

/// A cached look-up with its timestamp.
pub struct CachedLookup<T>(pub Instant, pub Option<Arc<T>>);

impl<T> Clone for CachedLookup<T> {
    fn clone(&self) -> Self {
        Self(self.0, self.1.clone())
    }
}

impl<T> CachedLookup<T> {
    /// The cached value, unless it has expired.
    pub fn fresh(self) -> Option<Option<Arc<T>>> {
        (self.0.elapsed() < CACHE_TTL).then_some(self.1)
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
    /// Accounts.
    pub accounts: Cache<AccountName, CachedLookup<Account>>,
    /// Existing containers.
    pub containers: Cache<(AccountName, ContainerName), CachedLookup<Container>>,
    /// Bucket configurations, by container ID and incarnation.
    pub bucket_configs: Cache<(ContainerId, u64), Arc<ParsedConfigs>>,
    /// The account that has reserved each bucket name.
    pub bucket_owners: Cache<ContainerName, CachedLookup<AccountName>>,
    /// Users.
    pub users: Cache<UserName, CachedLookup<User>>,
    /// Counts container changes, so that a look-up that raced with a change is not cached.
    pub container_changes: Mutex<u64>,
    /// Existing access keys.
    pub access_keys: Cache<AccessKeyId, CachedLookup<CachedAccessKey>>,
    /// The master key, which never changes.
    pub master_key: OnceCell<SealingKey>,
    /// The cluster's map and goals.
    pub map: Mutex<Option<(Instant, Arc<StorageClasses>)>>,
    /// The map from the last health check, if it succeeded. The lock is held during the query.
    pub probe: tokio::sync::Mutex<Option<CachedLookup<ClusterMap>>>,
}

impl Default for LookupCaches {
    fn default() -> Self {
        Self {
            accounts: Cache::new(CACHE_CAPACITY),
            containers: Cache::new(CACHE_CAPACITY),
            bucket_configs: Cache::new(CACHE_CAPACITY),
            bucket_owners: Cache::new(CACHE_CAPACITY),
            users: Cache::new(CACHE_CAPACITY),
            container_changes: Mutex::default(),
            access_keys: Cache::new(CACHE_CAPACITY),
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
