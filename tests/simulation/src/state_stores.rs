//! In-memory state stores that lose unsynced batches in a crash.

use crate::{observer::Observer, raft_group::APPLIED_KEY, random::Rng};
use kvstore::{Change, Error, MemoryStore, Read, Store};
use meta::{OpenStores, PartitionStores, TestHooks};
use parking_lot::Mutex;
use std::{collections::BTreeMap, path::Path, sync::Arc};

/// The key prefixes of containers, version records, chunk map pages, the expiry index, parts and events; then of inline
/// data, packs, pack usage, pack member lists and packs to compact.
const WATCHED: [u8; 11] = [0x20, 0x22, 0x24, 0x28, 0x2E, 0x71, 0x29, 0x32, 0x33, 0x34, 0x47];

/// Deliberately corrupts a replica's batches before they reach its store.
pub type Tamper = Arc<dyn Fn(&str, &mut Vec<Change>) + Send + Sync>;

/// A copy of a node's state stores.
#[derive(Default)]
pub struct StoresCopy(BTreeMap<String, Arc<MemoryStore>>);

/// The state stores of a metadata node. They outlive its processes. Cheap to clone.
#[derive(Clone)]
pub struct SimStores(Arc<Inner>);

struct Inner {
    node: String,
    stores: Mutex<BTreeMap<String, Arc<MemoryStore>>>,
    observer: Observer,
    tamper: Mutex<Option<Tamper>>,
}

impl SimStores {
    /// Creates empty stores for a node.
    pub fn new(node: &str, observer: Observer) -> Self {
        Self(Arc::new(Inner {
            node: node.to_owned(),
            stores: Mutex::default(),
            observer,
            tamper: Mutex::default(),
        }))
    }

    /// Simulates a crash, which loses a random suffix of the unsynced batches.
    pub fn crash(&self, rng: &mut Rng) {
        for store in self.0.stores.lock().values_mut() {
            let keep = rng.below(store.unsynced() as u64 + 1) as usize;
            *store = Arc::new(store.crash(keep));
        }
    }

    /// The stores, by partition.
    pub fn all(&self) -> Vec<(String, Arc<MemoryStore>)> {
        self.0.stores.lock().iter().map(|(name, store)| (name.clone(), store.clone())).collect()
    }

    /// Copies all stores.
    pub fn copy(&self) -> StoresCopy {
        let copy = |(name, store): (&String, &Arc<MemoryStore>)| {
            (name.clone(), Arc::new(store.crash(usize::MAX)))
        };
        StoresCopy(self.0.stores.lock().iter().map(copy).collect())
    }

    /// Rolls the stores back to a copy. An empty copy removes them. No process may be running.
    pub fn restore(&self, copy: &StoresCopy) {
        *self.0.stores.lock() =
            copy.0.iter().map(|(name, store)| (name.clone(), Arc::new(store.crash(0)))).collect();
    }

    /// Passes all future batches through `tamper`.
    pub fn tamper(&self, tamper: Tamper) {
        TestHooks::expect_underflows();
        *self.0.tamper.lock() = Some(tamper);
    }
}

impl OpenStores for SimStores {
    fn open(&self, _: &Path) -> Result<Arc<dyn PartitionStores>, Error> {
        Ok(Arc::new(self.clone()))
    }
}

impl PartitionStores for SimStores {
    fn partition(&self, name: &str) -> Result<Arc<dyn Store>, Error> {
        let store = self.0.stores.lock().entry(name.to_owned()).or_default().clone();
        Ok(Arc::new(SimStore { stores: self.clone(), partition: name.to_owned(), store }))
    }
}

/// One process's handle to a partition's store.
struct SimStore {
    stores: SimStores,
    partition: String,
    store: Arc<MemoryStore>,
}

impl Store for SimStore {
    fn snapshot(&self) -> Box<dyn Read> {
        self.store.snapshot()
    }

    fn write(&self, mut batch: Vec<Change>) -> Result<(), Error> {
        if let Some(tamper) = &*self.stores.0.tamper.lock() {
            tamper(&self.partition, &mut batch);
        }
        let applied = batch.iter().find(|(key, _)| key == APPLIED_KEY);
        let applied = applied.and_then(|(_, value)| value.clone());
        let is_watched = |key: &&Vec<u8>| key.first().is_some_and(|kind| WATCHED.contains(kind));
        let keys: Vec<_> = batch.iter().map(|(key, _)| key).filter(is_watched).cloned().collect();
        self.store.write(batch)?;
        if let Some(applied) = applied {
            let view = self.store.snapshot();
            let Inner { node, observer, .. } = &*self.stores.0;
            observer.on_applied(node, &self.partition, &applied, &keys, &*view);
        }
        Ok(())
    }

    fn sync(&self) -> Result<(), Error> {
        self.store.sync()
    }

    fn clear(&self) -> Result<(), Error> {
        self.store.clear()
    }

    fn size(&self) -> u64 {
        self.store.size()
    }
}
