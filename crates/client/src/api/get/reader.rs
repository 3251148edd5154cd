//! A seekable reader: a series of range reads of one located version.

use super::OpenObject;
use crate::{Download, Error};
use bytes::Bytes;
use futures::StreamExt;
use model::{BLOCK_BYTES, MAX_SMALL_BYTES, Object};
use std::{
    fmt,
    io::{self, SeekFrom},
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncBufRead, AsyncRead, AsyncSeek, ReadBuf};

/// The least that a request covers. A chunk server reads and verifies whole blocks anyway.
const MIN_REQUEST_BYTES: u64 = BLOCK_BYTES;

/// How much longer each request of a sequential read is than the one before.
const REQUEST_GROWTH: u64 = 4;

/// The length at which requests stop growing. It costs no memory: a download reads only a few stripes ahead.
const MAX_REQUEST_BYTES: u64 = 256 << 20;

/// After a seek this far ahead, discarding the bytes in between is cheaper than a new request. It also lets the reader
/// reach any byte of a small object, which is requested from its start.
const MAX_SKIP_BYTES: u64 = MAX_SMALL_BYTES;

impl OpenObject {
    /// Returns a seekable reader of this version, at its first byte. Sends no request.
    pub fn reader(&self) -> ObjectReader {
        ObjectReader {
            opened: self.clone(),
            position: 0,
            buffer: Bytes::new(),
            buffer_start: 0,
            download: None,
            request_end: 0,
            request_bytes: 0,
        }
    }
}

/// Reads one version of an object like a file, from [`OpenObject::reader`].
///
/// The reader stays with the version that was opened. After an overwrite, a truncation or a deletion, it returns that
/// version's bytes or an error, and never other bytes. It does not see appended bytes. After an error, the next read tries
/// again at the same position.
///
/// A seek sends no request, and may go beyond the end. The read after it requests as much as its buffer holds, and at least
/// 64 KiB. While reading goes on in order, each request is four times as long as the last, up to 256 MiB. Data is
/// verified by the checksums of its blocks; a [`Download`] of a whole object also verifies the object's hash.
///
/// ```no_run
/// use std::io::SeekFrom;
/// use tokio::io::{AsyncReadExt, AsyncSeekExt};
///
/// # async fn example(tables: cairn_client::InContainer) -> Result<(), Box<dyn std::error::Error>> {
/// let mut reader = tables.get_object(&"sales.parquet".parse()?).open().await?.reader();
/// reader.seek(SeekFrom::End(-8)).await?;
/// let footer_bytes = reader.read_u32_le().await?;
/// # Ok(())
/// # }
/// ```
pub struct ObjectReader {
    opened: OpenObject,
    /// The offset of the next byte for the caller.
    position: u64,
    /// The bytes that arrived last. `download` continues at their end.
    buffer: Bytes,
    buffer_start: u64,
    /// The last request, until all its bytes have arrived or it has failed.
    download: Option<Download>,
    request_end: u64,
    request_bytes: u64,
}

impl fmt::Debug for ObjectReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ObjectReader")
            .field("object", &self.object().entry.name)
            .field("position", &self.position)
            .finish_non_exhaustive()
    }
}

impl ObjectReader {
    /// The version's metadata, with its size.
    pub fn object(&self) -> &Object {
        self.opened.object()
    }

    fn size(&self) -> u64 {
        self.object().entry.size
    }

    fn buffer_end(&self) -> u64 {
        self.buffer_start + self.buffer.len() as u64
    }

    /// Whether the position is at most a short skip beyond the bytes that have arrived.
    fn is_sequential(&self) -> bool {
        self.position.checked_sub(self.buffer_end()).is_some_and(|gap| gap <= MAX_SKIP_BYTES)
    }

    /// Returns the bytes from the position on that have arrived; none at the end. The caller has room for `wanted`.
    fn poll_bytes(&mut self, cx: &mut Context<'_>, wanted: u64) -> Poll<Result<&[u8], Error>> {
        if self.position >= self.size() {
            return Poll::Ready(Ok(&[]));
        }
        while !(self.buffer_start..self.buffer_end()).contains(&self.position) {
            let is_on_its_way = self.is_sequential() && self.position < self.request_end;
            let mut download = match self.download.take().filter(|_| is_on_its_way) {
                Some(download) => download,
                None => self.request(wanted)?,
            };
            let Poll::Ready(next) = download.poll_next_unpin(cx) else {
                self.download = Some(download);
                return Poll::Pending;
            };
            let bytes = next.ok_or_else(|| Error::internal("a read ended before its range"))??;
            self.buffer_start = self.buffer_end();
            self.buffer = bytes;
            self.download = (self.buffer_end() < self.request_end).then_some(download);
        }
        Poll::Ready(Ok(&self.buffer[(self.position - self.buffer_start) as usize..]))
    }

    /// Starts a request that covers the position.
    fn request(&mut self, wanted: u64) -> Result<Download, Error> {
        let size = self.size();
        let grown = if self.is_sequential() { self.request_bytes * REQUEST_GROWTH } else { 0 };
        self.request_bytes = grown.max(wanted).clamp(MIN_REQUEST_BYTES, MAX_REQUEST_BYTES);
        // Any read of a small object fetches all of it.
        let range = if size <= MAX_SMALL_BYTES {
            0..size
        } else {
            self.position..self.position.saturating_add(self.request_bytes).min(size)
        };
        self.buffer = Bytes::new();
        self.buffer_start = range.start;
        self.request_end = range.end;
        self.opened.read(Some(range))
    }
}

impl AsyncRead for ObjectReader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let room = buffer.remaining();
        if room > 0 {
            let bytes = ready!(self.poll_bytes(cx, room as u64))?;
            let count = bytes.len().min(room);
            buffer.put_slice(&bytes[..count]);
            self.consume(count);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncBufRead for ObjectReader {
    fn poll_fill_buf(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<&[u8]>> {
        self.get_mut().poll_bytes(cx, 1).map_err(io::Error::from)
    }

    fn consume(mut self: Pin<&mut Self>, count: usize) {
        self.position = self.position.saturating_add(count as u64);
    }
}

impl AsyncSeek for ObjectReader {
    fn start_seek(mut self: Pin<&mut Self>, to: SeekFrom) -> io::Result<()> {
        let position = match to {
            SeekFrom::Start(offset) => Some(offset),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
            SeekFrom::End(offset) => self.size().checked_add_signed(offset),
        };
        self.position = position.ok_or_else(|| {
            let name = &self.object().entry.name;
            Error::invalid(format!("cannot seek before the start of {name}, or beyond 2^64 bytes"))
        })?;
        Ok(())
    }

    fn poll_complete(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<u64>> {
        Poll::Ready(Ok(self.position))
    }
}
