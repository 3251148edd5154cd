//! Accounting of inline data that a node has accepted but not yet logged or packed. *Inline data* is the content of a
//! small object, which stays in the metadata until the packer moves it into a pack.

use model::Error;
use parking_lot::Mutex;
use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// Maximum bytes of inline data on their way into the log. Other commands queue behind that data.
pub(crate) const MAX_UNLOGGED_BYTES: u64 = 16 << 20;

/// Maximum unpacked bytes in the partitions that one node leads. Every Raft snapshot contains a copy of this data.
pub(crate) const MAX_UNPACKED_BYTES: u64 = 256 << 20;

/// A smaller object counts as this many bytes.
const MIN_OBJECT_BYTES: u64 = 1 << 10;

/// How long the sum over the partitions is cached.
const CACHE_LIFETIME: Duration = Duration::from_millis(100);

/// Counts the backlog of one node.
#[derive(Default)]
pub(crate) struct InlineBacklog {
    unlogged: AtomicU64,
    /// When the unpacked bytes were last counted, and the result.
    unpacked: Mutex<Option<(Instant, u64)>>,
}

/// Counts an object as on its way into the log until dropped.
pub(crate) struct BacklogGuard<'a> {
    backlog: &'a InlineBacklog,
    bytes: u64,
}

impl InlineBacklog {
    /// Counts an object of `size` bytes; `None` if that exceeds the limit.
    pub(crate) fn try_reserve(&self, size: u64) -> Option<BacklogGuard<'_>> {
        let bytes = size.max(MIN_OBJECT_BYTES);
        let before = self.unlogged.fetch_add(bytes, Ordering::Relaxed);
        // If the object does not fit, the dropped guard subtracts its bytes again.
        let guard = BacklogGuard { backlog: self, bytes };
        (before + bytes <= MAX_UNLOGGED_BYTES).then_some(guard)
    }

    /// The unpacked bytes, as returned by `count` at most [`CACHE_LIFETIME`] ago.
    pub(crate) fn unpacked_bytes(
        &self,
        count: impl FnOnce() -> Result<u64, Error>,
    ) -> Result<u64, Error> {
        let mut cached = self.unpacked.lock();
        if let Some((counted_at, bytes)) = *cached
            && counted_at.elapsed() < CACHE_LIFETIME
        {
            return Ok(bytes);
        }
        let counted_at = Instant::now();
        let bytes = count()?;
        *cached = Some((counted_at, bytes));
        Ok(bytes)
    }
}

impl Drop for BacklogGuard<'_> {
    fn drop(&mut self) {
        self.backlog.unlogged.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiny_objects_fill_the_backlog_and_a_rejected_one_is_not_counted() {
        let backlog = InlineBacklog::default();
        let guards: Vec<_> = std::iter::from_fn(|| backlog.try_reserve(0)).collect();
        assert_eq!(guards.len() as u64, MAX_UNLOGGED_BYTES / MIN_OBJECT_BYTES);
        drop(guards);
        assert!(backlog.try_reserve(MAX_UNLOGGED_BYTES).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn unpacked_bytes_are_counted_again_once_the_sum_is_old() {
        let backlog = InlineBacklog::default();
        assert_eq!(backlog.unpacked_bytes(|| Ok(1)), Ok(1));
        assert_eq!(backlog.unpacked_bytes(|| Ok(2)), Ok(1));
        tokio::time::advance(CACHE_LIFETIME).await;
        assert_eq!(backlog.unpacked_bytes(|| Ok(2)), Ok(2));
    }
}
