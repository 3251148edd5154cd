//! The time that a call may take, with all its retries.

use crate::{ProviderBody, UploadContent};
use http_body_util::BodyExt;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep_until};

/// The maximum duration of an upload, even if it makes progress. Clients wait a little longer for a chunk server.
const MAX_DURATION: Duration = Duration::from_secs(10 * 60);

/// The deadline of a call. Clones share it.
#[derive(Clone)]
pub(crate) struct CallDeadline {
    pub(crate) timeout: Duration,
    start: Instant,
    end: Arc<Mutex<Instant>>,
}

impl CallDeadline {
    pub(crate) fn after(timeout: Duration) -> Self {
        let start = Instant::now();
        Self { timeout, start, end: Arc::new(Mutex::new(start + timeout)) }
    }

    pub(crate) fn end(&self) -> Instant {
        *self.end.lock()
    }

    pub(crate) async fn expired(&self) {
        while Instant::now() < self.end() {
            sleep_until(self.end()).await;
        }
    }

    /// Wraps an upload, so that the time in which it makes progress does not count against the timeout.
    pub(crate) fn extend_on_progress(&self, upload: &UploadContent) -> UploadContent {
        let (deadline, open) = (self.clone(), upload.open.clone());
        UploadContent { open: Arc::new(move || deadline.clone().watch(open())), ..upload.clone() }
    }

    fn watch(self, body: ProviderBody) -> ProviderBody {
        let mut last_progress = Instant::now();
        body.map_frame(move |frame| {
            let (now, mut end) = (Instant::now(), self.end.lock());
            *end = (*end + (now - last_progress)).min(self.start + MAX_DURATION);
            last_progress = now;
            frame
        })
        .boxed_unsync()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::UploadChecksum;
    use bytes::Bytes;
    use hyper::body::Frame;
    use std::{
        io,
        pin::Pin,
        task::{Context, Poll},
    };

    struct EndlessBody;

    impl hyper::body::Body for EndlessBody {
        type Data = Bytes;
        type Error = io::Error;

        fn poll_frame(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
            Poll::Ready(Some(Ok(Frame::data(Bytes::from("bytes")))))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_upload_times_out_when_its_bytes_stop_or_after_ten_minutes() {
        let checksum = UploadChecksum::new(&ring::digest::SHA256);
        let upload =
            UploadContent { bytes: 0, checksum, open: Arc::new(|| EndlessBody.boxed_unsync()) };
        for (frames, seconds) in [(0, 50), (4, 4 * 30 + 50), (100, 600)] {
            let deadline = CallDeadline::after(Duration::from_secs(50));
            let mut body = (deadline.extend_on_progress(&upload).open)();
            tokio::spawn(async move {
                for _ in 0..frames {
                    tokio::time::sleep(Duration::from_secs(30)).await;
                    assert!(body.frame().await.is_some());
                }
            });
            deadline.expired().await;
            assert_eq!(deadline.start.elapsed().as_secs(), seconds);
        }
    }
}
