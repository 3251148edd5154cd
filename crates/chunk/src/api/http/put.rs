//! Receiving a chunk, which is verified while it streams and written unchanged.

use super::{
    ChunkHttpError,
    response::{ORIGIN, created, header_text},
};
use crate::volume::Volume;
use bytes::{Buf, Bytes};
use futures::{TryFutureExt, future::try_join};
use http::{HeaderMap, Response, header};
use http_body::Body as HttpBody;
use http_body_util::BodyExt;
use model::{BlobId, ChunkName, Error};
use std::{pin::Pin, time::Duration};
use stripe::{ChunkVerifier, MAX_CHUNK_BYTES, VerifyError};
use transport::{BUFFERS, Body};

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
    let (mut batches, mut unwritten) = (BatchReader { body, frame: Bytes::new() }, Vec::new());
    loop {
        // The next batch arrives while the disk writes the previous one.
        let batch_bytes = volume.health().batch_bytes();
        let writing = writer.write(unwritten).err_into();
        let ((), batch) = try_join(writing, batches.next(batch_bytes)).await?;
        verifier.push(batch.clone()).map_err(verify_error)?;
        let is_last = batch.len() < batch_bytes;
        unwritten = Vec::from_iter((!batch.is_empty()).then_some(batch));
        if is_last {
            break;
        }
    }
    // Nothing is durable before the final check, so a chunk that fails it never existed.
    let verified = verifier.finish().map_err(verify_error)?;
    writer.finish(unwritten).await?;
    metrics::counter!("cairn_chunk_puts_total").increment(1);
    metrics::counter!("cairn_chunk_put_bytes_total").increment(verified.bytes);
    Ok(created(verified.bytes))
}

/// Copies a body into batches that start at a page boundary. The copy also releases the sender's buffers: a sender in
/// this process has fewer bytes in flight than a batch holds.
struct BatchReader<'a, B> {
    body: &'a mut Pin<Box<B>>,
    /// Received bytes that are in no batch yet.
    frame: Bytes,
}

impl<B: HttpBody<Data = Bytes, Error: std::fmt::Display>> BatchReader<'_, B> {
    /// The next `bytes` of the body, or fewer at its end.
    async fn next(&mut self, bytes: usize) -> Result<Bytes, ChunkHttpError> {
        if !self.receive().await? {
            return Ok(Bytes::new());
        }
        let (mut buffer, mut filled) = (BUFFERS.take(bytes), 0);
        while filled < bytes && self.receive().await? {
            let run = self.frame.len().min(bytes - filled);
            self.frame.copy_to_slice(&mut buffer.as_mut()[filled..filled + run]);
            filled += run;
        }
        Ok(buffer.freeze().slice(..filled))
    }

    /// Waits until `frame` has data. Returns false at the end of the body.
    async fn receive(&mut self) -> Result<bool, ChunkHttpError> {
        while self.frame.is_empty() {
            // Even an empty slice holds its buffer.
            self.frame = Bytes::new();
            let frame = tokio::time::timeout(STALL_TIMEOUT, self.body.frame()).await;
            let stalled = |_| Error::unavailable(format!("the body stalled for {STALL_TIMEOUT:?}"));
            let Some(frame) = frame.map_err(stalled)? else { return Ok(false) };
            let frame = frame.map_err(|e| {
                ChunkHttpError::invalid(format!("the request body was interrupted: {e}"))
            })?;
            // Trailers are ignored.
            self.frame = frame.into_data().unwrap_or_default();
        }
        Ok(true)
    }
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
