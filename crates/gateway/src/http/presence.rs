//! Whether the client of a connection still waits for its response.
//!
//! A client that has closed its connection and one that has only shut down its write side send the same FIN. Only
//! data shows the difference: a closed socket answers it with a reset. Every response begins with the same bytes, so
//! these are sent early, one at a time, and left out of the response.

use client::WaitingCaller;
use futures::{FutureExt, future::BoxFuture};
use parking_lot::Mutex;
use std::{
    future::poll_fn,
    io,
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Instant, sleep, timeout},
};

/// The start of every response, also of `100 Continue`.
const RESPONSE_PREFIX: &[u8] = b"HTTP/1.";

/// How long the reset may take: the longest round trip to a client.
const RESET_TIMEOUT: Duration = Duration::from_millis(500);
const RESET_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The interval between early bytes. The prefix then lasts about as long as a request is retried.
const PROBE_INTERVAL: Duration = Duration::from_secs(4);

/// What the kernel has received from a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SocketState {
    /// The client may send more.
    Open,
    /// The client sends nothing more, and may or may not read.
    Finished,
    /// The connection was reset, or has timed out.
    Broken,
}

/// A connection that hyper shares with its [`Presence`].
pub struct WatchedStream<S>(Arc<Mutex<Connection<S>>>);

/// The client of a connection, as its requests see it.
pub struct Presence<S>(Weak<Mutex<Connection<S>>>);

struct Connection<S> {
    stream: S,
    state_of: fn(&S) -> SocketState,
    /// Whether a request is being handled, and has no response yet.
    is_handling: bool,
    /// Whether hyper may be in the middle of a message.
    is_writing: bool,
    /// The number of bytes of the next response that were sent early.
    sent_early: usize,
    probed_at: Option<Instant>,
}

impl<S> WatchedStream<S> {
    /// Wraps a stream. `state_of` returns the state of the socket below it.
    pub fn new(stream: S, state_of: fn(&S) -> SocketState) -> (Self, Arc<Presence<S>>) {
        let connection = Arc::new(Mutex::new(Connection {
            stream,
            state_of,
            is_handling: false,
            is_writing: false,
            sent_early: 0,
            probed_at: None,
        }));
        let presence = Arc::new(Presence(Arc::downgrade(&connection)));
        (Self(connection), presence)
    }
}

impl<S> Presence<S> {
    /// Records that a handler has started, or that it has returned its response.
    pub fn set_handling(&self, is_handling: bool) {
        if let Some(connection) = self.0.upgrade() {
            let mut connection = connection.lock();
            connection.is_handling = is_handling;
            connection.probed_at = None;
        }
    }

    fn state(&self) -> SocketState {
        let Some(connection) = self.0.upgrade() else { return SocketState::Broken };
        let connection = connection.lock();
        (connection.state_of)(&connection.stream)
    }
}

impl<S: AsyncWrite + Unpin> Connection<S> {
    /// Sends a byte of the response if that is possible and due. Returns when the last one was sent.
    fn poll_probe(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Option<Instant>>> {
        let is_due = self.probed_at.is_none_or(|at| at.elapsed() >= PROBE_INTERVAL);
        if is_due
            && self.is_handling
            && !self.is_writing
            && let Some(byte) = RESPONSE_PREFIX.get(self.sent_early..=self.sent_early)
        {
            self.sent_early += ready!(Pin::new(&mut self.stream).poll_write(cx, byte))?;
            self.probed_at = Some(Instant::now());
        }
        Poll::Ready(Ok(self.probed_at))
    }
}

impl<S: AsyncWrite + Unpin + Send> WaitingCaller for Presence<S> {
    fn has_gone(&self) -> BoxFuture<'_, bool> {
        async move {
            let state = self.state();
            if state != SocketState::Finished {
                return state == SocketState::Broken;
            }
            let probe = poll_fn(|cx| match self.0.upgrade() {
                Some(connection) => connection.lock().poll_probe(cx),
                None => Poll::Ready(Ok(None)),
            });
            let probed_at = match timeout(RESET_TIMEOUT, probe).await {
                Ok(Ok(probed_at)) => probed_at,
                Ok(Err(_)) => return true,
                // The socket's buffer is full, so a closed client has been sent data already.
                Err(_) => None,
            };
            while self.state() != SocketState::Broken {
                if probed_at.is_none_or(|at| at.elapsed() >= RESET_TIMEOUT) {
                    return false;
                }
                sleep(RESET_POLL_INTERVAL).await;
            }
            true
        }
        .boxed()
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WatchedStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for WatchedStream<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut connection = self.0.lock();
        connection.is_writing = true;
        if connection.sent_early > 0 {
            let skipped = connection.sent_early.min(slices.iter().map(|slice| slice.len()).sum());
            connection.sent_early -= skipped;
            return Poll::Ready(Ok(skipped));
        }
        Pin::new(&mut connection.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.lock().stream.is_write_vectored()
    }

    /// Hyper flushes only after it has written all that it has.
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut connection = self.0.lock();
        connection.is_writing = false;
        Pin::new(&mut connection.stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_shutdown(cx)
    }
}
