//! Sending a chunk's stored bytes.

use super::{
    ChunkHttpError,
    response::{BYTES_UNIT, header_text},
};
use crate::{
    VolumeError,
    engine::{
        ChunkReader, READ_BYTES,
        health::{HealthMonitor, RequestGuard},
    },
    volume::Volume,
};
use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt, future::ready, stream};
use http::{HeaderValue, Response, StatusCode, header, request::Parts};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use model::ChunkName;
use std::{ops::Range, sync::Arc};
use stripe::FULL_BLOCK_BYTES;
use tokio::task::coop::cooperative;
use transport::{Body, InProcessMarker, SHORT_READ, SHORT_READ_BYTES, full_body};

/// Reads in flight or waiting to be sent, per request: one is sent while the next is read.
const READS_AHEAD: usize = 2;

pub(super) async fn get(
    volume: &Arc<Volume>,
    name: ChunkName,
    request: &Parts,
) -> Result<Response<Body>, ChunkHttpError> {
    let (in_flight, headers) = (volume.health().admit()?, &request.headers);
    let requested = header_text(headers, &header::RANGE)?.map(RequestedRange::parse).transpose()?;
    if let Some(RequestedRange::From(first, Some(last))) = requested
        && last - first < SHORT_READ_BYTES as u64
        && headers.contains_key(SHORT_READ)
    {
        return get_short(volume, name, first, (last - first) as usize + 1).await;
    }
    let reader = volume.health().unless_reads_hang(volume.engine()?.get(&name)).await?;
    let total = reader.bytes();
    let range = match requested {
        Some(requested) => {
            requested.resolve(total).ok_or_else(|| ChunkHttpError::out_of_range(total))?
        }
        None => 0..total,
    };
    reader.hint_range(range.clone());
    let piece_bytes = volume.health().buffer_bytes().min(READ_BYTES);
    // A receiver in this process verifies each block while it is in the CPU cache. A socket needs larger writes.
    let is_in_process = request.extensions.get::<InProcessMarker>().is_some();
    let cached_piece_bytes = if is_in_process { FULL_BLOCK_BYTES } else { piece_bytes };
    let pieces =
        read(volume.health().clone(), reader, range.clone(), cached_piece_bytes, piece_bytes);
    let frames = frames(volume.clone(), pieces, in_flight);
    Ok(data_response(StreamBody::new(frames).boxed_unsync(), range, requested.map(|_| total)))
}

async fn get_short(
    volume: &Volume,
    name: ChunkName,
    first: u64,
    bytes: usize,
) -> Result<Response<Body>, ChunkHttpError> {
    let (read, total) = volume.engine()?.read_short(&name, first, bytes).await?;
    let length = read.len() as u64;
    if length == 0 {
        return Err(ChunkHttpError::out_of_range(total));
    }
    metrics::counter!("cairn_chunk_get_bytes_total").increment(length);
    Ok(data_response(full_body(read), first..first + length, Some(total)))
}

/// The response with an entire chunk (200), or with a range of it (206) if `complete_length`, the chunk's length, is
/// given.
fn data_response(body: Body, range: Range<u64>, complete_length: Option<u64>) -> Response<Body> {
    metrics::counter!("cairn_chunk_gets_total").increment(1);
    let length = range.end - range.start;
    let mut response = Response::new(body);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_LENGTH, length.into());
    headers.insert(header::ACCEPT_RANGES, BYTES_UNIT);
    let octets = HeaderValue::from_static("application/octet-stream");
    headers.insert(header::CONTENT_TYPE, octets);
    if let Some(total) = complete_length {
        let content_range =
            format!("bytes {}-{}/{total}", range.start, range.end.saturating_sub(1));
        headers.extend(HeaderValue::from_str(&content_range).map(|v| (header::CONTENT_RANGE, v)));
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
    }
    response
}

/// Reads a range: from the page cache without a blocking thread, and after the first miss from the disk.
fn read(
    health: Arc<HealthMonitor>,
    reader: Arc<dyn ChunkReader>,
    range: Range<u64>,
    cached_piece_bytes: usize,
    piece_bytes: usize,
) -> impl Stream<Item = Result<Bytes, VolumeError>> + Send {
    let mut rest = range;
    let runs = std::iter::from_fn(move || {
        let bytes = (rest.end - rest.start).min(cached_piece_bytes as u64);
        (bytes > 0).then(|| match reader.read_cached(rest.start, bytes as usize) {
            Some(piece) => {
                rest.start += bytes;
                stream::once(cooperative(ready(Ok(piece)))).left_stream()
            }
            None => {
                read_ahead(health.clone(), reader.clone(), std::mem::take(&mut rest), piece_bytes)
                    .right_stream()
            }
        })
    });
    stream::iter(runs).flatten()
}

