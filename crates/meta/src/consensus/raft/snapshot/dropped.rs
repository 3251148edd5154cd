//! Snapshots that found the disk full. They leave no file, and the workers take another one later.

use super::{SnapshotDir, SnapshotFile};
use disk::File;
use std::{
    io::{self, ErrorKind::NotFound, IoSlice},
    sync::Arc,
};
use tokio::sync::watch;

impl SnapshotDir {
    /// A watch that changes when a snapshot is dropped.
    pub fn watch_dropped(&self) -> watch::Receiver<()> {
        self.dropped.subscribe()
    }

    /// Reports a dropped snapshot. Returns a placeholder, because openraft requires a file that it never reads.
    pub fn note_dropped(&self, error: &io::Error) -> SnapshotFile {
        tracing::warn!(
            dir = %self.dir.display(), %error,
            "a snapshot did not fit and is tried again later: free some space on the metadata disk"
        );
        self.dropped.send_replace(());
        SnapshotFile {
            disk: self.disk.clone(),
            path: self.dir.clone(),
            file: Arc::new(MissingFile),
            base: None,
            verified: self.verified.clone(),
            _temporary: None,
        }
    }
}

struct MissingFile;

impl File for MissingFile {
    fn read_at(&self, _: &mut [u8], _: u64) -> io::Result<usize> {
        Err(NotFound.into())
    }

    fn write_all_at(&self, _: &[IoSlice<'_>], _: u64) -> io::Result<()> {
        Err(NotFound.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Err(NotFound.into())
    }

    fn start_writeback(&self, _: u64, _: u64) -> io::Result<()> {
        Err(NotFound.into())
    }

    fn allocate(&self, _: u64) -> io::Result<()> {
        Err(NotFound.into())
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        Err(NotFound.into())
    }

    fn len(&self) -> io::Result<u64> {
        Err(NotFound.into())
    }
}
