//! Detects TLS from a connection's first byte.

use super::{READ_BYTES, WRITE_BYTES};
use crate::{BoxIo, Io};
use futures::{FutureExt, future::BoxFuture};
use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, BufReader, ReadBuf};
use tokio_rustls::TlsAcceptor;

/// The first byte of a TLS handshake. No HTTP request begins with it.
const HANDSHAKE: u8 = 0x16;

/// A connection that detects TLS on its first read, so that timeouts and shutdown treat it like any other.
pub(crate) enum MaybeTlsStream {
    Opening(BoxFuture<'static, io::Result<BoxIo>>),
    Open(BoxIo),
    Failed,
}

impl MaybeTlsStream {
    /// `is_secured` is set before the first byte of a request comes through TLS.
    pub(crate) fn new(io: impl Io, acceptor: TlsAcceptor, is_secured: Arc<AtomicBool>) -> Self {
        let opening = async move {
            // Longer reads bypass this buffer.
            let mut io = BufReader::with_capacity(1, io);
            if io.fill_buf().await? != [HANDSHAKE] {
                return Ok(Box::new(io) as BoxIo);
            }
            let io = BufReader::with_capacity(READ_BYTES, io);
            let secured =
                acceptor.accept_with(io, |tls| tls.set_buffer_limit(Some(WRITE_BYTES))).await?;
            is_secured.store(true, Ordering::Release);
            Ok(Box::new(secured))
        };
        Self::Opening(opening.boxed())
    }

    fn poll_open(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Pin<&mut BoxIo>>> {
        if let Self::Opening(opening) = self {
            let opened = ready!(opening.poll_unpin(cx));
            *self = Self::Failed;
            *self = Self::Open(opened?);
        }
        Poll::Ready(match self {
            Self::Open(io) => Ok(Pin::new(io)),
            _ => Err(io::ErrorKind::NotConnected.into()),
        })
    }
}

impl AsyncRead for MaybeTlsStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?.poll_read(cx, buf)
    }
}

impl AsyncWrite for MaybeTlsStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(cx))?.poll_write(cx, buf)
    }
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?.poll_flush(cx)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(cx))?.poll_shutdown(cx)
    }
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(cx))?.poll_write_vectored(cx, bufs)
    }
    fn is_write_vectored(&self) -> bool {
        true
    }
}
