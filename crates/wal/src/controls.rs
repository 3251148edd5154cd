//! What the handles can change in a running log, and the writer reads before it acts.

use std::io;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

/// Frees emergency space on the log's disk, or waits for some. Gets the number of a write's failed attempts, and returns
/// whether to make another. It runs on the writer, and may block.
pub type SpaceRelease = Box<dyn Fn(u64) -> bool + Send + Sync>;

pub(crate) struct WriterControls {
    /// The size that the caller wants the files to stay below.
    pub budget_bytes: AtomicU64,
    /// The segments with lower ids are sealed and compacted, however many of their entries are live.
    pub rewrite_below: AtomicU64,
    pub release_space: OnceLock<SpaceRelease>,
    /// Set while a write is repeated that emergency space did not help.
    pub waits_for_space: AtomicBool,
}

impl Default for WriterControls {
    fn default() -> Self {
        Self {
            budget_bytes: AtomicU64::new(u64::MAX),
            rewrite_below: AtomicU64::new(0),
            release_space: OnceLock::new(),
            waits_for_space: AtomicBool::new(false),
        }
    }
}

impl WriterControls {
    /// Runs a change of a file, and repeats it on a full disk for as long as the [`SpaceRelease`] says. Never pass a
    /// sync: its second attempt can report success for pages that were dropped.
    pub(crate) fn retry_if_full<T>(&self, change: impl Fn() -> io::Result<T>) -> io::Result<T> {
        let mut failures = 0;
        loop {
            let result = change();
            failures += 1;
            let is_full = result.as_ref().is_err_and(disk::is_full);
            self.waits_for_space.store(is_full && failures > 1, Relaxed);
            if !is_full || !self.release_space.get().is_some_and(|release| release(failures)) {
                return result;
            }
        }
    }
}
