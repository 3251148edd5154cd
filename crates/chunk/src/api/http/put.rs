//! Receiving a chunk, which is verified while it streams and written unchanged.

use super::{
    ChunkHttpError,
    response::{ORIGIN, created, header_text},
};
use crate::volume::Volume;
use bytes::Bytes;
use http::{HeaderMap, Response, header};
use http_body::Body as HttpBody;
use http_body_util::BodyExt;
use model::{BlobId, ChunkName, Error};
use std::{pin::Pin, time::Duration};
use stripe::{ChunkVerifier, MAX_CHUNK_BYTES, VerifyError};
use transport::Body;

/// The timeout for a stalled body.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) async fn put<B>(
    volume: &Volume,
    name: ChunkName,
    headers: &HeaderMap,
    body: &mut Pin<Box<B>>,
) -> Result<Response<Body>, ChunkHttpError>
where
    B: HttpBody<Data = Bytes> + Send,
    B::Error: std::fmt::Display + Send,
{
    let origin = match header_text(headers, &ORIGIN)? {
        Some(text) => text.parse::<BlobId>()?,
        None => name.blob,
    };
    let content_length = header_text(headers, &header::CONTENT_LENGTH)?;
    let content_length = content_length.map(str::parse::<u64>).transpose();
    let content_length =
        content_length.map_err(|_| ChunkHttpError::invalid("content-length is not a number"))?;
    if content_length.is_some_and(|bytes| bytes > MAX_CHUNK_BYTES) {
        return Err(ChunkHttpError::too_large(VerifyError::TooLong.to_string()));
    }
    let _in_flight = volume.health().admit_change()?;
    let mut writer = volume.engine()?.put(&name, content_length).await?;
    let mut verifier = ChunkVerifier::new(&name, origin);
    // Data that arrives during a write waits in the socket. A second batch would double the memory, which with
    // many streams is better spent on larger batches and fewer thread switches.
    loop {
        let ReceivedBatch { batch, ended } = receive(volume, body, &mut verifier).await?;
        if !ended {
            writer.write(batch).await?;
            continue;
        }
        // Nothing is durable before the final check, so a chunk that fails it never existed.
        let verified = verifier.finish().map_err(verify_error)?;
        writer.finish(batch).await?;
        metrics::counter!("cairn_chunk_puts_total").increment(1);
        metrics::counter!("cairn_chunk_put_bytes_total").increment(verified.bytes);
        return Ok(created(verified.bytes));
    }
}

struct ReceivedBatch {
    batch: Vec<Bytes>,
    ended: bool,
}

/// Receives and checks the next batch.
async fn receive<B>(
    volume: &Volume,
    body: &mut Pin<Box<B>>,
    verifier: &mut ChunkVerifier,
) -> Result<ReceivedBatch, ChunkHttpError>
where
    B: HttpBody<Data = Bytes> + Send,
    B::Error: std::fmt::Display + Send,
{
    // Large enough to amortize the switch to a blocking thread and the system call.
    let batch_bytes = volume.health().batch_bytes();
    let (mut batch, mut bytes) = (Vec::new(), 0);
    while bytes < batch_bytes {
        let frame = tokio::time::timeout(STALL_TIMEOUT, body.frame()).await;
        let frame = frame.map_err(|_| {
            ChunkHttpError::from(Error::unavailable(format!(
                "the body stalled for {STALL_TIMEOUT:?}"
            )))
        })?;
        let Some(frame) = frame else { return Ok(ReceivedBatch { batch, ended: true }) };
        let frame = frame.map_err(|e| {
            ChunkHttpError::invalid(format!("the request body was interrupted: {e}"))
        })?;
        // Trailers are ignored.
        let Ok(data) = frame.into_data() else { continue };
        bytes += data.len();
        verifier.push(data.clone()).map_err(verify_error)?;
        batch.push(data);
    }
    Ok(ReceivedBatch { batch, ended: false })
}

/// Discards the rest of a rejected body in the background, within limits. Otherwise the connection would be
/// reset with unread bytes, and the client could lose the response.
pub(super) fn drain<B>(mut body: Pin<Box<B>>)
where
    B: HttpBody<Data = Bytes> + Send + 'static,
    B::Error: Send,
{
    // A whole chunk, because some clients read the response only after sending everything.
    const MAX_DRAIN_BYTES: u64 = MAX_CHUNK_BYTES;
    const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
    if body.is_end_stream() {
        return;
    }
    tokio::spawn(tokio::time::timeout(DRAIN_TIMEOUT, async move {
        let mut bytes = 0;
        while let Some(Ok(frame)) = body.frame().await {
            bytes += frame.data_ref().map_or(0, |data| data.len() as u64);
            if bytes > MAX_DRAIN_BYTES {
                break;
            }
            // Yield, or an endless body that is always ready would starve other tasks.
            tokio::task::consume_budget().await;
        }
    }));
}

fn verify_error(error: VerifyError) -> ChunkHttpError {
    let message = format!("nothing was stored: {error}");
    match error {
        VerifyError::TooLong => ChunkHttpError::too_large(message),
        VerifyError::Block(_) | VerifyError::Footer(_) => ChunkHttpError::invalid(message),
    }
}
