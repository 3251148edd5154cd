//! A store in memory, for simulation and tests.

mod versions;

use crate::{Change, Error, Pairs, Read, Store, bounds, check};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use versions::{MapSnapshot, SharedValue, VersionedMap};

/// An in-memory [`Store`] that can simulate a crash.
///
/// It keeps the state as of the last sync separate from the batches written since, so that [`MemoryStore::crash`] can
/// lose any suffix of them, as a disk would. Without syncs, every batch stays in memory.
#[derive(Default)]
pub struct MemoryStore {
    state: Mutex<MemoryState>,
}

#[derive(Default)]
struct MemoryState {
    /// The state that reads see. `clear` replaces it as a whole, so older snapshots keep the old one.
    live: Arc<Mutex<VersionedMap>>,
    /// The state that survives a crash.
    durable: BTreeMap<Vec<u8>, SharedValue>,
    /// Batches since the last sync, oldest first.
    unsynced: Vec<Vec<(Vec<u8>, Option<SharedValue>)>>,
}

impl MemoryStore {
    /// An empty store.
    pub fn new() -> Self {
        Self::default()
    }

    /// How many batches a crash could lose now.
    pub fn unsynced(&self) -> usize {
        self.state.lock().unsynced.len()
    }

    /// Returns the store as a crash would leave it: everything that was synced, and up to `keep` later batches. The
    /// result is a copy, so holders of the old store cannot affect it.
    pub fn crash(&self, keep: usize) -> MemoryStore {
        let state = self.state.lock();
        let mut durable = state.durable.clone();
        for batch in state.unsynced.iter().take(keep) {
            apply(&mut durable, batch.clone());
        }
        let live = VersionedMap::from_map(&durable);
        MemoryStore {
            state: Mutex::new(MemoryState {
                live: Arc::new(Mutex::new(live)),
                durable,
                unsynced: Vec::new(),
            }),
        }
    }
}

fn apply(map: &mut BTreeMap<Vec<u8>, SharedValue>, batch: Vec<(Vec<u8>, Option<SharedValue>)>) {
    for (key, value) in batch {
        match value {
            Some(value) => map.insert(key, value),
            None => map.remove(&key),
        };
    }
}

impl Store for MemoryStore {
    fn snapshot(&self) -> Box<dyn Read> {
        Box::new(VersionedMap::snapshot(&self.state.lock().live))
    }

    fn write(&self, batch: Vec<Change>) -> Result<(), Error> {
        check(&batch)?;
        let batch: Vec<_> =
            batch.into_iter().map(|(key, value)| (key, value.map(SharedValue::from))).collect();
        let mut state = self.state.lock();
        state.live.lock().write(&batch);
        state.unsynced.push(batch);
        Ok(())
    }

    fn sync(&self) -> Result<(), Error> {
        let state = &mut *self.state.lock();
        for batch in state.unsynced.drain(..) {
            apply(&mut state.durable, batch);
        }
        Ok(())
    }

    fn clear(&self) -> Result<(), Error> {
        *self.state.lock() = MemoryState::default();
        Ok(())
    }

    fn size(&self) -> u64 {
        let state = self.state.lock();
        let bytes = |(key, value): (&Vec<u8>, &SharedValue)| key.len() + value.len();
        state.durable.iter().map(bytes).sum::<usize>() as u64
    }
}

impl Read for MapSnapshot {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        Ok(MapSnapshot::get(self, key).map(|value| value.to_vec()))
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        let mut rest = bounds::normalise(from, to);
        Box::new(std::iter::from_fn(move || {
            // The lock is acquired for each pair, so that an open iterator does not block writers.
            let (key, value) = self.first(rest.as_ref()?, descending)?;
            if let Some((from, to)) = &mut rest {
                let passed = if descending { to } else { from };
                *passed = Bound::Excluded(key.clone());
            }
            Some(Ok((key, value.to_vec())))
        }))
    }
}
