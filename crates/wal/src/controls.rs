//! What the handles can change in a running log, and the writer reads before it acts.

use std::io;
use std::sync::{OnceLock, atomic::AtomicU64};

/// Frees emergency space on the log's disk. It runs on the writer, and may block.
pub type SpaceRelease = Box<dyn Fn() + Send + Sync>;

pub(crate) struct WriterControls {
    /// The size that the caller wants the files to stay below.
    pub budget_bytes: AtomicU64,
    /// The segments with lower ids are sealed and compacted, however many of their entries are live.
    pub rewrite_below: AtomicU64,
    pub release_space: OnceLock<SpaceRelease>,
}

impl Default for WriterControls {
    fn default() -> Self {
        Self {
            budget_bytes: AtomicU64::new(u64::MAX),
            rewrite_below: AtomicU64::new(0),
            release_space: OnceLock::new(),
        }
    }
}

impl WriterControls {
    /// Runs a change of a file. If the disk is full, frees the emergency space and runs the change once more. Never pass
    /// a sync: its second attempt can report success for pages that were dropped.
    pub(crate) fn retry_if_full<T>(&self, change: impl Fn() -> io::Result<T>) -> io::Result<T> {
        match (change(), self.release_space.get()) {
            (Err(error), Some(release_space)) if disk::is_full(&error) => {
                release_space();
                change()
            }
            (result, _) => result,
        }
    }
}
