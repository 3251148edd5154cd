//! A timeout for clients that connect and send nothing.

use crate::Io;
use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::Sleep,
};

/// The length of the HTTP/2 preface. After this many bytes the server knows the HTTP version, and that version's own
/// timeouts apply.
const PREFACE_BYTES: usize = 24;

/// A connection that fails if its first bytes do not arrive within a timeout.
pub(crate) struct PrefaceTimeout<I> {
    io: I,
    read: usize,
    deadline: Pin<Box<Sleep>>,
}

impl<I: Io> PrefaceTimeout<I> {
    pub(crate) fn new(io: I, timeout: Duration) -> Self {
        Self { io, read: 0, deadline: Box::pin(tokio::time::sleep(timeout)) }
    }
}

impl<I: Io> AsyncRead for PrefaceTimeout<I> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.read >= PREFACE_BYTES {
            return Pin::new(&mut self.io).poll_read(cx, buf);
        }
        if self.deadline.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.io).poll_read(cx, buf))?;
        self.read += buf.filled().len() - before;
        Poll::Ready(Ok(()))
    }
}

impl<I: Io> AsyncWrite for PrefaceTimeout<I> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, bufs)
    }
    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test(start_paused = true)]
    async fn only_an_incomplete_preface_times_out() {
        let timeout = Duration::from_millis(50);
        for sent in [0, 5, PREFACE_BYTES] {
            let (mut client_end, server_end) = tokio::io::duplex(64);
            let mut connection = PrefaceTimeout::new(server_end, timeout);
            client_end.write_all(&[b'P'; PREFACE_BYTES][..sent]).await.unwrap();
            let mut received = vec![0; sent];
            connection.read_exact(&mut received).await.unwrap();
            let more = tokio::time::timeout(4 * timeout, connection.read_u8()).await;
            match more {
                Ok(result) => {
                    assert_eq!(result.unwrap_err().kind(), io::ErrorKind::TimedOut);
                    assert!(sent < PREFACE_BYTES);
                }
                Err(_) => assert_eq!(sent, PREFACE_BYTES),
            }
        }
    }
}
