//! What a volume can do, whatever keeps its chunks.

use crate::VolumeError;
use async_trait::async_trait;
use bytes::Bytes;
use disk::Space;
use model::ChunkName;
use std::{ops::Bound, sync::Arc};

/// Keeps the chunks of one volume. Nobody outside assumes files, inodes or mtimes.
///
/// Whatever answers `Ok` survives a loss of power. A future that is dropped leaves a chunk
/// whole or absent.
#[async_trait]
pub trait Engine: Send + Sync + 'static {
    /// Begins a chunk, of `bytes` if that is known. The name must be new.
    async fn put(
        &self,
        name: &ChunkName,
        bytes: Option<u64>,
    ) -> Result<Box<dyn ChunkWriter>, VolumeError>;

    /// Opens a chunk. It stays readable through this handle when it is deleted meanwhile.
    async fn get(&self, name: &ChunkName) -> Result<Arc<dyn ChunkReader>, VolumeError>;

    /// Reads `bytes`, at most [`READ_BYTES`], from `offset`, or fewer where the chunk ends; answers them
    /// and the chunk's length. A chunk that was lost some seconds ago may still be read, a deleted one not.
    async fn read_short(
        &self,
        name: &ChunkName,
        offset: u64,
        bytes: usize,
    ) -> Result<(Bytes, u64), VolumeError>;

    /// Frees the resources that short reads no longer use. Called every second; never waits.
    fn tidy(&self);

    /// Gives a chunk's bytes a second, independent name; answers their number.
    async fn clone_chunk(&self, from: &ChunkName, to: &ChunkName) -> Result<u64, VolumeError>;

    /// Deletes chunks; an answer for each, in order: whether it was there.
    async fn delete(&self, names: Vec<ChunkName>) -> Vec<Result<bool, VolumeError>>;

    /// Names in byte order behind `after`, at most `limit`.
    async fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, VolumeError>;

    /// Bytes of a chunk.
    async fn stat(&self, name: &ChunkName) -> Result<u64, VolumeError>;

    /// Adds the chunks to the list that it lacks.
    async fn complete_list(&self) -> Result<(), VolumeError>;

    /// Drops a name from the list if its chunk is gone.
    async fn forget(&self, name: &ChunkName) -> Result<(), VolumeError>;

    /// Carries out an order about the trash; answers the number of chunks that it concerned. Reads,
    /// clones and deletes find a chunk in the trash, and [`Engine::list`] does not.
    async fn trash(&self, order: TrashOrder, names: Vec<ChunkName>) -> Result<u64, VolumeError>;

    /// Names in the trash in their order, at most `limit`.
    fn list_trash(&self, from: Bound<ChunkName>, limit: usize) -> Vec<ChunkName>;

    /// Chunks there are, as far as known.
    fn chunks(&self) -> u64;

    /// Space of the volume.
    async fn space(&self) -> Result<Space, VolumeError>;

    /// Ends the work in good order, so that the next start is quick.
    async fn close(&self);
}

/// An order about the trash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrashOrder {
    /// Chunks go into it.
    Trash,
    /// They come back.
    Return,
    /// They are deleted from it.
    Purge,
}

impl TrashOrder {
    /// Its name in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Trash => "trash",
            Self::Return => "return",
            Self::Purge => "purge",
        }
    }
}

/// A chunk being written. Dropped before [`ChunkWriter::commit`], it leaves nothing behind.
#[async_trait]
pub trait ChunkWriter: Send {
    /// Appends bytes.
    async fn write(&mut self, slices: Vec<Bytes>) -> Result<(), VolumeError>;

    /// Makes the chunk durable and gives it its name.
    async fn commit(self: Box<Self>) -> Result<(), VolumeError>;
}

/// A chunk being read.
#[async_trait]
pub trait ChunkReader: Send + Sync {
    /// Bytes it has.
    fn bytes(&self) -> u64;

    /// Tells that reads will come in order, up to this offset.
    fn expect(&self, _end: u64) {}

    /// Drops its bytes from memory, so that the next reads come from the disk.
    async fn uncache(&self);

    /// Reads exactly `bytes`, at most [`READ_BYTES`], from `offset`.
    async fn read(&self, offset: u64, bytes: usize) -> Result<Bytes, VolumeError>;
}

/// Most bytes read at once: four blocks, where a read costs little beside its bytes.
pub const READ_BYTES: usize = 256 * 1024;
