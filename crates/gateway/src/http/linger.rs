//! Lingering close, for responses sent before the request body was read.
//!
//! Many clients send the whole body before they read the response. Closing a socket with unread bytes resets
//! the connection, and such a client then sees an error instead of the status. So a small remainder is read,
//! and the connection is kept. With a larger one, the response has `Connection: close`, and [`close`] shuts down
//! the write side, then discards input until the client closes too. Requests that the HTTP parser rejects are
//! handled the same way, since their remaining length is unknown.

use crate::http::pace::Pace;
use bytes::Bytes;
use http::{HeaderValue, Request, Response, header};
use http_body::{Body as HttpBody, Frame, SizeHint};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use std::{
    cell::RefCell,
    future::{Future, poll_fn},
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf},
    sync::oneshot,
    time::timeout,
};
use transport::{
    Body,
    activity::{RequestProgress, Wait, WaitGuard},
};

/// The largest remainder of a body that is read and discarded (drained) to keep the connection open.
const MAX_DRAIN_BYTES: u64 = 64 * 1024;

/// The timeout for draining that remainder, which delays the response.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum number of bytes discarded while closing. It is above the request limit of 5 GiB, so a client that
/// exceeds that limit still receives the error, while an endless body is cut off. A lower bound would save no traffic,
/// since the client can repeat its request.
const MAX_DISCARD_BYTES: u64 = 64 << 30;

thread_local! {
    /// A shared discard buffer, so that thousands of rejected uploads do not need one each.
    static DISCARD_BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; 64 * 1024]);
}

/// Whether the client of a connection may still be sending a body that nobody reads. A connection
/// and its requests share it.
#[derive(Clone, Default)]
pub struct UnreadFlag(Arc<AtomicBool>);

impl UnreadFlag {
    fn set(&self) {
        self.0.store(true, Ordering::Release);
    }

