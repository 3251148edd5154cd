//! Receiving a chunk, which is verified while it streams and written unchanged.

use super::{
    ChunkHttpError,
    response::{ORIGIN, created, header_text},
};
use crate::volume::Volume;
use bytes::{Buf, Bytes};
use futures::{TryFutureExt, future::try_join};
use http::{Response, header, request::Parts};
use http_body::Body as HttpBody;
use http_body_util::BodyExt;
use model::{BlobId, ChunkName, Error};
use std::{pin::Pin, time::Duration};
use stripe::{ChunkVerifier, MAX_CHUNK_BYTES, VerifyError};
use transport::{BUFFERS, Body, Budget, InProcessMarker};

/// The timeout for a stalled body.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The size of the buffers that a batch consists of. With one size, every freed buffer can be reused.
const PIECE_BYTES: usize = 64 * 1024;

pub(super) async fn put<B>(
    volume: &Volume,
    name: ChunkName,
    request: &Parts,
    memory: &Budget,
    body: &mut Pin<Box<B>>,
) -> Result<Response<Body>, ChunkHttpError>
where
    B: HttpBody<Data = Bytes> + Send,
    B::Error: std::fmt::Display + Send,
{
    let origin = match header_text(&request.headers, &ORIGIN)? {
        Some(text) => text.parse::<BlobId>()?,
        None => name.blob,
    };
    let content_length = header_text(&request.headers, &header::CONTENT_LENGTH)?;
    let content_length = content_length.map(str::parse::<u64>).transpose();
    let content_length =
        content_length.map_err(|_| ChunkHttpError::invalid("content-length is not a number"))?;
    if content_length.is_some_and(|bytes| bytes > MAX_CHUNK_BYTES) {
        return Err(ChunkHttpError::too_large(VerifyError::TooLong.to_string()));
    }
    let _in_flight = volume.health().admit_change()?;
    let mut writer = volume.engine()?.put(&name, content_length).await?;
    let is_in_process = request.extensions.get::<InProcessMarker>().is_some();
    let verifier = match is_in_process {
        true => ChunkVerifier::for_own_blocks(&name, origin),
        false => ChunkVerifier::new(&name, origin),
    };
    let mut batches = BatchReader { body, verifier, frame: Bytes::new(), has_ended: false };
    let batch_bytes = || match is_in_process {
        true => volume.health().in_process_batch_bytes(memory.capacity()),
        false => volume.health().batch_bytes(),
    };
    let mut batch = batches.next(batch_bytes).await?;
    while !batches.has_ended {
        // The next batch arrives while the disk writes this one.
        ((), batch) = try_join(writer.write(batch).err_into(), batches.next(batch_bytes)).await?;
    }
    // Nothing is durable before the final check, so a chunk that fails it never existed.
    let verified = batches.verifier.finish().map_err(verify_error)?;
    volume.rebuild_pacer.note_upload();
    writer.finish(batch).await?;
    metrics::counter!("cairn_chunk_puts_total").increment(1);
    metrics::counter!("cairn_chunk_put_bytes_total").increment(verified.bytes);
    Ok(created(verified.bytes))
}

/// Copies a body into buffers that are aligned to pages, and verifies it. The copy also releases the sender's buffers:
/// a sender in this process has fewer bytes in flight than a batch holds.
struct BatchReader<'a, B> {
    body: &'a mut Pin<Box<B>>,
    /// Received bytes that are in no batch yet.
    frame: Bytes,
    has_ended: bool,
    verifier: ChunkVerifier,
}

impl<B: HttpBody<Data = Bytes, Error: std::fmt::Display>> BatchReader<'_, B> {
    /// The next batch. It ends early if further requests reduce its share of the memory.
    async fn next(
        &mut self,
        batch_bytes: impl Fn() -> usize,
    ) -> Result<Vec<Bytes>, ChunkHttpError> {
        let mut batch = Vec::new();
        let pieces = || (batch_bytes() / PIECE_BYTES).max(1);
        while batch.len() < pieces() && self.receive().await? {
            let (mut buffer, mut filled) = (BUFFERS.take(PIECE_BYTES), 0);
            while filled < PIECE_BYTES && self.receive().await? {
                let run = self.frame.len().min(PIECE_BYTES - filled);
                self.frame.copy_to_slice(&mut buffer.as_mut()[filled..filled + run]);
                filled += run;
            }
            let piece = buffer.freeze().slice(..filled);
            self.verifier.push(piece.clone()).map_err(verify_error)?;
            batch.push(piece);
        }
        Ok(batch)
    }

    /// Waits until `frame` has data. Returns false at the end of the body.
    async fn receive(&mut self) -> Result<bool, ChunkHttpError> {
        while self.frame.is_empty() && !self.has_ended {
            // Even an empty slice holds its buffer.
            self.frame = Bytes::new();
            let frame = tokio::time::timeout(STALL_TIMEOUT, self.body.frame()).await;
            let stalled = |_| Error::unavailable(format!("the body stalled for {STALL_TIMEOUT:?}"));
            let Some(frame) = frame.map_err(stalled)? else {
                self.has_ended = true;
                break;
            };
            let frame = frame.map_err(|e| {
                ChunkHttpError::invalid(format!("the request body was interrupted: {e}"))
            })?;
            // Trailers are ignored.
            self.frame = frame.into_data().unwrap_or_default();
        }
        Ok(!self.has_ended)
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
