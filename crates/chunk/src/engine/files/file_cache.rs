//! Files that stay open between short reads, so that these need no thread that may block.
//!
//! No other read uses them, so verifications and rebuilds see the disk as it is. A file is forgotten
//! when its chunk is deleted or opened for another purpose, and after [`KEPT_FOR`] in any case.

use disk::File;
use model::ChunkName;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// For this long short reads can miss that another program has removed or replaced a file.
const KEPT_FOR: Duration = Duration::from_secs(5);

/// A server keeps one file for this many descriptors of its process.
const DESCRIPTORS_PER_FILE: u64 = 8;

/// The most files that a server keeps, whatever its limit of descriptors.
const MOST_FILES: u64 = 4096;

/// Counts the kept files of all volumes of a server.
#[derive(Clone, Default)]
pub struct KeptCount(Arc<Mutex<u64>>);

/// An open chunk. Dropping it can block, because the last close of a removed file frees its space.
pub(super) struct KeptFile {
    file: Arc<dyn File>,
    bytes: u64,
    since: Instant,
    count: KeptCount,
}

impl KeptFile {
    fn is_fresh(&self) -> bool {
        self.since.elapsed() < KEPT_FOR
    }
}

impl Drop for KeptFile {
    fn drop(&mut self) {
        *self.count.0.lock() -= 1;
    }
}

/// The kept files of a volume. None is closed under the lock.
pub(super) struct Kept {
    state: Mutex<State>,
    count: KeptCount,
}

#[derive(Default)]
struct State {
    files: BTreeMap<ChunkName, KeptFile>,
    /// Rises with each deletion. A file that was opened meanwhile may be the deleted one.
    epoch: u64,
}

impl Kept {
    pub(super) fn new(count: KeptCount) -> Self {
        Self { state: Mutex::default(), count }
    }

    /// The file of a chunk and its length, if it was opened lately.
    pub(super) fn get(&self, name: &ChunkName) -> Option<(Arc<dyn File>, u64)> {
        let state = self.state.lock();
        let kept = state.files.get(name).filter(|kept| kept.is_fresh())?;
        Some((kept.file.clone(), kept.bytes))
    }

    /// The value for [`Kept::keep`], to be read before the file is opened.
    pub(super) fn epoch(&self) -> u64 {
        self.state.lock().epoch
    }

    /// Keeps a file with its length, if a process with so many `descriptors` can afford it; blocking.
    pub(super) fn keep(
        &self,
        name: ChunkName,
        (file, bytes): (Arc<dyn File>, u64),
        epoch: u64,
        descriptors: u64,
    ) {
        let mut count = self.count.0.lock();
        if *count >= (descriptors / DESCRIPTORS_PER_FILE).min(MOST_FILES) {
            return;
        }
        *count += 1;
        drop(count);
        let kept = KeptFile { file, bytes, since: Instant::now(), count: self.count.clone() };
        let mut state = self.state.lock();
        let _closed =
            if state.epoch == epoch { state.files.insert(name, kept) } else { Some(kept) };
        drop(state);
    }

    /// Closes the file of a chunk; blocking.
    pub(super) fn forget(&self, name: &ChunkName) {
        let _closed = self.state.lock().files.remove(name);
    }

    /// Closes the file of a chunk whose name was just removed; blocking.
    pub(super) fn deleted(&self, name: &ChunkName) {
        self.state.lock().epoch += 1;
        self.forget(name);
    }

    /// Takes out the files that no read may use any more.
    pub(super) fn take_expired(&self) -> Vec<KeptFile> {
        let mut state = self.state.lock();
        state.files.extract_if(.., |_, kept| !kept.is_fresh()).map(|(_, kept)| kept).collect()
    }

    /// Closes all files; blocking.
    pub(super) fn clear(&self) {
        let _closed = std::mem::take(&mut self.state.lock().files);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use disk::{Disk, Mode, OsDisk};
    use model::{BlobId, WriteId};

    fn name(position: u8) -> ChunkName {
        ChunkName { blob: BlobId([1; 16]), metachunk: 0, position, write: WriteId(1) }
    }

    /// Whether a file is kept by a process that can afford two.
    fn keeps(kept: &Kept, position: u8, epoch: u64) -> bool {
        let file = OsDisk.open(tempfile::NamedTempFile::new().unwrap().path(), Mode::Read).unwrap();
        kept.keep(name(position), (file, 0), epoch, 2 * DESCRIPTORS_PER_FILE);
        kept.get(&name(position)).is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn volumes_share_the_bound_and_expiry_makes_room() {
        let count = KeptCount::default();
        let (one, other) = (Kept::new(count.clone()), Kept::new(count));
        assert!(keeps(&one, 0, 0) && keeps(&other, 1, 0) && !keeps(&other, 2, 0));
        assert!(one.take_expired().is_empty());
        tokio::time::advance(KEPT_FOR).await;
        assert!(one.get(&name(0)).is_none());
        assert_eq!(one.take_expired().len(), 1);
        assert!(keeps(&other, 2, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_that_was_opened_before_its_deletion_is_not_kept() {
        let kept = Kept::new(KeptCount::default());
        let epoch = kept.epoch();
        kept.deleted(&name(0));
        assert!(!keeps(&kept, 0, epoch));
        assert_eq!(*kept.count.0.lock(), 0);
    }
}
