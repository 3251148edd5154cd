//! The queue that feeds the PUT body of one chunk position.
//!
//! The queue needs no bound of its own: every batch in it holds a slot in its transfer's window.

use bytes::Bytes;
use http_body::Frame;
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll, Waker},
};
use transport::BoxError;

#[derive(Default)]
struct BodyQueueState {
    queue: VecDeque<Bytes>,
    /// No more data will be pushed.
    ended: bool,
    /// The server is ready for the body.
    is_server_ready: bool,
    /// Whether this attempt sends data before the server is ready.
    sends_early: bool,
    /// The number of pieces that were sent early. They stay in the queue, for a spare, until the server is ready.
    early_pieces: usize,
    /// The bytes that the connection of this attempt has finished sending.
    bytes_sent: Arc<AtomicU64>,
    /// The position was dropped.
    is_dropped: bool,
    /// The current attempt. The bodies of earlier attempts fail.
    attempt: u32,
    waker: Option<Waker>,
}

impl BodyQueueState {
    fn next_piece(&mut self) -> Option<Bytes> {
        if self.is_server_ready {
            return self.queue.pop_front();
        }
        let piece = self.queue.get(self.early_pieces)?.clone();
        self.early_pieces += 1;
        Some(piece)
    }
}

/// A buffer in flight, counted as sent when the connection drops it. A connection buffers a whole window even
/// while its server is stalled, so handing a buffer over is no evidence of progress.
struct InFlightBuffer {
    piece: Bytes,
    bytes_sent: Arc<AtomicU64>,
}

impl AsRef<[u8]> for InFlightBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.piece
    }
}

impl Drop for InFlightBuffer {
    fn drop(&mut self) {
        self.bytes_sent.fetch_add(self.piece.len() as u64, Relaxed);
    }
}

/// The queue of one position. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct BodyQueue {
    state: Arc<Mutex<BodyQueueState>>,
}

impl BodyQueue {
    fn change(&self, change: impl FnOnce(&mut BodyQueueState)) {
        let waker = {
            let mut state = self.state.lock();
            change(&mut state);
            state.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Appends data, unless the position was dropped.
    pub(crate) fn push(&self, pieces: impl IntoIterator<Item = Bytes>) {
        self.change(|state| {
            if !state.is_dropped {
                state.queue.extend(pieces.into_iter().filter(|p| !p.is_empty()));
            }
        });
    }

    /// Marks the end of the data.
    pub(crate) fn end(&self) {
        self.change(|state| state.ended = true);
    }

    /// Drops the position: frees the queued data and fails the body.
    pub(crate) fn close(&self) {
        self.change(|state| {
            state.is_dropped = true;
            state.queue.clear();
            state.early_pieces = 0;
        });
    }

    /// Lets data flow into the body of this attempt.
    pub(crate) fn open(&self, attempt: u32) {
        self.change(|state| {
            if state.attempt == attempt {
                state.is_server_ready = true;
                let sent = std::mem::take(&mut state.early_pieces);
                state.queue.drain(..sent);
            }
        });
    }

    /// Lets the current attempt send before its server is ready. That saves a round trip, but wastes the data if the
    /// server rejects the chunk.
    pub(crate) fn send_early(&self) {
        self.change(|state| state.sends_early = true);
    }

    /// The number of bytes that the connection has finished sending.
    pub(crate) fn bytes_sent(&self) -> u64 {
        self.state.lock().bytes_sent.load(Relaxed)
    }

    /// Whether no server can reject the position any more before its data flows.
    pub(crate) fn is_accepted_or_dropped(&self) -> bool {
        let state = self.state.lock();
        state.is_server_ready || state.is_dropped
    }

    /// Whether the end of the data was marked.
    pub(crate) fn is_ended(&self) -> bool {
        self.state.lock().ended
    }

    /// Whether the body has consumed all data.
    pub(crate) fn is_drained(&self) -> bool {
        let state = self.state.lock();
        state.ended && state.queue.is_empty()
    }

    /// Returns the body for a new attempt. Valid only before a server was ready, since sent data is then not retained.
    pub(crate) fn body(&self) -> (u32, QueuedBody) {
        let mut attempt = 0;
        self.change(|state| {
            state.attempt += 1;
            state.is_server_ready = false;
            state.sends_early = false;
            if state.early_pieces > 0 {
                // These pieces are sent and counted again. Buffers that are still in flight keep the old counter.
                state.early_pieces = 0;
                state.bytes_sent = Arc::default();
            }
            attempt = state.attempt;
        });
        (attempt, QueuedBody { queue: self.clone(), attempt })
    }
}

/// The body of a PUT. It ends with the footer, or fails.
pub(crate) struct QueuedBody {
    queue: BodyQueue,
    attempt: u32,
}

impl http_body::Body for QueuedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let mut state = self.queue.state.lock();
        if state.is_dropped || state.attempt != self.attempt {
            return Poll::Ready(Some(Err("the upload dropped this chunk".into())));
        }
        if state.is_server_ready || state.sends_early {
            if let Some(piece) = state.next_piece() {
                let sent = InFlightBuffer { piece, bytes_sent: state.bytes_sent.clone() };
                return Poll::Ready(Some(Ok(Frame::data(Bytes::from_owner(sent)))));
            }
            if state.ended {
                return Poll::Ready(None);
            }
        }
        state.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use http_body_util::BodyExt;

    #[test]
    fn bytes_buffered_by_the_connection_do_not_count_as_sent() {
        let queue = BodyQueue::default();
        let (attempt, mut body) = queue.body();
        queue.open(attempt);
        queue.push([Bytes::from_static(b"stripe"), Bytes::from_static(b"tail")]);
        let mut next = || body.frame().now_or_never().flatten().unwrap().unwrap();
        let buffered = [next(), next()];
        assert_eq!(queue.bytes_sent(), 0, "buffered, not sent");
        let [first, second] = buffered;
        drop(first);
        assert_eq!(queue.bytes_sent(), 6);
        drop(second);
        assert_eq!(queue.bytes_sent(), 10);
    }

    /// The data that a body yields without waiting.
    fn take_available(body: &mut QueuedBody) -> Vec<u8> {
        let mut data = Vec::new();
        while let Some(Some(frame)) = body.frame().now_or_never() {
            data.extend(frame.unwrap().into_data().unwrap());
        }
        data
    }

    #[test]
    fn data_that_was_sent_early_is_kept_for_a_spare_until_the_server_is_ready() {
        let queue = BodyQueue::default();
        let (_, mut rejected) = queue.body();
        queue.send_early();
        queue.push([Bytes::from_static(b"one"), Bytes::from_static(b"two")]);
        assert_eq!(take_available(&mut rejected), b"onetwo");

        let (attempt, mut spare) = queue.body();
        assert!(take_available(&mut spare).is_empty());
        assert_eq!(queue.bytes_sent(), 0);
        queue.send_early();
        assert_eq!(take_available(&mut spare), b"onetwo");
        queue.push([Bytes::from_static(b"three")]);
        queue.end();
        queue.open(attempt);
        assert_eq!(take_available(&mut spare), b"three");
        assert!(queue.is_drained());
        assert_eq!(queue.bytes_sent(), 11);
    }
}
