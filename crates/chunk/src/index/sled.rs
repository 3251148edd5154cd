//! An index in a sled database.
//!
//! After a power loss sled may lose records or fail to open, so an index that was not closed cleanly is
//! discarded and rebuilt. sled may also panic on damaged files and failing disks, even in `drop`, so panics
//! are caught.

use super::{ChunkIndex, IndexError, IndexOpener, OpenedIndex, clean_marker};
use disk::{Disk, OsDisk};
use model::ChunkName;
use std::{
    fs,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

/// Opens sled indexes in the local file system.
#[derive(Debug, Clone, Copy, Default)]
pub struct SledIndexes;

/// Bytes sled may cache per volume. A machine has many volumes and the index is rarely read.
const CACHE_BYTES: u64 = 2 << 20;

/// The value of every key. Release 0.1 decodes three numbers from it, and uses none of them.
const PLACEHOLDER_VALUE: &[u8] = &[0; 3];

struct SledIndex {
    /// `None` only during `drop`.
    db: Option<sled::Db>,
    count: AtomicU64,
    marker_path: PathBuf,
}

impl SledIndex {
    fn new(db: sled::Db, count: u64, marker_path: PathBuf) -> Arc<Self> {
        Arc::new(Self { db: Some(db), count: AtomicU64::new(count), marker_path })
    }

    fn with_db<T>(&self, work: impl FnOnce(&sled::Db) -> sled::Result<T>) -> Result<T, IndexError> {
        let db = self.db.as_ref().ok_or_else(|| index_error("the database is closed"))?;
        catch_panic(|| work(db))
    }
}

impl Drop for SledIndex {
    fn drop(&mut self) {
        // sled syncs its file when it is dropped, and unwraps the result.
        let db = self.db.take();
        if catch_unwind(AssertUnwindSafe(|| drop(db))).is_err() {
            let index = self.marker_path.with_file_name("db");
            tracing::warn!(index = %index.display(), "the index was closed without a sync");
        }
    }
}

impl IndexOpener for SledIndexes {
    fn open(&self, dir: &Path) -> Result<OpenedIndex, IndexError> {
        let (database, marker_path) = (dir.join("db"), dir.join("clean"));
        let count = clean_marker::take(&OsDisk, &marker_path).map_err(index_error)?;
        if let Some(count) = count
            && database.is_dir()
        {
            match open(&database) {
                Ok(db) => {
                    return Ok(OpenedIndex {
                        index: SledIndex::new(db, count, marker_path),
                        complete: true,
                    });
                }
                Err(error) => {
                    tracing::warn!(path = %database.display(), %error, "cannot open the chunk index; rebuilding it")
                }
            }
        }
        disk::remove_own(&database).map_err(index_error)?;
        Ok(OpenedIndex { index: SledIndex::new(open(&database)?, 0, marker_path), complete: false })
    }
}

/// How often to try sled's file lock, which a background thread releases shortly after the last handle is dropped.
const LOCK_ATTEMPTS: u32 = 40;
const LOCK_PAUSE: Duration = Duration::from_millis(50);

fn open(path: &Path) -> Result<sled::Db, IndexError> {
    // The index is rebuilt after a crash, so it needs no periodic flush, which would keep an idle disk awake.
    let config = sled::Config::new().path(path).cache_capacity(CACHE_BYTES).flush_every_ms(None);
    for _ in 1..LOCK_ATTEMPTS {
        match catch_panic(|| config.open()) {
            Err(error) if error.0.contains("lock") => std::thread::sleep(LOCK_PAUSE),
            result => return result,
        }
    }
    catch_panic(|| config.open())
}

fn index_error(error: impl std::fmt::Display) -> IndexError {
    IndexError(error.to_string())
}

/// Runs a sled operation, and turns a panic into an error.
fn catch_panic<T>(work: impl FnOnce() -> sled::Result<T>) -> Result<T, IndexError> {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(Err(sled::Error::Corruption { .. })) => Err(index_error("its file is damaged")),
        Ok(result) => result.map_err(index_error),
        Err(_) => Err(index_error("the database panicked")),
    }
}

