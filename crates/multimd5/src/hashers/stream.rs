//! One stream and its pending bytes.

use super::{HasherThreads, TURN_BYTES};
use crate::Md5;
use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    fmt,
    future::poll_fn,
    sync::Arc,
    task::{Context, Poll, Waker},
};

/// With this many bytes pending, `update` waits until half of them are hashed.
const MAX_PENDING_BYTES: usize = 1 << 20;

/// With this many bytes pending, a stream does not wait for a fuller batch.
const URGENT_BYTES: usize = MAX_PENDING_BYTES / 2;

/// The first bytes of a stream, up to this number, are hashed inline. Waking a thread would cost as much, and short
/// streams then never wait.
const INLINE_BYTES: usize = 64 * 1024;

/// An MD5 in progress, computed by [`Hashers`](crate::Hashers). Dropping it discards its pending bytes.
pub struct Md5Stream {
    shared: Arc<SharedStream>,
    threads: Option<Arc<HasherThreads>>,
    /// Whether the stream is registered with the queue, which happens when it is first queued.
    is_registered: bool,
}

impl Md5Stream {
    pub(super) fn new(threads: Option<Arc<HasherThreads>>) -> Self {
        Self { shared: Arc::default(), threads, is_registered: false }
    }

    /// Appends data, which is kept without copying until it is hashed. Waits while too much of this stream is pending.
    /// A call that is cancelled while waiting appends nothing.
    pub async fn update(&mut self, data: Bytes) {
        if data.is_empty() {
            return;
        }
        let Some(threads) = &self.threads else {
            self.shared.0.lock().md5.update(&data);
            return;
        };
        poll_fn(|context| {
            self.shared.poll_pending_below(MAX_PENDING_BYTES, MAX_PENDING_BYTES / 2, context)
        })
        .await;
        let mut state = self.shared.0.lock();
        if state.inline_bytes + data.len() <= INLINE_BYTES {
            state.inline_bytes += data.len();
            state.md5.update(&data);
            return;
        }
        state.inline_bytes = INLINE_BYTES;
        let became_urgent =
            state.pending_bytes < URGENT_BYTES && state.pending_bytes + data.len() >= URGENT_BYTES;
        state.pending_bytes += data.len();
        state.pieces.push_back(data);
        let was_queued = std::mem::replace(&mut state.is_queued, true);
        drop(state);
        if !std::mem::replace(&mut self.is_registered, true) {
            threads.queue.register(self.shared.clone());
        } else if !was_queued {
            threads.queue.enqueue([self.shared.clone()]);
        }
        if became_urgent {
            threads.queue.expedite();
        }
    }

    /// Waits until all data is hashed, and returns the digest.
    pub async fn finish(self) -> [u8; 16] {
        if self.shared.0.lock().pending_bytes > 0
            && let Some(threads) = &self.threads
        {
            threads.queue.expedite();
        }
        poll_fn(|context| self.shared.poll_pending_below(1, 0, context)).await;
        self.shared.0.lock().md5.clone().finish()
    }
}

impl Drop for Md5Stream {
    fn drop(&mut self) {
        let mut state = self.shared.0.lock();
        state.is_dropped = true;
        let pieces = std::mem::take(&mut state.pieces);
        drop(state);
        drop(pieces);
        if let Some(threads) = self.threads.as_ref().filter(|_| self.is_registered) {
            threads.queue.unregister();
        }
    }
}

impl fmt::Debug for Md5Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Md5Stream").field("waiting", &self.shared.0.lock().pending_bytes).finish()
    }
}

/// The state that a stream shares with the thread that hashes it.
#[derive(Default)]
pub(super) struct SharedStream(Mutex<StreamState>);

#[derive(Default)]
struct StreamState {
    /// The hash state. A thread takes it during its turn, and leaves a default value here.
    md5: Md5,
    /// Bytes that were hashed inline; `INLINE_BYTES` once the stream has been queued.
    inline_bytes: usize,
    pieces: VecDeque<Bytes>,
    /// Pending bytes, including those that a thread is hashing.
    pending_bytes: usize,
    /// Whether the stream is in the queue or being hashed.
    is_queued: bool,
    /// Whether the `Md5Stream` was dropped.
    is_dropped: bool,
    /// The task to wake when at most this many bytes are pending.
    waiter: Option<(usize, Waker)>,
}

impl SharedStream {
    /// Ready if fewer than `limit` bytes are pending. Otherwise wakes the task when at most `low` are.
    fn poll_pending_below(&self, limit: usize, low: usize, context: &mut Context<'_>) -> Poll<()> {
        let mut state = self.0.lock();
        if state.pending_bytes < limit {
            return Poll::Ready(());
        }
        state.waiter = Some((low, context.waker().clone()));
        Poll::Pending
    }

    /// Starts a turn with the next pending piece; `None` if the stream was dropped.
    pub(super) fn begin_turn(self: Arc<Self>) -> Option<StreamTurn> {
        let mut state = self.0.lock();
        let piece = state.pieces.pop_front()?;
        let md5 = std::mem::take(&mut state.md5);
        drop(state);
        Some(StreamTurn { shared: self, md5, piece })
    }
}

/// A stream while a thread hashes it.
pub(super) struct StreamTurn {
    shared: Arc<SharedStream>,
    md5: Md5,
    piece: Bytes,
}

impl StreamTurn {
    /// The hash state and the bytes for this turn.
    pub(super) fn input(&mut self) -> (&mut Md5, &[u8]) {
        (&mut self.md5, &self.piece[..self.piece.len().min(TURN_BYTES)])
    }

    /// Finishes the turn. Returns the stream if it must be queued again.
    pub(super) fn finish(mut self) -> Option<Arc<SharedStream>> {
        let hashed = self.piece.len().min(TURN_BYTES);
        self.piece.advance(hashed);
        let mut state = self.shared.0.lock();
        state.md5 = self.md5;
        state.pending_bytes -= hashed;
        if !self.piece.is_empty() && !state.is_dropped {
            state.pieces.push_front(self.piece);
        }
        state.is_queued = !state.pieces.is_empty();
        let is_queued = state.is_queued;
        let bytes = state.pending_bytes;
        let waker = state.waiter.take_if(|(low, _)| bytes <= *low);
        drop(state);
        if let Some((_, waker)) = waker {
            waker.wake();
        }
        is_queued.then_some(self.shared)
    }
}
