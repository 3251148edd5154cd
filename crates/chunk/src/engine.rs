//! The storage backends of a volume, and their interface [`StorageEngine`].
//!
//! - [`files`]: one file per chunk on a local disk.
//! - `remote`: one object per chunk in a provider's bucket.
//! - [`health`]: a volume's failures, load and free space; `watchdog`: detects a hung disk.

pub mod files;
pub mod health;
pub(crate) mod remote;
pub(crate) mod temporaries;
pub(crate) mod watchdog;

use crate::VolumeError;
use async_trait::async_trait;
use bytes::Bytes;
use disk::{DiskSpace, FileSize};
use model::ChunkName;
use std::{
    ops::{Bound, Range},
    sync::Arc,
};

/// Stores the chunks of one volume. Callers must not assume files, inodes or mtimes.
///
/// Every change that returns `Ok` survives a power loss. Dropping a future leaves a chunk complete or
/// absent.
#[async_trait]
pub trait StorageEngine: Send + Sync + 'static {
    /// Starts writing a chunk, whose length is `bytes` if known. The name must be new.
    async fn put(
        &self,
        name: &ChunkName,
        bytes: Option<u64>,
    ) -> Result<Box<dyn ChunkWriter>, VolumeError>;

    /// Like [`Self::put`], but leaves its checks to the first write, so that a small chunk is one job for the disk.
    /// `None` unless the volume has just accepted another chunk: a late rejection cannot be made up by a spare.
    fn put_unchecked(&self, _name: &ChunkName) -> Option<Box<dyn ChunkWriter>> {
        None
    }

    /// Says that the cluster has the feature level at which a volume may have a journal.
    fn allow_journal(&self) {}

    /// Opens a chunk. The handle stays readable if the chunk is deleted meanwhile.
    async fn get(&self, name: &ChunkName) -> Result<Arc<dyn ChunkReader>, VolumeError>;

    /// A short read: opens and reads in one call, through a cache of open files. Reads `bytes` from `offset`, or fewer
    /// at the end of the chunk; at most [`READ_BYTES`]. Returns the data and the chunk's length. May still read a chunk
    /// that was lost seconds ago, but never a deleted one.
    async fn read_short(
        &self,
        name: &ChunkName,
        offset: u64,
        bytes: usize,
    ) -> Result<(Bytes, u64), VolumeError>;

    /// Closes the cached files that have expired. Called every second; never waits.
    fn close_expired_files(&self);

    /// Gives a chunk's data a second, independent name. Returns its length.
    async fn clone_chunk(&self, from: &ChunkName, to: &ChunkName) -> Result<u64, VolumeError>;

    /// Deletes chunks. Returns for each, in order, whether it existed.
    async fn delete(&self, names: Vec<ChunkName>) -> Vec<Result<bool, VolumeError>>;

    /// Up to `limit` names after `after`, in byte order.
    async fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, VolumeError>;

    /// The length of a chunk.
    async fn stat(&self, name: &ChunkName) -> Result<u64, VolumeError>;

    /// Adds the stored chunks that the index lacks.
    async fn index_unlisted_chunks(&self) -> Result<(), VolumeError>;

    /// Whether every indexed chunk has a file that is not empty. Also false if there are so many chunks that
    /// [`Self::reconcile_index`] costs less.
    async fn has_all_of_few_chunks(&self) -> bool {
        false
    }

    /// Reconciles the index with the stored chunks, and returns some of the names whose chunks have vanished or are
    /// empty. Leaves most of the disk's time to others, except while `is_awaited` returns true. An engine without an
    /// index has nothing to do.
    async fn reconcile_index(
        &self,
        _is_awaited: &(dyn Fn() -> bool + Sync),
    ) -> Result<Vec<ChunkName>, VolumeError> {
        Ok(Vec::new())
    }

    /// Removes a name from the index if its chunk is gone.
    async fn forget(&self, name: &ChunkName) -> Result<(), VolumeError>;

    /// Performs a trash operation, and returns the number of chunks affected. Reads, clones and deletes find a chunk in
    /// the trash; [`StorageEngine::list`] does not.
    async fn trash(
        &self,
        operation: TrashOperation,
        names: Vec<ChunkName>,
    ) -> Result<u64, VolumeError>;

    /// Up to `limit` names in the trash, in order.
    fn list_trash(&self, from: Bound<ChunkName>, limit: usize) -> Vec<ChunkName>;

    /// The number of chunks, as far as known.
    fn chunks(&self) -> u64;

    /// The volume's total and free space.
    async fn space(&self) -> Result<DiskSpace, VolumeError>;

    /// The sizes of a page of the files in one directory. Directories are numbered from 0, and the trash is the last.
    /// An engine without local files has only an empty trash.
    async fn measure(
        &self,
        _directory: u32,
        _after: Option<ChunkName>,
    ) -> Result<MeasuredFiles, VolumeError> {
        Ok(MeasuredFiles { trash: true, ..MeasuredFiles::default() })
    }

    /// Shuts down cleanly, so that the next start is fast.
    async fn close(&self);
}

