//! Reading a chunk.

use super::FileStore;
use crate::{
    VolumeError,
    engine::{ChunkReader, PendingRead, READ_BYTES},
};
use async_trait::async_trait;
use bytes::Bytes;
use disk::{DIRECT_ALIGNMENT, File, offload};
use futures::FutureExt;
use model::ChunkName;
use parking_lot::Mutex;
use std::{
    io,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};
use stripe::FULL_BLOCK_BYTES;
use transport::{BUFFERS, Buffer, BufferUse};

/// On flash, a range of this length bypasses the page cache, unless it is popular.
const MIN_DIRECT_BYTES: u64 = 1 << 20;

/// The buffers for such a range, by preference. Nothing reads ahead of it, and each read switches to another thread and
/// back. The first is a huge page.
const DIRECT_BUFFER_BYTES: [usize; 3] = [2 << 20, 1 << 20, 544 << 10];

/// An open chunk.
#[derive(Clone)]
pub(super) struct FileReader {
    shared: Arc<FileStore>,
    file: Arc<dyn File>,
    name: ChunkName,
    bytes: u64,
    /// The part of the hinted range that has not been prefetched. Empty on flash, where the kernel's read-ahead costs less.
    upcoming: Arc<Mutex<Range<u64>>>,
    /// Whether the file bypasses the page cache.
    is_direct: Arc<AtomicBool>,
}

impl FileReader {
    fn new(shared: &Arc<FileStore>, file: Arc<dyn File>, name: ChunkName, bytes: u64) -> Self {
        let (upcoming, is_direct) = Default::default();
        Self { shared: shared.clone(), file, name, bytes, upcoming, is_direct }
    }

    /// Opens a chunk; blocking.
    pub(super) fn open(shared: &Arc<FileStore>, name: ChunkName) -> Result<Self, VolumeError> {
        // If this call finds the file missing or replaced, short reads must not go on serving the cached one.
        shared.file_cache.evict(&name);
        let file = shared.open_for_reading(&name)?;
        let bytes = file.len().map_err(|e| shared.on_read_error(name, e))?;
        Ok(Self::new(shared, file, name, bytes))
    }

    /// Opens a chunk if that needs no access to the disk.
    pub(super) fn open_without_blocking(shared: &Arc<FileStore>, name: ChunkName) -> Option<Self> {
        // A file that is kept for short reads must be evicted, and closing it can block.
        if !shared.reads_inline || shared.file_cache.get(&name).is_some() {
            return None;
        }
        let (file, bytes) = shared.disk.open_cached(&shared.paths.chunk(&name))?;
        Some(Self::new(shared, file, name, bytes))
    }

    /// Opens a chunk and keeps it open for short reads; blocking.
    pub(super) fn open_and_cache(
        shared: &Arc<FileStore>,
        name: ChunkName,
    ) -> Result<Self, VolumeError> {
        let epoch = shared.file_cache.epoch();
        let reader = Self::open(shared, name)?;
        shared.file_cache.insert(
            name,
            (reader.file.clone(), reader.bytes),
            epoch,
            shared.disk.descriptors(),
        );
        Ok(reader)
    }

    /// A reader for a chunk whose file is in the cache.
    pub(super) fn from_cache(shared: &Arc<FileStore>, name: ChunkName) -> Option<Self> {
        let (file, bytes) = shared.file_cache.get(&name)?;
        Some(Self::new(shared, file, name, bytes))
    }

    /// Reads exactly `bytes`, if they are in the page cache.
    pub(super) fn read_page_cache(&self, offset: u64, bytes: usize) -> Option<Bytes> {
        offset.checked_add(bytes as u64).filter(|end| *end <= self.bytes)?;
        let mut buffer = BUFFERS.take(bytes.min(READ_BYTES));
        self.file.read_cached(buffer.as_mut(), offset).then(|| buffer.freeze())
    }

    /// Requests the next megabytes of the hinted range, once the reads have used up the last ones; blocking. Concurrent
    /// readers of a hard disk would otherwise take turns, with a seek for each read.
    fn prefetch_for(&self, read: Range<u64>) {
        // The lock also keeps the request's next read from overtaking the prefetch.
        let mut upcoming = self.upcoming.lock();
        if read.end <= upcoming.start || upcoming.end <= read.start {
            return;
        }
        // Earlier bytes were cached, except for those of one read that may still wait for a thread.
        let start = upcoming.start.max(read.start.saturating_sub(READ_BYTES as u64));
        let window = self.shared.health.prefetch_bytes();
        // A short rest is not worth a seek of its own.
        let is_last = upcoming.end - start <= window + window / 2;
        upcoming.start = if is_last { upcoming.end } else { start + window };
        self.file.prefetch(start..upcoming.start);
    }

