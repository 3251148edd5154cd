//! Large buffers that are reused while a process is busy, and returned to the system afterwards.
//!
//! Fresh memory costs as much in page faults as the copy that fills it, so freed buffers are cached. They
//! are anonymous mappings, so that they return to the system whole.

use bytes::Bytes;
use memmap2::MmapMut;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

/// The sizes of mappings are multiples of this. Smaller buffers come from the allocator.
const STEP_BYTES: usize = 32 * 1024;

const HUGE_PAGE_BYTES: usize = 2 << 20;

/// Linux aligns a mapping to huge pages if its size is a multiple of them.
fn mapping_bytes(bytes: usize) -> usize {
    bytes.next_multiple_of(if bytes < HUGE_PAGE_BYTES { STEP_BYTES } else { HUGE_PAGE_BYTES })
}

/// The buffers of this process.
pub static BUFFERS: LazyLock<BufferPool> = LazyLock::new(BufferPool::default);

/// What an optional buffer is for. A paused download keeps its buffers, so uploads have a limit of their own.
#[derive(Debug, Clone, Copy)]
pub enum BufferUse {
    /// A batch of stripes.
    Upload,
    /// A long read from a disk.
    Download,
}

/// A cache of unused buffers. Clones are the same cache.
#[derive(Debug, Clone)]
pub struct BufferPool(Arc<Mutex<MappingCache>>);

#[derive(Debug)]
struct MappingCache {
    by_size: BTreeMap<usize, MappingStack>,
    bytes: usize,
    max_bytes: usize,
    /// By [`BufferUse`].
    optional: [OptionalBuffers; 2],
}

/// The optional buffers of one use that have been taken.
#[derive(Debug, Default)]
struct OptionalBuffers {
    bytes: usize,
    count: usize,
    max_count: Option<usize>,
}

#[derive(Debug, Default)]
struct MappingStack {
    mappings: Vec<MmapMut>,
    /// The number of mappings at the bottom of the stack that were unused since the last `release_idle`.
    idle: usize,
}

impl Default for BufferPool {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(MappingCache {
            by_size: BTreeMap::new(),
            bytes: 0,
            max_bytes: 32 << 20,
            optional: Default::default(),
        })))
    }
}

impl BufferPool {
    /// Returns a buffer of `bytes`, with arbitrary contents.
    pub fn take(&self, bytes: usize) -> Buffer {
        let mapping = (bytes >= STEP_BYTES).then(|| self.mapping(bytes)).flatten();
        let memory =
            mapping.map_or_else(|| BufferMemory::Heap(vec![0; bytes]), BufferMemory::Mapped);
        Buffer { memory, bytes, optional_use: None, pool: self.clone() }
    }

    /// Like [`Self::take`], for a caller that can do with less. The buffers of one use stay within the cache's limit, and
    /// each gets at most an eighth of what is left. So they shrink as their users multiply.
    pub fn take_optional(&self, purpose: BufferUse, bytes: usize) -> Option<Buffer> {
        let mut cache = self.0.lock();
        let max_bytes = cache.max_bytes;
        let taken = &mut cache.optional[purpose as usize];
        let left = max_bytes.saturating_sub(taken.bytes);
        if mapping_bytes(bytes) > left / 8 || taken.max_count.is_some_and(|max| taken.count >= max)
        {
            return None;
        }
        taken.bytes += mapping_bytes(bytes);
        taken.count += 1;
        drop(cache);
        let mut buffer = self.take(bytes);
        buffer.optional_use = Some(purpose);
        Some(buffer)
    }

    /// Returns a cached or new mapping; `None` if the system cannot create one.
    fn mapping(&self, bytes: usize) -> Option<MmapMut> {
        let size = mapping_bytes(bytes);
        let cached = self.0.lock().pop(size);
        cached.or_else(|| {
            let mapping = MmapMut::map_anon(size).ok()?;
            // Direct I/O pins huge pages faster.
            #[cfg(target_os = "linux")]
            if bytes >= HUGE_PAGE_BYTES {
                let whole_pages = bytes / HUGE_PAGE_BYTES * HUGE_PAGE_BYTES;
                mapping.advise_range(memmap2::Advice::HugePage, 0, whole_pages).ok();
            }
            Some(mapping)
        })
    }

    /// Sets the cache limit, which is 32 MiB by default. For processes that call [`Self::release_idle`].
    pub fn set_limit(&self, bytes: usize) {
        self.0.lock().max_bytes = bytes;
    }

    /// Limits the number of optional buffers of one use.
    pub fn set_max_optional(&self, purpose: BufferUse, count: usize) {
        self.0.lock().optional[purpose as usize].max_count = Some(count);
    }

    /// Returns the buffers to the system that were not used since the last call.
    pub fn release_idle(&self) {
        let mut idle = Vec::new();
        let mut cache = self.0.lock();
        for stack in cache.by_size.values_mut() {
            idle.extend(stack.mappings.drain(..stack.idle));
            stack.idle = stack.mappings.len();
        }
        cache.bytes -= idle.iter().map(|mapping| mapping.len()).sum::<usize>();
        // Unmapping is slow, so the lock is released first.
        drop(cache);
    }
}

