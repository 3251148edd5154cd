//! Look-ups and MD5s that later requests use again.

use crate::objects::known_key::KnownKey;
use client::{
    AccessKeyId, Account, AccountName, ClusterMap, Container, ContainerId, ContainerName,
    ContentId, Documents, User, UserName, Version,
};
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use s3::settings::Settings;
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::{OnceCell, Semaphore},
    time::Instant,
};
use transport::SealingKey;

/// How long what was looked up is taken for what is.
pub const FRESH: Duration = Duration::from_secs(5);

/// Things of each kind that are remembered.
const MOST: usize = 4096;

/// Something with when it was looked up.
pub struct Seen<T>(pub Instant, pub Option<Arc<T>>);

impl<T> Clone for Seen<T> {
    fn clone(&self) -> Self {
        Self(self.0, self.1.clone())
    }
}

impl<T> Seen<T> {
    /// The thing, unless it was looked up too long ago.
    pub fn fresh(self) -> Option<Option<Arc<T>>> {
        (self.0.elapsed() < FRESH).then_some(self.1)
    }
}

/// The documents of a container.
#[derive(Default)]
pub struct Parsed {
    /// The revision of each.
    pub revisions: Documents,
    /// Their values.
    pub settings: Arc<Settings>,
}

/// Things that were looked up.
pub struct Memory {
    /// Accounts.
    pub accounts: Cache<AccountName, Seen<Account>>,
    /// Containers that there are.
    pub containers: Cache<(AccountName, ContainerName), Seen<Container>>,
    /// Their documents, by id and incarnation.
    pub documents: Cache<(ContainerId, u64), Arc<Parsed>>,
    /// The accounts that have claimed names of buckets.
    pub claims: Cache<ContainerName, Seen<AccountName>>,
    /// Users.
    pub users: Cache<UserName, Seen<User>>,
    /// Counts changes of containers. A look-up that a change overtook is not remembered.
    pub changes: Mutex<u64>,
    /// Access keys that there are.
    pub access_keys: Cache<AccessKeyId, Seen<KnownKey>>,
    /// The master key, which never changes.
    pub master_key: OnceCell<SealingKey>,
    /// The cluster's map.
    pub map: Mutex<Option<(Instant, Arc<ClusterMap>)>>,
}

impl Default for Memory {
    fn default() -> Self {
        Self {
            accounts: Cache::new(MOST),
            containers: Cache::new(MOST),
            documents: Cache::new(MOST),
            claims: Cache::new(MOST),
            users: Cache::new(MOST),
            changes: Mutex::default(),
            access_keys: Cache::new(MOST),
            master_key: OnceCell::new(),
            map: Mutex::default(),
        }
    }
}

/// MD5s that are remembered.
const MOST_MD5S: usize = 65_536;

/// Contents that are read at a time to be hashed.
const AT_A_TIME: usize = 4;

/// A content of a version: an append changes its size and its time.
pub type Key = (ContentId, Version, u64, u64);

/// The MD5s that were computed.
pub struct Md5s {
    /// Those that are done.
    pub known: Cache<Key, [u8; 16]>,
    /// A turn for each MD5 that is being computed.
    pub turns: Semaphore,
}

impl Default for Md5s {
    fn default() -> Self {
        Self { known: Cache::new(MOST_MD5S), turns: Semaphore::new(AT_A_TIME) }
    }
}