    pub(super) fn read_blocking(&self, offset: u64, bytes: usize) -> Result<Bytes, VolumeError> {
        let remaining = usize::try_from(self.bytes.saturating_sub(offset)).unwrap_or(usize::MAX);
        let bytes = bytes.min(remaining).min(READ_BYTES);
        self.read_into(BUFFERS.take(bytes + 2 * (self.alignment() - 1)), offset, bytes)
    }

    fn alignment(&self) -> usize {
        if self.is_direct.load(Relaxed) { DIRECT_ALIGNMENT } else { 1 }
    }

    /// Reads exactly `bytes` into a buffer that also has room for their alignment at both ends; blocking.
    fn read_into(
        &self,
        mut buffer: Buffer,
        offset: u64,
        bytes: usize,
    ) -> Result<Bytes, VolumeError> {
        self.shared.health.check()?;
        let alignment = self.alignment();
        let skipped = offset as usize % alignment;
        let (start, expected) = (offset - skipped as u64, skipped + bytes);
        let area = &mut buffer.as_mut()[..expected.next_multiple_of(alignment)];
        let failed = |e| self.shared.on_read_error(self.name, e);
        let read = self.file.read_at(area, start).map_err(failed)?;
        if read < expected {
            return Err(failed(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                format!(
                    "the file ends at byte {}, but should have {} bytes",
                    start + read as u64,
                    self.bytes
                ),
            )));
        }
        Ok(buffer.freeze().slice(skipped..expected))
    }
}

#[async_trait]
impl ChunkReader for FileReader {
    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn hint_range(&self, range: Range<u64>) {
        if !self.shared.is_flash {
            *self.upcoming.lock() = range;
        } else if range.end - range.start >= MIN_DIRECT_BYTES
            && !self.shared.recent_reads.is_popular(&self.name, range.start)
            && !self.is_direct.swap(true, Relaxed)
        {
            self.file.bypass_cache();
        }
    }

    fn read_long(&self, range: Range<u64>) -> Option<(usize, PendingRead)> {
        let wanted = usize::try_from(range.end - range.start).ok()?;
        if !self.is_direct.load(Relaxed) || wanted <= READ_BYTES {
            return None;
        }
        let mut buffer = DIRECT_BUFFER_BYTES
            .into_iter()
            .find_map(|it| BUFFERS.take_optional(BufferUse::Download, it))?;
        // Readers verify whole blocks faster than parts of them.
        let blocks = (buffer.as_mut().len() - 2 * DIRECT_ALIGNMENT) / FULL_BLOCK_BYTES;
        let bytes = wanted.min(blocks * FULL_BLOCK_BYTES);
        let (reader, disk) = (self.clone(), self.shared.disk.clone());
        let read = move || reader.read_into(buffer, range.start, bytes);
        Some((bytes, async move { offload(&*disk, read).await }.boxed()))
    }

    async fn uncache(&self) {
        let file = self.file.clone();
        if let Err(error) = offload(&*self.shared.disk, move || file.uncache()).await {
            tracing::debug!(chunk = %self.name, %error, "cannot drop a chunk from the page cache");
        }
    }

    fn read_cached(&self, offset: u64, bytes: usize) -> Option<Bytes> {
        let may_be_cached = self.shared.reads_inline && !self.is_direct.load(Relaxed);
        self.shared.health.check().ok().filter(|()| may_be_cached)?;
        self.read_page_cache(offset, bytes)
    }

    async fn read(&self, offset: u64, bytes: usize) -> Result<Bytes, VolumeError> {
        let reader = self.clone();
        let bytes = bytes.min(READ_BYTES);
        offload(&*self.shared.disk, move || {
            reader.shared.health.check()?;
            reader.prefetch_for(offset..offset.saturating_add(bytes as u64));
            let read = reader.read_blocking(offset, bytes)?;
            if read.len() < bytes {
                let short = io::Error::from(io::ErrorKind::UnexpectedEof);
                return Err(reader.shared.on_read_error(reader.name, short));
            }
            Ok(read)
        })
        .await
    }
}
