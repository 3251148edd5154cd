//! Limits the memory that a process's uploads and downloads have in flight.
//!
//! The first buffer of each transfer is exempt from the limit, so a transfer stalled by its client cannot block
//! the others. Only further buffers draw on the shared budget.

use model::BLOCK_BYTES;
use std::sync::{Arc, LazyLock};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use transport::{BUFFERS, BufferPool, BufferUse};

/// The default budget of a process, excluding each transfer's first buffer.
const PROCESS_BYTES: u64 = 256 << 20;

/// The memory budget that transfers share. Cheap to clone.
#[derive(Clone)]
pub(crate) struct TransferMemory {
    /// One permit for each 64 KiB.
    budget: Arc<Semaphore>,
    total_units: u32,
    buffers: BufferPool,
}

static PROCESS_MEMORY: LazyLock<TransferMemory> = LazyLock::new(|| TransferMemory {
    buffers: BUFFERS.clone(),
    ..TransferMemory::new(PROCESS_BYTES)
});

impl TransferMemory {
    /// Creates a budget that shares nothing with other clients, so a forked process can use it.
    pub(crate) fn new(bytes: u64) -> Self {
        let units = u32::try_from(bytes / BLOCK_BYTES).unwrap_or(u32::MAX).max(1);
        let budget = Arc::new(Semaphore::new(units as usize));
        let buffers = BufferPool::default();
        buffers.set_limit(bytes.min(32 << 20) as usize);
        Self { budget, total_units: units, buffers }
    }

    /// The budget that all clients in this process share.
    pub(crate) fn process_wide() -> Self {
        PROCESS_MEMORY.clone()
    }

    /// Returns a permit for `bytes`. Waits for a slot in the transfer's window, and then until the budget has enough
    /// free memory or the transfer has nothing else in flight.
    pub(crate) async fn reserve(&self, window: &TransferWindow, bytes: usize) -> MemoryPermit {
        let units = (bytes as u64).div_ceil(BLOCK_BYTES);
        // A request larger than the whole budget waits until it is the only one.
        let units = u32::try_from(units).unwrap_or(u32::MAX).min(self.total_units);
        let slot = window.slots.clone().acquire_owned().await.ok();
        let share = tokio::select! {
            biased;
            share = self.budget.clone().acquire_many_owned(units) => share.ok(),
            _ = window.slots.acquire_many(window.count - 1) => None,
        };
        MemoryPermit { _permits: (slot, share) }
    }

    /// Waits for a permit, and returns a buffer of `bytes` with arbitrary contents.
    pub(crate) async fn buffer(&self, window: &TransferWindow, bytes: usize) -> BudgetedBuffer {
        self.buffer_for(self.reserve(window, bytes).await, bytes)
    }

    /// Returns a buffer for a permit of at least `bytes`.
    pub(crate) fn buffer_for(&self, permit: MemoryPermit, bytes: usize) -> BudgetedBuffer {
        BudgetedBuffer { memory: self.buffers.take(bytes), _permit: permit }
    }

    /// Returns a buffer for data that gets its permit when it is queued.
    pub(crate) fn unreserved_buffer(&self, bytes: usize) -> BudgetedBuffer {
        self.buffer_for(MemoryPermit { _permits: (None, None) }, bytes)
    }

    /// Returns a buffer that is larger than the permit, or the permit if the process cannot spare so much.
    pub(crate) fn larger_buffer(
        &self,
        permit: MemoryPermit,
        bytes: usize,
    ) -> Result<BudgetedBuffer, MemoryPermit> {
        match self.buffers.take_optional(BufferUse::Upload, bytes) {
            Some(memory) => Ok(BudgetedBuffer { memory, _permit: permit }),
            None => Err(permit),
        }
    }
}

/// Limits the number of buffers that one transfer has in flight.
pub(crate) struct TransferWindow {
    slots: Arc<Semaphore>,
    count: u32,
}

impl TransferWindow {
    /// Creates a window with `count` slots, at least one.
    pub(crate) fn new(count: u32) -> Self {
        let count = count.max(1);
        Self { slots: Arc::new(Semaphore::new(count as usize)), count }
    }

    /// Replaces the slot of a buffer that may never return.
    pub(crate) fn replace_slot(&self) {
        self.slots.add_permits(1);
    }
}

/// A permit for a window slot and a share of the memory budget, released on drop.
pub(crate) struct MemoryPermit {
    _permits: (Option<OwnedSemaphorePermit>, Option<OwnedSemaphorePermit>),
}

/// A buffer with its memory permit.
pub(crate) struct BudgetedBuffer {
    memory: transport::Buffer,
    _permit: MemoryPermit,
}

impl AsMut<[u8]> for BudgetedBuffer {
    fn as_mut(&mut self) -> &mut [u8] {
        self.memory.as_mut()
    }
}

impl AsRef<[u8]> for BudgetedBuffer {
    fn as_ref(&self) -> &[u8] {
        self.memory.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use futures::FutureExt;

    #[tokio::test]
    async fn permit_is_released_with_the_last_slice_of_a_buffer() {
        let memory = TransferMemory::new(4 * BLOCK_BYTES);
        let window = TransferWindow::new(1);
        let buffer = memory.buffer(&window, 2 * BLOCK_BYTES as usize).await;
        assert_eq!(buffer.as_ref().as_ptr().align_offset(64), 0, "aligned for the SIMD kernels");
        let bytes = Bytes::from_owner(buffer);
        let (a, b) = (bytes.slice(..10), bytes.slice(10..));
        drop(bytes);
        drop(a);
        assert!(memory.buffer(&window, 1).now_or_never().is_none(), "the window is full");
        drop(b);
        assert!(memory.buffer(&window, 1).now_or_never().is_some());
    }

    #[tokio::test]
    async fn a_lost_buffer_does_not_end_the_exemption() {
        let (memory, window) = (TransferMemory::new(BLOCK_BYTES), TransferWindow::new(4));
        let _lost = memory.buffer(&window, 1).await;
        assert!(memory.buffer(&window, 1).now_or_never().is_none(), "the budget is exhausted");
        window.replace_slot();
        assert!(memory.buffer(&window, 1).now_or_never().is_some());
    }

    #[tokio::test]
    async fn transfers_share_the_budget_except_for_their_first_buffer() {
        let memory = TransferMemory::new(2 * BLOCK_BYTES);
        let (one, other) = (TransferWindow::new(9), TransferWindow::new(9));
        let large = memory.buffer(&one, 9 * BLOCK_BYTES as usize).await;
        assert!(memory.buffer(&one, 1).now_or_never().is_none(), "the budget is exhausted");
        let first = memory.buffer(&other, 1).now_or_never().expect("the first buffer is exempt");
        assert!(memory.buffer(&other, 1).now_or_never().is_none(), "the budget is exhausted");
        drop(large);
        let second = memory.buffer(&other, 2 * BLOCK_BYTES as usize).now_or_never();
        assert!(second.is_some(), "the budget was released");
        let third = memory.buffer(&other, 1);
        tokio::pin!(third);
        assert!(third.as_mut().now_or_never().is_none());
        drop(first);
        assert!(third.as_mut().now_or_never().is_none(), "the second is in flight");
        drop(second);
        assert!(third.now_or_never().is_some());
    }
}
