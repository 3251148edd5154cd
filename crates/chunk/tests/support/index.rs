//! Indexes that panic, as a library may over a failing disk.

use chunk::index::{ChunkIndex, IndexError, IndexOpener, MemoryIndex, MemoryIndexes, OpenedIndex};
use model::ChunkName;
use std::{path::Path, sync::Arc};

/// The index of the volume `v1` panics at this step: `open`, `insert`, `list`, `close` or `drop`.
pub struct PanickingIndexes(pub &'static str);

struct PanickingIndex(&'static str, MemoryIndex);

impl PanickingIndex {
    fn enter(&self, step: &str) -> &MemoryIndex {
        assert_ne!(self.0, step, "on purpose");
        &self.1
    }
}

impl IndexOpener for PanickingIndexes {
    fn open(&self, dir: &Path) -> Result<OpenedIndex, IndexError> {
        if !dir.ends_with("v1/index") {
            return MemoryIndexes.open(dir);
        }
        let index = PanickingIndex(self.0, MemoryIndex::default());
        index.enter("open");
        Ok(OpenedIndex { index: Arc::new(index), complete: true })
    }
}

impl ChunkIndex for PanickingIndex {
    fn insert(&self, name: &ChunkName) -> Result<(), IndexError> {
        self.enter("insert").insert(name)
    }
    fn remove(&self, name: &ChunkName) -> Result<(), IndexError> {
        self.1.remove(name)
    }
    fn contains(&self, name: &ChunkName) -> Result<bool, IndexError> {
        self.1.contains(name)
    }
    fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, IndexError> {
        self.enter("list").list(after, limit)
    }
    fn count(&self) -> u64 {
        self.1.count()
    }
    fn close(&self) -> Result<(), IndexError> {
        self.enter("close").close()
    }
}

impl Drop for PanickingIndex {
    fn drop(&mut self) {
        self.enter("drop");
    }
}