/// Reads a range from the disk, a little ahead of the receiver.
fn read_ahead(
    health: Arc<HealthMonitor>,
    reader: Arc<dyn ChunkReader>,
    range: Range<u64>,
    piece_bytes: usize,
) -> impl Stream<Item = Result<Bytes, VolumeError>> + Send {
    let mut rest = range;
    let pieces = std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let (start, reader, health) = (rest.start, reader.clone(), health.clone());
        let (bytes, read) = reader.read_long(rest.clone()).unwrap_or_else(|| {
            let bytes = (rest.end - start).min(piece_bytes as u64) as usize;
            (bytes, async move { reader.read(start, bytes).await }.boxed())
        });
        rest.start += bytes as u64;
        Some(async move { health.unless_reads_hang(read).await })
    });
    stream::iter(pieces).buffered(READS_AHEAD).then(|read| async move {
        if read.is_err() {
            // Let the connection send the headers first, or the receiver would take the server for unreachable.
            tokio::task::yield_now().await;
        }
        read
    })
}

/// The frames of a response. An error ends the stream and breaks the connection, so the receiver sees a body shorter
/// than its `content-length`.
fn frames(
    volume: Arc<Volume>,
    pieces: impl Stream<Item = Result<Bytes, VolumeError>> + Send,
    in_flight: RequestGuard,
) -> impl Stream<Item = Result<Frame<Bytes>, transport::BoxError>> + Send {
    // The stream is polled after the handler has returned.
    let request = tracing::Span::current();
    let sent = metrics::counter!("cairn_chunk_get_bytes_total");
    pieces.map(move |read: Result<Bytes, VolumeError>| {
        // The request counts as in flight until its last bytes are handed over.
        let _ = &in_flight;
        match read {
            Ok(bytes) => {
                sent.increment(bytes.len() as u64);
                Ok(Frame::data(bytes))
            }
            Err(error) => {
                let _request = request.enter();
                tracing::warn!(%error, source = std::error::Error::source(&error), "cannot read a chunk");
                // The receiver cannot distinguish a bad sector from a broken connection, so this server reports the
                // chunk.
                if let VolumeError::Read { chunk, .. } = &error {
                    volume.report_lost(*chunk);
                }
                Err(error.into())
            }
        }
    })
}

/// A requested range: `bytes=a-b`, `bytes=a-` or `bytes=-n`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RequestedRange {
    From(u64, Option<u64>),
    Last(u64),
}

impl RequestedRange {
    fn parse(text: &str) -> Result<Self, ChunkHttpError> {
        let invalid =
            || ChunkHttpError::invalid("the range must be one of bytes=a-b, bytes=a-, bytes=-n");
        let number = |text: &str| {
            let digits = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
            digits.then(|| text.parse::<u64>().ok()).flatten().ok_or_else(invalid)
        };
        let (first, last) =
            text.strip_prefix("bytes=").and_then(|r| r.split_once('-')).ok_or_else(invalid)?;
        match (first, last) {
            ("", last) => Ok(Self::Last(number(last)?)),
            (first, "") => Ok(Self::From(number(first)?, None)),
            (first, last) => {
                let (first, last) = (number(first)?, number(last)?);
                if first > last {
                    return Err(invalid());
                }
                Ok(Self::From(first, Some(last)))
            }
        }
    }

    /// Resolves the range for a chunk of `total` bytes; `None` if it selects no byte.
    fn resolve(self, total: u64) -> Option<Range<u64>> {
        let range = match self {
            Self::From(first, last) => {
                first..last.map_or(total, |last| last.saturating_add(1)).min(total)
            }
            Self::Last(bytes) => total.saturating_sub(bytes)..total,
        };
        (range.start < range.end).then_some(range)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_follow_http_semantics() {
        let within = |text: &str, total| RequestedRange::parse(text).unwrap().resolve(total);
        assert_eq!(within("bytes=0-0", 10), Some(0..1));
        assert_eq!(within("bytes=3-", 10), Some(3..10));
        assert_eq!(within("bytes=3-100", 10), Some(3..10));
        assert_eq!(within("bytes=-4", 10), Some(6..10));
        assert_eq!(within("bytes=-40", 10), Some(0..10));
        assert_eq!(within("bytes=10-", 10), None);
        assert_eq!(within("bytes=-0", 10), None);
        assert_eq!(within("bytes=0-18446744073709551615", 10), Some(0..10));
        for bad in [
            "",
            "bytes=",
            "bytes=-",
            "bytes=a-b",
            "bytes=2-1",
            "bytes=0-1,3-4",
            "items=0-1",
            "bytes=+1-2",
            "bytes=1-18446744073709551616",
        ] {
            assert!(RequestedRange::parse(bad).is_err(), "{bad}");
        }
    }
}
