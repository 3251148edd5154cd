//! Caches that callers can fill: each has a limit in bytes, a lifetime for its entries, and a share for each account.
//!
//! A full cache evicts the oldest entry of the account that holds the most bytes. So one account can use a whole cache
//! while it is alone, and never displaces an account that holds less.

mod interner;
mod table;
#[cfg(test)]
mod tests;

pub use interner::{Interner, InternerMemory};

use crate::AccountTag;
use parking_lot::{Mutex, RwLock};
use std::{
    collections::BTreeMap,
    hash::Hash,
    sync::{Arc, Weak},
    time::Duration,
};
use table::CacheTable;
use tokio::time::Instant;

/// The memory of an entry's bookkeeping, and of the allocator's headers for a few short names.
const ENTRY_BYTES: usize = 256;

/// The caches of this process, with their names in the metrics.
static CACHES: Mutex<Vec<(&'static str, Weak<dyn Sweep>)>> = Mutex::new(Vec::new());

trait Sweep: Send + Sync {
    /// Drops the expired entries, and returns the bytes of the others.
    fn sweep(&self) -> usize;
}

fn register(name: &'static str, cache: Weak<dyn Sweep>) {
    let mut caches = CACHES.lock();
    caches.retain(|(_, cache)| cache.strong_count() > 0);
    caches.push((name, cache));
}

/// Drops the expired entries of all caches of this process, and exports their sizes. A daemon calls this regularly.
pub fn sweep_caches() {
    let caches = CACHES.lock().clone();
    let mut sizes = BTreeMap::<&str, usize>::new();
    for (name, cache) in caches {
        *sizes.entry(name).or_default() += cache.upgrade().map_or(0, |cache| cache.sweep());
    }
    for (name, bytes) in sizes {
        metrics::gauge!("cairn_cache_bytes", "cache" => name).set(bytes as f64);
    }
}

/// The account that an entry counts for, and the memory that its key and its value point to.
pub type CacheCharge = (AccountTag, usize);

/// A cache with a limit in bytes.
pub struct Cache<K, V> {
    table: Arc<RwLock<CacheTable<K, V>>>,
    max_bytes: usize,
    lifetime: Duration,
    charge: fn(&K, &V) -> CacheCharge,
}

impl<K, V> Cache<K, V>
where
    K: Eq + Hash + Send + Sync + 'static,
    V: Clone + Send + Sync + 'static,
{
    /// Creates an empty cache. `name` is its label in the metrics.
    pub fn new(
        name: &'static str,
        max_bytes: usize,
        lifetime: Duration,
        charge: fn(&K, &V) -> CacheCharge,
    ) -> Self {
        let table = Arc::new(RwLock::new(CacheTable::<K, V>::default()));
        let swept: Arc<dyn Sweep> = table.clone();
        register(name, Arc::downgrade(&swept));
        Self { table, max_bytes, lifetime, charge }
    }

    /// The value of a key, unless it has expired.
    pub fn get(&self, key: &K) -> Option<V> {
        self.table.read().get(key, Instant::now()).cloned()
    }

    /// Sets the value of a key. A value that exceeds the whole cache only removes the old one.
    pub fn insert(&self, key: K, value: V) {
        self.store(&mut self.table.write(), key, value);
    }

    /// The value of a key, which `create` supplies if there is none. The entry's lifetime begins again.
    pub fn get_or_insert_with(&self, key: K, create: impl FnOnce() -> V) -> V {
        let mut table = self.table.write();
        let value = table.get(&key, Instant::now()).cloned().unwrap_or_else(create);
        self.store(&mut table, key, value.clone());
        value
    }

    /// Removes the value of a key.
    pub fn remove(&self, key: &K) {
        self.table.write().remove(key);
    }

    /// Removes the entries of an account.
    pub fn remove_account(&self, account: AccountTag) {
        self.table.write().remove_account(account);
    }

    /// Removes all entries.
    pub fn clear(&self) {
        *self.table.write() = CacheTable::default();
    }

    fn store(&self, table: &mut CacheTable<K, V>, key: K, value: V) {
        let (account, heap_bytes) = (self.charge)(&key, &value);
        let bytes = ENTRY_BYTES + size_of::<K>() + 2 * size_of::<V>() + heap_bytes;
        let now = Instant::now();
        table.remove(&key);
        table.remove_expired(now);
        if bytes <= self.max_bytes {
            table.insert(key, value, (account, bytes), now + self.lifetime);
            table.evict_down_to(self.max_bytes);
        }
    }
}

impl<K: Eq + Hash + Send + Sync, V: Send + Sync> Sweep for RwLock<CacheTable<K, V>> {
    fn sweep(&self) -> usize {
        let mut table = self.write();
        table.remove_expired(Instant::now());
        table.shrink();
        table.bytes()
    }
}
