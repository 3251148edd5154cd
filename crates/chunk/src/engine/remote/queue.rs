//! The upload queue. Uploads share the link to the provider; sending all concurrently would slow them all
//! and delay lease renewals. So they go in order, within a window of bytes that adapts to the provider's
//! speed.

use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::{sync::Notify, time::Instant};

/// This many uploads may always run concurrently, because one connection rarely saturates a high-latency
/// link.
const MIN_CONCURRENT: usize = 3;

const MIN_WINDOW_BYTES: u64 = 8 << 20;

/// The window grows after an upload that is faster than this, and shrinks after one that takes twice as long.
const FAST_UPLOAD: Duration = Duration::from_secs(15);

/// The uploads to one bucket.
#[derive(Default)]
pub(super) struct UploadQueue {
    /// Held by the upload that is next. The lock is fair.
    next_in_line: tokio::sync::Mutex<()>,
    window: Mutex<UploadWindow>,
    upload_ended: Notify,
}

#[derive(Default)]
struct UploadWindow {
    /// The bytes beyond [`MIN_WINDOW_BYTES`] that may be in flight.
    growth: u64,
    bytes: u64,
    uploads: usize,
    is_full: bool,
}

impl UploadWindow {
    fn admit(&mut self, bytes: u64) -> bool {
        self.is_full =
            self.uploads >= MIN_CONCURRENT && self.bytes + bytes > MIN_WINDOW_BYTES + self.growth;
        if !self.is_full {
            (self.uploads, self.bytes) = (self.uploads + 1, self.bytes + bytes);
        }
        !self.is_full
    }
}

/// The permission to send one upload.
pub(super) struct UploadPermit {
    queue: Arc<UploadQueue>,
    bytes: u64,
    start: Instant,
    is_stored: bool,
}

impl UploadQueue {
    pub(super) async fn acquire(self: Arc<Self>, bytes: u64) -> UploadPermit {
        let _next_in_line = self.next_in_line.lock().await;
        loop {
            let ended = self.upload_ended.notified();
            if self.window.lock().admit(bytes) {
                return UploadPermit {
                    queue: self.clone(),
                    bytes,
                    start: Instant::now(),
                    is_stored: false,
                };
            }
            ended.await;
        }
    }
}

impl UploadPermit {
    /// Releases the permit of an upload that succeeded.
    pub(super) fn release_after_success(mut self) {
        self.is_stored = true;
    }
}

impl Drop for UploadPermit {
    fn drop(&mut self) {
        let (mut window, took) = (self.queue.window.lock(), self.start.elapsed());
        (window.uploads, window.bytes) = (window.uploads - 1, window.bytes - self.bytes);
        if took > FAST_UPLOAD * 2 {
            window.growth = window.growth.saturating_sub(self.bytes);
        } else if took < FAST_UPLOAD && self.is_stored && window.is_full {
            window.growth += self.bytes;
        }
        self.queue.upload_ended.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;

    /// Sends 64 chunks of 32 MiB, each of which takes `seconds`. Returns how many were in flight when the last one
    /// began.
    async fn concurrency(queue: &Arc<UploadQueue>, seconds: u64) -> usize {
        let upload = |_| async {
            let permit = queue.clone().acquire(32 << 20).await;
            let uploads = queue.window.lock().uploads;
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            permit.release_after_success();
            uploads
        };
        join_all((0..64).map(upload)).await[63]
    }

    #[tokio::test(start_paused = true)]
    async fn concurrency_is_three_on_a_slow_link_and_grows_on_a_fast_one() {
        let queue = Arc::default();
        assert!(concurrency(&queue, 40).await <= MIN_CONCURRENT);
        assert!(concurrency(&queue, 1).await >= 10);
        assert!(concurrency(&queue, 40).await <= MIN_CONCURRENT);
    }
}
