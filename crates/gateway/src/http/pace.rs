//! Delaying bodies to a rate of bytes.

use bytes::Bytes;
use http_body::{Body as HttpBody, Frame, SizeHint};
use http_body_util::BodyExt;
use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};
use tokio::time::{Instant, Sleep, sleep_until};
use transport::{
    Body, BoxError,
    activity::{RequestProgress, Wait, WaitGuard},
};

/// The maximum size of a delayed frame. With larger ones, a low rate would cause pauses in which clients time out.
const PIECE_BYTES: usize = 32 * 1024;

/// A limit on the rate of bytes.
pub trait Pace: Send + Sync {
    /// Counts bytes, and returns when they may pass; `None` if at once.
    fn due(&self, bytes: usize) -> Option<Instant>;
}

/// Delays the data of a response.
pub fn paced(body: Body, pace: Arc<dyn Pace>, progress: Arc<RequestProgress>) -> Body {
    PacedBody { body, pace, progress, held: Bytes::new(), delay: None }.boxed_unsync()
}

struct PacedBody {
    body: Body,
    pace: Arc<dyn Pace>,
    progress: Arc<RequestProgress>,
    /// The unsent rest of a frame.
    held: Bytes,
    /// The wait for the first piece of `held`, once that is counted.
    delay: Option<(Pin<Box<Sleep>>, WaitGuard)>,
}

impl HttpBody for PacedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let Self { body, pace, progress, held, delay } = self.get_mut();
        if held.is_empty() {
            match ready!(Pin::new(body).poll_frame(cx)) {
                Some(Ok(frame)) if frame.is_data() => *held = frame.into_data().unwrap_or_default(),
                other => return Poll::Ready(other),
            }
        }
        let piece = held.len().min(PIECE_BYTES);
        if delay.is_none() && piece > 0 {
            *delay =
                pace.due(piece).map(|due| (Box::pin(sleep_until(due)), progress.wait(Wait::Limit)));
        }
        if let Some((delay, _)) = delay {
            ready!(delay.as_mut().poll(cx));
        }
        *delay = None;
        Poll::Ready(Some(Ok(Frame::data(held.split_to(piece)))))
    }

    fn is_end_stream(&self) -> bool {
        self.held.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let exact = self.body.size_hint().exact().map(|rest| rest + self.held.len() as u64);
        exact.map_or_else(SizeHint::new, SizeHint::with_exact)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    struct BytePerMillisecond;

    impl Pace for BytePerMillisecond {
        fn due(&self, bytes: usize) -> Option<Instant> {
            Some(Instant::now() + Duration::from_millis(bytes as u64))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_byte_is_sent_and_counted_once() {
        let data = Bytes::from_iter((0..100_000_u32).map(|index| (index % 251) as u8));
        let progress = RequestProgress::new(String::new(), model::Protocol::S3, "GET", None);
        let body =
            paced(transport::full_body(data.clone()), Arc::new(BytePerMillisecond), progress);
        assert_eq!(body.size_hint().exact(), Some(100_000));
        let started = Instant::now();
        assert_eq!(body.collect().await.unwrap().to_bytes(), data);
        assert_eq!(started.elapsed().as_secs(), 100);
    }
}