    /// Whether a response was sent before its request was fully read.
    pub fn get(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

/// The body of a request. If it is dropped before its end, the remainder is passed back to [`handle`].
pub struct RequestBody {
    /// The limit that the reader of this body keeps.
    pub pace: Option<Arc<dyn Pace>>,
    pub progress: Arc<RequestProgress>,
    /// Open while the reader waits for the next frame.
    client_wait: Option<WaitGuard>,
    /// `None` once the body has ended.
    incoming: Option<Incoming>,
    /// Whether the client is still waiting for `100 Continue`.
    awaits_continue: bool,
    return_to: Option<oneshot::Sender<Incoming>>,
    unread: UnreadFlag,
}

/// Handles a request with `serve`, then drains the unread body or marks the connection for closing.
pub async fn handle<F>(
    request: Request<Incoming>,
    unread: UnreadFlag,
    progress: Arc<RequestProgress>,
    serve: impl FnOnce(Request<RequestBody>) -> F,
) -> Response<Body>
where
    F: Future<Output = Response<Body>>,
{
    let (return_to, mut rest) = oneshot::channel();
    let awaits_continue = request.headers().contains_key(header::EXPECT);
    let body = |incoming| RequestBody {
        pace: None,
        progress,
        client_wait: None,
        incoming: Some(incoming),
        awaits_continue,
        return_to: Some(return_to),
        unread: unread.clone(),
    };
    let mut response = serve(request.map(body)).await;
    // A body that is dropped after this point cannot be drained.
    rest.close();
    if let Ok(rest) = rest.try_recv()
        && !drain_small(rest).await
    {
        unread.set();
    }
    if unread.get() {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// Drains a small remainder of a body within the timeout, and returns whether that succeeded.
async fn drain_small(mut body: Incoming) -> bool {
    if body.size_hint().exact().is_none_or(|left| left > MAX_DRAIN_BYTES) {
        return false;
    }
    let read = async {
        while let Some(Ok(_)) = body.frame().await {}
        body.is_end_stream()
    };
    timeout(DRAIN_TIMEOUT, read).await.unwrap_or(false)
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let Some(incoming) = &mut self.incoming else { return Poll::Ready(None) };
        let frame = Pin::new(incoming).poll_frame(cx);
        // Polling the body makes hyper send `100 Continue`.
        self.awaits_continue = false;
        let Poll::Ready(frame) = frame else {
            if self.client_wait.is_none() {
                self.client_wait = Some(self.progress.wait(Wait::Client));
            }
            return Poll::Pending;
        };
        self.client_wait = None;
        match &frame {
            Some(Ok(frame)) => {
                self.progress.add_received(frame.data_ref().map_or(0, |data| data.len() as u64));
            }
            Some(Err(_)) => {
                self.incoming = None;
                self.unread.set();
            }
            None => self.incoming = None,
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.incoming.as_ref().is_none_or(Incoming::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.incoming.as_ref().map_or_else(|| SizeHint::with_exact(0), Incoming::size_hint)
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        let Some(rest) = self.incoming.take().filter(|body| !body.is_end_stream()) else { return };
        let return_to = self.return_to.take().filter(|_| !self.awaits_continue);
        // After the response, the remainder can no longer be drained.
        if return_to.is_none_or(|return_to| return_to.send(rest).is_err()) {
            self.unread.set();
        }
    }
}

/// A borrowed stream. Hyper owns a connection until it ends; dropping this wrapper returns the stream, so that it can
/// still be closed with [`close`].
pub struct LentStream<S> {
    /// `None` once the stream was returned.
    stream: Option<S>,
    return_to: Option<oneshot::Sender<S>>,
}

/// Wraps a stream. The receiver gets it when the wrapper is dropped.
pub fn lend<S>(stream: S) -> (LentStream<S>, oneshot::Receiver<S>) {
    let (return_to, returned) = oneshot::channel();
    (LentStream { stream: Some(stream), return_to: Some(return_to) }, returned)
}

impl<S: Unpin> LentStream<S> {
    pub fn get_ref(&self) -> &S {
        self.stream.as_ref().expect("the stream is present until the wrapper is dropped")
    }

    fn stream(&mut self) -> Pin<&mut S> {
        Pin::new(self.stream.as_mut().expect("the stream is present until the wrapper is dropped"))
    }
}

impl<S> Drop for LentStream<S> {
    fn drop(&mut self) {
        if let (Some(stream), Some(return_to)) = (self.stream.take(), self.return_to.take()) {
            // If the receiver is gone, this closes the stream.
            let _ = return_to.send(stream);
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for LentStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.stream().poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for LentStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream().poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.stream().poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.as_ref().is_some_and(AsyncWrite::is_write_vectored)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_shutdown(cx)
    }
}

/// Closes a connection whose client may still be sending: shuts down the write side, then discards input until the
/// client closes, is idle for `idle_timeout`, or has sent `MAX_DISCARD_BYTES`.
pub async fn close(mut stream: impl AsyncRead + AsyncWrite + Unpin, idle_timeout: Duration) {
    // Hyper has already shut down the write side if it sent a response. Repeating that is harmless.
    let _ = stream.shutdown().await;
    let mut discard = |cx: &mut Context<'_>| {
        DISCARD_BUFFER.with_borrow_mut(|bytes| {
            let mut buffer = ReadBuf::new(bytes);
            let read = Pin::new(&mut stream).poll_read(cx, &mut buffer);
            read.map_ok(|()| buffer.filled().len())
        })
    };
    let mut left = MAX_DISCARD_BYTES;
    while left > 0
        && let Ok(Ok(count @ 1..)) = timeout(idle_timeout, poll_fn(&mut discard)).await
    {
        left = left.saturating_sub(count as u64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{
        io::{AsyncReadExt, duplex, join, sink},
        time::{Instant, sleep},
    };

    const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

    #[tokio::test(start_paused = true)]
    async fn client_receives_the_response_after_a_long_upload() {
        let (server, mut client) = duplex(1000);
        let (mut lent, returned) = lend(server);
        let server = async {
            lent.write_all(b"no").await.unwrap();
            drop(lent);
            close(returned.await.unwrap(), IDLE_TIMEOUT).await;
        };
        let client = async {
            for _ in 0..100 {
                client.write_all(&[0; 10_000]).await.unwrap();
                sleep(IDLE_TIMEOUT / 2).await;
            }
            let mut response = Vec::new();
            client.read_to_end(&mut response).await.unwrap();
            drop(client);
            response
        };
        let started = Instant::now();
        let ((), response) = tokio::join!(server, client);
        assert_eq!(response, b"no");
        assert_eq!(started.elapsed(), IDLE_TIMEOUT * 50, "the connection ends with the client");
    }

    #[tokio::test(start_paused = true)]
    async fn idle_client_is_disconnected() {
        let (server, _client) = duplex(1000);
        let started = Instant::now();
        close(server, IDLE_TIMEOUT).await;
        assert_eq!(started.elapsed(), IDLE_TIMEOUT);
    }

    /// A client that sends forever, with the number of bytes read from it.
    struct EndlessClient<'a>(&'a mut u64);

    impl AsyncRead for EndlessClient<'_> {
        fn poll_read(
            mut self: Pin<&mut Self>,
            _cx: &mut Context<'_>,
            buffer: &mut ReadBuf<'_>,
        ) -> Poll<io::Result<()>> {
            let count = buffer.initialize_unfilled().len();
            buffer.advance(count);
            *self.0 += count as u64;
            Poll::Ready(Ok(()))
        }
    }

    #[tokio::test]
    async fn endless_body_is_cut_off() {
        let mut read = 0;
        close(join(EndlessClient(&mut read), sink()), IDLE_TIMEOUT).await;
        assert_eq!(read, MAX_DISCARD_BYTES);
    }
}