/// A page of [`StorageEngine::measure`].
#[derive(Debug, Default)]
pub struct MeasuredFiles {
    /// The chunk files, in the order of their names.
    pub files: Vec<(ChunkName, FileSize)>,
    /// Whether the directory is the trash.
    pub trash: bool,
    /// Allocated bytes of directories and of files that are not chunks. Each is in exactly one page.
    pub other_bytes: u64,
    /// The name after which the directory's next page begins.
    pub next: Option<String>,
}

/// A trash operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrashOperation {
    /// Moves chunks into the trash.
    Trash,
    /// Restores chunks from the trash.
    Restore,
    /// Deletes chunks from the trash.
    Purge,
}

impl TrashOperation {
    /// The operation's label in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Trash => "trash",
            Self::Restore => "return",
            Self::Purge => "purge",
        }
    }
}

/// A chunk being written. Dropped before [`ChunkWriter::commit`], it leaves nothing behind.
#[async_trait]
pub trait ChunkWriter: Send {
    /// Appends bytes.
    async fn write(&mut self, slices: Vec<Bytes>) -> Result<(), VolumeError>;

    /// Writes the appended bytes to a local disk, so that the commit has less to do. Promises no durability.
    async fn sync(&mut self) -> Result<(), VolumeError> {
        Ok(())
    }

    /// Makes the chunk durable and visible under its name.
    async fn commit(self: Box<Self>) -> Result<(), VolumeError>;

    /// Appends the last bytes, and commits.
    async fn finish(mut self: Box<Self>, slices: Vec<Bytes>) -> Result<(), VolumeError> {
        self.write(slices).await?;
        self.commit().await
    }
}

/// A read that begins when it is polled.
pub type PendingRead = futures::future::BoxFuture<'static, Result<Bytes, VolumeError>>;

/// A chunk being read.
#[async_trait]
pub trait ChunkReader: Send + Sync {
    /// The chunk's length.
    fn bytes(&self) -> u64;

    /// Hints that this range will be read sequentially.
    fn hint_range(&self, _range: Range<u64>) {}

    /// Drops the chunk from the page cache, so that the next reads come from the disk.
    async fn uncache(&self);

    /// Like [`ChunkReader::read`], but only if the bytes are in the page cache.
    fn read_cached(&self, _offset: u64, _bytes: usize) -> Option<Bytes> {
        None
    }

    /// Starts a longer read than [`Self::read`] allows, at the start of `range`, if that pays and the process can spare
    /// the memory. Returns its length too.
    fn read_long(&self, _range: Range<u64>) -> Option<(usize, PendingRead)> {
        None
    }

    /// Reads exactly `bytes`, at most [`READ_BYTES`], from `offset`.
    async fn read(&self, offset: u64, bytes: usize) -> Result<Bytes, VolumeError>;
}

/// Maximum bytes per read: four blocks, which makes the overhead of a call negligible.
pub const READ_BYTES: usize = 4 * stripe::FULL_BLOCK_BYTES;
