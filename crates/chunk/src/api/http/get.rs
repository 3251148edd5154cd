//! Sending a chunk's stored bytes.

use super::{
    ChunkHttpError,
    response::{BYTES_UNIT, header_text},
};
use crate::{
    VolumeError,
    engine::{ChunkReader, health::RequestGuard},
    volume::Volume,
};
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use http::{HeaderMap, HeaderValue, Response, StatusCode, header};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use model::ChunkName;
use std::{ops::Range, sync::Arc};
use transport::{Body, SHORT_READ, SHORT_READ_BYTES, full_body};

/// Reads in flight or waiting to be sent, per request: one is sent while the next is read.
const READS_AHEAD: usize = 2;

pub(super) async fn get(
    volume: &Arc<Volume>,
    name: ChunkName,
    headers: &HeaderMap,
) -> Result<Response<Body>, ChunkHttpError> {
    let in_flight = volume.health().admit()?;
    let requested = header_text(headers, &header::RANGE)?.map(RequestedRange::parse).transpose()?;
    if let Some(RequestedRange::From(first, Some(last))) = requested
        && last - first < SHORT_READ_BYTES as u64
        && headers.contains_key(SHORT_READ)
    {
        return get_short(volume, name, first, (last - first) as usize + 1).await;
    }
    let reader = volume.engine()?.get(&name).await?;
    let total = reader.bytes();
    let range = match requested {
        Some(requested) => {
            requested.resolve(total).ok_or_else(|| ChunkHttpError::out_of_range(total))?
        }
        None => 0..total,
    };
    reader.hint_read_end(range.end);
    let frames = read(volume.clone(), reader, range.clone(), in_flight);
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

/// Streams a range, with a little read-ahead. An error ends the stream and breaks the connection, so the
/// receiver sees a body shorter than its `content-length`.
fn read(
    volume: Arc<Volume>,
    reader: Arc<dyn ChunkReader>,
    range: Range<u64>,
    in_flight: RequestGuard,
) -> impl Stream<Item = Result<Frame<Bytes>, transport::BoxError>> + Send {
    // The stream is polled after the handler has returned.
    let request = tracing::Span::current();
    let piece_bytes = volume.health().buffer_bytes();
    let pieces = range.clone().step_by(piece_bytes).map(move |start| {
        let bytes = (range.end - start).min(piece_bytes as u64) as usize;
        let reader = reader.clone();
        async move { reader.read(start, bytes).await }
    });
    let reads = stream::iter(pieces).buffered(READS_AHEAD).then(|read| async move {
        if read.is_err() {
            // Let the connection send the headers first, or the receiver would take the server for unreachable.
            tokio::task::yield_now().await;
        }
        read
    });
    reads.map(move |read: Result<Bytes, VolumeError>| {
        // The request counts as in flight until its last bytes are handed over.
        let _ = &in_flight;
        match read {
            Ok(bytes) => {
                let sent = metrics::counter!("cairn_chunk_get_bytes_total");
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
