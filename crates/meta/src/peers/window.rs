//! The send window for log entries to one peer, which all partitions share in turn.
//!
//! Heartbeats queue behind these entries, and need a response within their interval. So the window follows the link: it
//! holds what the peer acknowledges within [`TARGET_DELAY`].

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::Instant,
};

/// The smallest window, and the largest log entry unless a single command is larger. An entry cannot be divided, and
/// must be able to cross any link. These bytes take a third of a heartbeat interval at 20 Mbit/s.
pub const MIN_WINDOW_BYTES: usize = 256 * 1024;

const MAX_WINDOW_BYTES: usize = 8 * MIN_WINDOW_BYTES;

/// The most bytes of entries in one message. With its framing, a message fits into the window of an HTTP/2 stream.
pub const MAX_ENTRIES_BYTES: usize = 1000 * 1024;

/// Half of a heartbeat interval.
const TARGET_DELAY: Duration = Duration::from_millis(150);

/// A window consists of this many permits, whatever its size.
const PERMITS: usize = 1024;

/// The window of one peer.
pub struct SendWindow {
    bytes: AtomicUsize,
    permits: Semaphore,
}

/// The part of a window that a message holds until its response.
pub struct Reservation<'a> {
    window: &'a SendWindow,
    _permit: Option<SemaphorePermit<'a>>,
    /// The bytes that were unacknowledged when the message was sent, its own included.
    in_flight: usize,
    /// The size of the window at that time.
    window_bytes: usize,
    sent_at: Instant,
}

impl Default for SendWindow {
    fn default() -> Self {
        Self { bytes: MIN_WINDOW_BYTES.into(), permits: Semaphore::new(PERMITS) }
    }
}

impl SendWindow {
    /// The current size.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Waits until a message of this size may be sent.
    pub async fn reserve(&self, bytes: usize) -> Reservation<'_> {
        let size = self.bytes();
        let permits = (bytes.min(size) * PERMITS).div_ceil(size);
        let _permit = self.permits.acquire_many(permits as u32).await.ok();
        let permits_of_others = PERMITS.saturating_sub(self.permits.available_permits() + permits);
        let in_flight = bytes + permits_of_others * size / PERMITS;
        Reservation {
            window: self,
            _permit,
            in_flight,
            window_bytes: self.bytes(),
            sent_at: Instant::now(),
        }
    }
}

impl Reservation<'_> {
    /// Adapts the window to the time that the message took.
    pub fn finish(self, has_response: bool) {
        let delay = self.sent_at.elapsed();
        let size = self.window.bytes();
        let new_size = if has_response && delay <= TARGET_DELAY {
            // The bytes that the link would carry within the target delay. That is a lower bound, because the measured
            // delay includes the round trip and the sync.
            let possible = self.in_flight as f64 * TARGET_DELAY.div_duration_f64(delay);
            // A timely response never shrinks the window, and at most doubles it.
            (possible as usize).clamp(size, 2 * size)
        } else {
            // Concurrent messages that are all late halve the window once.
            size.min(self.window_bytes / 2)
        };
        let new_size = new_size.clamp(MIN_WINDOW_BYTES, MAX_WINDOW_BYTES);
        self.window.bytes.store(new_size, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    /// Sends full windows over a link, and returns the longest delay in milliseconds.
    async fn fill(window: &SendWindow, round_trip_millis: u64, megabits: u64) -> u64 {
        let mut longest = 0;
        for _ in 0..20 {
            let bytes = window.bytes();
            let reservation = window.reserve(bytes).await;
            assert!(window.reserve(1).now_or_never().is_none());
            let millis = round_trip_millis + bytes as u64 * 8 / megabits / 1000;
            tokio::time::sleep(Duration::from_millis(millis)).await;
            reservation.finish(true);
            longest = longest.max(millis);
        }
        longest
    }

    #[tokio::test(start_paused = true)]
    async fn the_window_follows_the_link() {
        let window = SendWindow::default();
        assert!(fill(&window, 1, 20).await <= 150);
        fill(&window, 40, 1000).await;
        assert_eq!(window.bytes(), MAX_WINDOW_BYTES);
        window.reserve(1).await.finish(false);
        assert_eq!(window.bytes(), MAX_WINDOW_BYTES / 2);
        fill(&window, 1, 10).await;
        assert_eq!(window.bytes(), MIN_WINDOW_BYTES);
    }
}
