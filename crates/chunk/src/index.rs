//! The index of a volume's chunk names.
//!
//! The index is never authoritative for whether a chunk exists. A lost index is rebuilt by a directory
//! walk.

mod clean_marker;
mod memory;
mod sled;

pub use self::sled::SledIndexes;
pub use memory::{MemoryIndex, MemoryIndexes};

use model::ChunkName;
use std::{path::Path, sync::Arc};

/// An index failure. The volume then replaces the index.
#[derive(Debug, Clone, thiserror::Error)]
#[error("is damaged ({0}); it will be rebuilt once its disk works and has free space")]
pub struct IndexError(pub String);

/// An index of chunks, in byte order of their names.
pub trait ChunkIndex: Send + Sync {
    /// Adds a name, unless it is present.
    fn insert(&self, name: &ChunkName) -> Result<(), IndexError>;

    /// Removes a name, if it is present.
    fn remove(&self, name: &ChunkName) -> Result<(), IndexError>;

    /// Whether a name is present.
    fn contains(&self, name: &ChunkName) -> Result<bool, IndexError>;

    /// Up to `limit` names after `after`.
    fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, IndexError>;
    /// Number of entries.
    fn count(&self) -> u64;
    /// Closes the index cleanly, which marks it as complete for the next start.
    fn close(&self) -> Result<(), IndexError>;
}

/// An index that has just been opened.
pub struct OpenedIndex {
    pub index: Arc<dyn ChunkIndex>,
    /// Whether the index was closed cleanly; otherwise it is empty and must be rebuilt.
    pub complete: bool,
}

/// Opens indexes.
pub trait IndexOpener: Send + Sync {
    /// Opens the index in its own directory. Creates a new one if it is missing, was not closed cleanly, or
    /// fails to open.
    fn open(&self, dir: &Path) -> Result<OpenedIndex, IndexError>;
}
