//! An index in memory, for simulations and tests.

use super::{ChunkIndex, IndexError, IndexOpener, OpenedIndex};
use model::ChunkName;
use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::Bound, path::Path, sync::Arc};

/// An index that is never persisted.
#[derive(Debug, Default)]
pub struct MemoryIndex(Mutex<BTreeMap<String, ChunkName>>);

impl ChunkIndex for MemoryIndex {
    fn insert(&self, name: &ChunkName) -> Result<(), IndexError> {
        self.0.lock().insert(name.to_string(), *name);
        Ok(())
    }

    fn remove(&self, name: &ChunkName) -> Result<(), IndexError> {
        self.0.lock().remove(&name.to_string());
        Ok(())
    }

    fn contains(&self, name: &ChunkName) -> Result<bool, IndexError> {
        Ok(self.0.lock().contains_key(&name.to_string()))
    }

    fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, IndexError> {
        let entries = self.0.lock();
        let range = (Bound::Excluded(after), Bound::Unbounded);
        Ok(entries.range::<str, _>(range).take(limit).map(|(_, name)| *name).collect())
    }

    fn count(&self) -> u64 {
        self.0.lock().len() as u64
    }

    fn close(&self) -> Result<(), IndexError> {
        Ok(())
    }
}

/// Opens a new [`MemoryIndex`] each time.
#[derive(Debug, Clone, Copy, Default)]
pub struct MemoryIndexes;

impl IndexOpener for MemoryIndexes {
    fn open(&self, _: &Path) -> Result<OpenedIndex, IndexError> {
        Ok(OpenedIndex { index: Arc::new(MemoryIndex::default()), complete: false })
    }
}
