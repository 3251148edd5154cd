//! The caller's side of one stream.

use super::pool::{HasherThreads, StreamState};
use crate::Md5;
use bytes::Bytes;
use std::{
    collections::VecDeque,
    fmt,
    future::poll_fn,
    sync::Arc,
    task::Poll,
    time::{Duration, Instant},
};

/// With this many bytes pending, `update` waits until half of them are hashed.
const MAX_PENDING_BYTES: usize = 1 << 20;

/// The first bytes of a stream, up to this number, are hashed inline. Waking a thread would cost as much, and short
/// streams then never wait.
const INLINE_BYTES: usize = 64 * 1024;

/// How long data may wait for other streams, for each of its bytes: 42 ms for 4 MiB.
const DELAY_PER_BYTE: Duration = Duration::from_nanos(10);

/// An MD5 in progress, computed by [`Hashers`](crate::Hashers). Dropping it discards its pending bytes.
pub struct Md5Stream {
    /// The state, until it has moved to the pool.
    inline: Option<Md5>,
    inline_bytes: usize,
    /// The pool's threads, and the stream's ID there.
    threads: Option<(Arc<HasherThreads>, u64)>,
}

impl Md5Stream {
    pub(super) fn new(md5: Md5, threads: Option<Arc<HasherThreads>>) -> Self {
        let threads = threads.map(|threads| {
            let mut state = threads.pool.state.lock();
            state.next_id += 1;
            let id = state.next_id;
            let stream = StreamState {
                md5: None,
                pieces: VecDeque::new(),
                pending_bytes: 0,
                updated_at: Instant::now(),
                waiter: None,
            };
            state.idle.insert((stream.updated_at, id));
            state.streams.insert(id, stream);
            drop(state);
            (threads, id)
        });
        Self { inline: Some(md5), inline_bytes: 0, threads }
    }

    /// Appends data, which is kept without copying until it is hashed. Waits while too much of this stream is pending.
    /// A call that is cancelled while waiting appends nothing.
    pub async fn update(&mut self, data: Bytes) {
        self.wait_for_pending(MAX_PENDING_BYTES, MAX_PENDING_BYTES / 2).await;
        self.push(vec![data]);
    }

    /// Appends a batch of data without waiting, for a caller that limits its memory itself. It should have room for
    /// three batches: one is due as soon as the next has come.
    pub fn push(&mut self, batch: Vec<Bytes>) {
        let bytes: usize = batch.iter().map(Bytes::len).sum();
        if let Some(md5) = &mut self.inline
            && (self.threads.is_none() || self.inline_bytes + bytes <= INLINE_BYTES)
        {
            self.inline_bytes = self.inline_bytes.saturating_add(bytes);
            batch.iter().for_each(|piece| md5.update(piece));
            return;
        }
        let Some((threads, id)) = self.threads.as_ref().filter(|_| bytes > 0) else { return };
        let mut guard = threads.pool.state.lock();
        let state = &mut *guard;
        let Some(stream) = state.streams.get_mut(id) else { return };
        let now = Instant::now();
        if let Some(md5) = self.inline.take() {
            stream.md5 = Some(md5);
        }
        if stream.pending_bytes == 0 {
            state.idle.remove(&(stream.updated_at, *id));
            state.queue.push_back(*id);
        }
        stream.pending_bytes += bytes;
        if stream.pending_bytes >= MAX_PENDING_BYTES / 2 {
            stream.pieces.iter_mut().for_each(|(_, due)| *due = now);
        }
        let due = now + DELAY_PER_BYTE * u32::try_from(bytes).unwrap_or(u32::MAX);
        let pieces = batch.into_iter().filter(|piece| !piece.is_empty());
        stream.pieces.extend(pieces.map(|piece| (piece, due)));
        stream.updated_at = now;
        threads.pool.notify(guard);
    }

    /// Returns at once if fewer than `limit` bytes are pending. Otherwise they are due, and it waits until at most `low`
    /// are left.
    async fn wait_for_pending(&self, limit: usize, low: usize) {
        let Some((threads, id)) = self.threads.as_ref().filter(|_| self.inline.is_none()) else {
            return;
        };
        poll_fn(|context| {
            let mut state = threads.pool.state.lock();
            let stream = state.streams.get_mut(id);
            let Some(stream) = stream.filter(|stream| stream.pending_bytes >= limit) else {
                return Poll::Ready(());
            };
            let now = Instant::now();
            stream.pieces.iter_mut().for_each(|(_, due)| *due = now);
            stream.waiter = Some((low, context.waker().clone()));
            threads.pool.notify(state);
            Poll::Pending
        })
        .await;
    }

    /// Waits until all data is hashed, and returns the digest.
    pub async fn finish(self) -> [u8; 16] {
        self.into_state().await.finish()
    }

    /// Waits until all data is hashed, and returns the state of the hashes.
    pub async fn into_state(mut self) -> Md5 {
        self.wait_for_pending(1, 0).await;
        let md5 = self.inline.take().or_else(|| self.leave_pool()?.md5);
        md5.expect("no thread has the state of a stream without pending bytes")
    }

    fn leave_pool(&mut self) -> Option<StreamState> {
        let (threads, id) = self.threads.take()?;
        let mut state = threads.pool.state.lock();
        let stream = state.streams.remove(&id)?;
        if !state.idle.remove(&(stream.updated_at, id)) {
            state.queue.retain(|queued| *queued != id);
        }
        threads.pool.notify(state);
        Some(stream)
    }
}

impl Drop for Md5Stream {
    fn drop(&mut self) {
        self.leave_pool();
    }
}

impl fmt::Debug for Md5Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Md5Stream").finish_non_exhaustive()
    }
}