impl MappingCache {
    fn pop(&mut self, size: usize) -> Option<MmapMut> {
        let stack = self.by_size.get_mut(&size)?;
        let mapping = stack.mappings.pop()?;
        stack.idle = stack.idle.min(stack.mappings.len());
        self.bytes -= size;
        Some(mapping)
    }

    /// Removes a mapping whose size is not `size`.
    fn pop_other(&mut self, size: usize) -> Option<MmapMut> {
        let mut stacks = self.by_size.iter();
        let (&other, _) =
            stacks.find(|(key, stack)| **key != size && !stack.mappings.is_empty())?;
        self.pop(other)
    }
}

/// A buffer that returns to its cache when it is dropped. A large one starts at a page boundary.
#[derive(Debug)]
pub struct Buffer {
    memory: BufferMemory,
    bytes: usize,
    optional_use: Option<BufferUse>,
    pool: BufferPool,
}

#[derive(Debug)]
enum BufferMemory {
    Heap(Vec<u8>),
    Mapped(MmapMut),
}

impl Buffer {
    /// Converts the buffer to `Bytes` without copying.
    pub fn freeze(self) -> Bytes {
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        match &self.memory {
            BufferMemory::Heap(bytes) => bytes,
            BufferMemory::Mapped(mapping) => &mapping[..self.bytes],
        }
    }
}

impl AsMut<[u8]> for Buffer {
    fn as_mut(&mut self) -> &mut [u8] {
        match &mut self.memory {
            BufferMemory::Heap(bytes) => bytes,
            BufferMemory::Mapped(mapping) => &mut mapping[..self.bytes],
        }
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if let Some(purpose) = self.optional_use {
            let taken = &mut self.pool.0.lock().optional[purpose as usize];
            taken.bytes -= mapping_bytes(self.bytes);
            taken.count -= 1;
        }
        let memory = std::mem::replace(&mut self.memory, BufferMemory::Heap(Vec::new()));
        let BufferMemory::Mapped(mapping) = memory else { return };
        // Declared before the lock guard, so that evicted mappings are unmapped after the lock is released.
        let mut evicted = Vec::new();
        let mut cache = self.pool.0.lock();
        // Evict other sizes, or the buffers of an earlier workload would keep the current ones out of the cache.
        while cache.bytes + mapping.len() > cache.max_bytes
            && let Some(other) = cache.pop_other(mapping.len())
        {
            evicted.push(other);
        }
        if cache.bytes + mapping.len() <= cache.max_bytes {
            cache.bytes += mapping.len();
            cache.by_size.entry(mapping.len()).or_default().mappings.push(mapping);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_cache_evicts_other_sizes() {
        let buffers = BufferPool::default();
        buffers.set_limit(3 * STEP_BYTES);
        drop([STEP_BYTES; 3].map(|bytes| buffers.take(bytes)));
        buffers.take(2 * STEP_BYTES).as_mut()[0] = 7;
        assert_eq!(buffers.0.lock().bytes, 3 * STEP_BYTES);
        assert_eq!(buffers.take(2 * STEP_BYTES).as_ref()[0], 7, "reused");
    }

    #[test]
    fn optional_buffers_get_an_eighth_of_what_is_left() {
        let buffers = BufferPool::default();
        buffers.set_limit(16 * STEP_BYTES);
        let first = buffers.take_optional(BufferUse::Upload, 2 * STEP_BYTES).unwrap();
        assert!(buffers.take_optional(BufferUse::Upload, 2 * STEP_BYTES).is_none());
        assert!(buffers.take_optional(BufferUse::Upload, STEP_BYTES).is_some());
        assert!(buffers.take_optional(BufferUse::Download, 2 * STEP_BYTES).is_some());
        drop(first);
        assert!(buffers.take_optional(BufferUse::Upload, 2 * STEP_BYTES).is_some());
    }

    #[test]
    fn the_number_of_optional_buffers_can_be_limited() {
        let buffers = BufferPool::default();
        buffers.set_max_optional(BufferUse::Upload, 1);
        let first = buffers.take_optional(BufferUse::Upload, STEP_BYTES).unwrap();
        assert!(buffers.take_optional(BufferUse::Upload, STEP_BYTES).is_none());
        assert!(buffers.take_optional(BufferUse::Download, STEP_BYTES).is_some());
        drop(first);
        assert!(buffers.take_optional(BufferUse::Upload, STEP_BYTES).is_some());
    }

    #[test]
    fn buffers_are_reused_within_the_limit_and_released_when_idle() {
        const SIZE: usize = 4 * STEP_BYTES;
        let buffers = BufferPool::default();
        let cached = || buffers.0.lock().bytes / SIZE;
        buffers.set_limit(3 * SIZE);
        let mut buffer = buffers.take(SIZE - 1);
        buffer.as_mut()[..3].copy_from_slice(b"abc");
        let slice = buffer.freeze().slice(1..3);
        assert_eq!((&slice[..], cached()), (&b"bc"[..], 0));
        drop(slice);
        assert_eq!(&buffers.take(SIZE).as_ref()[..3], b"abc", "reused");
        drop([SIZE, SIZE, SIZE, SIZE, 10].map(|bytes| buffers.take(bytes)));
        buffers.release_idle();
        assert_eq!(cached(), 3);
        drop(buffers.take(SIZE));
        buffers.release_idle();
        assert_eq!(cached(), 1);
        buffers.release_idle();
        assert_eq!(cached(), 0);
    }
}
