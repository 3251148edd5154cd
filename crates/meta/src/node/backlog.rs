//! The small contents that a node has taken, and that are not in the log or in a pack yet.

use model::Error;
use parking_lot::Mutex;
use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// Most bytes on their way into the log. Other commands queue behind them.
pub(crate) const MAX_UNLOGGED_BYTES: u64 = 16 << 20;

/// Most bytes that wait for packs in the partitions that one node leads. Snapshots copy them.
pub(crate) const MAX_WAITING_BYTES: u64 = 256 << 20;

/// A content counts as this many bytes at least.
const LEAST_BYTES: u64 = 1 << 10;

/// How long a sum over the partitions is used again.
const FRESH: Duration = Duration::from_millis(100);

/// Counts the backlog of one node.
#[derive(Default)]
pub(crate) struct Backlog {
    unlogged: AtomicU64,
    waiting: Mutex<Option<(Instant, u64)>>,
}

/// A content counts as on its way into the log until this is dropped.
pub(crate) struct Unlogged<'a> {
    backlog: &'a Backlog,
    bytes: u64,
}

impl Backlog {
    /// Counts a content of `size` bytes; `None` if too many are on their way.
    pub(crate) fn enter(&self, size: u64) -> Option<Unlogged<'_>> {
        let bytes = size.max(LEAST_BYTES);
        let before = self.unlogged.fetch_add(bytes, Ordering::Relaxed);
        let counted = Unlogged { backlog: self, bytes };
        (before + bytes <= MAX_UNLOGGED_BYTES).then_some(counted)
    }

    /// The bytes that wait for packs, as `count` gave them at most [`FRESH`] ago.
    pub(crate) fn waiting(&self, count: impl FnOnce() -> Result<u64, Error>) -> Result<u64, Error> {
        let mut waiting = self.waiting.lock();
        match *waiting {
            Some((at, bytes)) if at.elapsed() < FRESH => Ok(bytes),
            _ => Ok(waiting.insert((Instant::now(), count()?)).1),
        }
    }
}

impl Drop for Unlogged<'_> {
    fn drop(&mut self) {
        self.backlog.unlogged.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tiny_contents_fill_the_backlog_and_a_refused_one_leaves_no_trace() {
        let backlog = Backlog::default();
        let entered: Vec<_> = std::iter::from_fn(|| backlog.enter(0)).collect();
        assert_eq!(entered.len() as u64, MAX_UNLOGGED_BYTES / LEAST_BYTES);
        drop(entered);
        assert!(backlog.enter(MAX_UNLOGGED_BYTES).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_bytes_are_counted_again_once_the_sum_is_old() {
        let backlog = Backlog::default();
        assert_eq!(backlog.waiting(|| Ok(1)), Ok(1));
        assert_eq!(backlog.waiting(|| Ok(2)), Ok(1));
        tokio::time::advance(FRESH).await;
        assert_eq!(backlog.waiting(|| Ok(2)), Ok(2));
    }
}