impl ChunkIndex for SledIndex {
    fn insert(&self, name: &ChunkName) -> Result<(), IndexError> {
        let before = self.with_db(|db| db.insert(name.to_string(), PLACEHOLDER_VALUE))?;
        if before.is_none() {
            self.count.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn remove(&self, name: &ChunkName) -> Result<(), IndexError> {
        if self.with_db(|db| db.remove(name.to_string()))?.is_some() {
            self.count.fetch_sub(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn contains(&self, name: &ChunkName) -> Result<bool, IndexError> {
        self.with_db(|db| db.contains_key(name.to_string()))
    }

    fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, IndexError> {
        use std::ops::Bound;
        let keys = self.with_db(|db| {
            let range = (Bound::Excluded(after.as_bytes()), Bound::Unbounded);
            let keys = db.range::<&[u8], _>(range).keys();
            keys.take(limit).collect::<sled::Result<Vec<_>>>()
        })?;
        let name = |key: sled::IVec| std::str::from_utf8(&key).ok()?.parse().ok();
        keys.into_iter()
            .map(|key| name(key).ok_or_else(|| index_error("a key is not a chunk name")))
            .collect()
    }

    fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    fn close(&self) -> Result<(), IndexError> {
        self.with_db(|db| db.flush())?;
        // The database must be durable before the marker is written; sled's flush does not ensure that.
        let database = self.marker_path.with_file_name("db");
        let files = fs::read_dir(&database).map_err(index_error)?;
        let own = files.flatten().filter(|f| !disk::is_foreign(&f.file_name().to_string_lossy()));
        for file in own.map(|f| f.path()).filter(|p| p.is_file()) {
            fs::File::open(file).and_then(|f| f.sync_all()).map_err(index_error)?;
        }
        OsDisk.sync_dir(&database).map_err(index_error)?;
        clean_marker::write(&OsDisk, &self.marker_path, self.count()).map_err(index_error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{BlobId, WriteId};

    fn name(n: u8) -> ChunkName {
        ChunkName { blob: BlobId([n; 16]), metachunk: 0, position: 1, write: WriteId(5) }
    }

    #[test]
    fn only_a_cleanly_closed_index_is_trusted() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("index");
        let opened = SledIndexes.open(&path).unwrap();
        assert!(!opened.complete);
        for n in [3, 1, 2, 2] {
            opened.index.insert(&name(n)).unwrap();
        }
        opened.index.remove(&name(3)).unwrap();
        opened.index.close().unwrap();
        drop(opened);

        let opened = SledIndexes.open(&path).unwrap();
        assert!(opened.complete);
        assert_eq!(opened.index.count(), 2);
        assert!(opened.index.contains(&name(1)).unwrap());
        assert_eq!(opened.index.list("", 10).unwrap(), [name(1), name(2)]);
        assert_eq!(opened.index.list(&name(1).to_string(), 10).unwrap(), [name(2)]);
        drop(opened);

        let opened = SledIndexes.open(&path).unwrap();
        assert!(!opened.complete, "the index was not closed cleanly");
        assert_eq!(opened.index.count(), 0);
    }

    #[test]
    fn a_damaged_database_is_recreated() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("index");
        let opened = SledIndexes.open(&path).unwrap();
        for n in 0..200 {
            opened.index.insert(&name(n)).unwrap();
        }
        opened.index.close().unwrap();
        drop(opened);
        for file in ["db", "conf"] {
            fs::write(path.join("db").join(file), vec![0xa5; 100_000]).unwrap();
        }
        let opened = SledIndexes.open(&path).unwrap();
        assert!(!opened.complete);
        opened.index.insert(&name(1)).unwrap();
    }
}
