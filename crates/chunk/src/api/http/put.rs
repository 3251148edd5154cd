//! Receiving a chunk, which is verified while it streams and written unchanged.

use super::{
    ChunkHttpError,
    batches::BatchReader,
    response::{ORIGIN, created, header_text},
};
use crate::volume::Volume;
use bytes::Bytes;
use futures::{TryFutureExt, future::try_join};
use http::{Response, header, request::Parts};
use http_body::Body as HttpBody;
use http_body_util::BodyExt;
use model::{BlobId, ChunkName};
use std::{pin::Pin, time::Duration};
use stripe::{ChunkVerifier, MAX_CHUNK_BYTES, VerifyError};
use transport::{Body, InProcessMarker};

pub(super) async fn put<B>(
    volume: &Volume,
    name: ChunkName,
    request: &Parts,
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
    let engine = volume.engine()?;
    let (unchecked, mut verifier) = match request.extensions.get::<InProcessMarker>() {
        Some(_) => (engine.put_unchecked(&name), ChunkVerifier::for_own_blocks(&name, origin)),
        None => (None, ChunkVerifier::new(&name, origin)),
    };
    let mut writer = match unchecked {
        Some(writer) => writer,
        None => engine.put(&name, content_length).await?,
    };
    let mut batches = BatchReader::new(body);
    let batch_bytes = || volume.health().batch_bytes();
    let mut batch = batches.next(batch_bytes).await?;
    loop {
        batch.iter().try_for_each(|slice| verifier.push(slice)).map_err(verify_error)?;
        if batches.has_ended {
            break;
        }
        // The next batch arrives while the disk writes this one.
        ((), batch) = try_join(writer.write(batch).err_into(), batches.next(batch_bytes)).await?;
    }
    // Nothing is durable before the final check, so a chunk that fails it never existed.
    let verified = verifier.finish().map_err(verify_error)?;
    volume.rebuild_pacer.note_upload();
    writer.finish(batch).await?;
    metrics::counter!("cairn_chunk_puts_total").increment(1);
    metrics::counter!("cairn_chunk_put_bytes_total").increment(verified.bytes);
    Ok(created(verified.bytes))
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
