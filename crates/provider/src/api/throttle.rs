//! A limit on the rate at which the bodies of requests are sent.

use super::request::ByteStream;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, future::BoxFuture, stream};
use std::sync::Arc;

/// A rate limit that several clients can share.
pub trait Throttle: Send + Sync {
    /// Waits until another request with a body may start. No timeout runs meanwhile.
    fn admit(&self) -> BoxFuture<'_, ()>;

    /// Waits until some of `bytes` may be sent, and returns how many: at least one, unless `bytes` is 0.
    fn pass(&self, bytes: usize) -> BoxFuture<'_, usize>;
}

/// The same bytes, in the pieces that the throttle lets pass.
pub(super) fn paced(body: ByteStream, throttle: Arc<dyn Throttle>) -> ByteStream {
    let next = |(mut body, mut buffer, throttle): (ByteStream, Bytes, Arc<dyn Throttle>)| async move {
        while buffer.is_empty() {
            let Some(bytes) = body.try_next().await? else { return Ok(None) };
            buffer = bytes;
        }
        let piece = buffer.split_to(throttle.pass(buffer.len()).await);
        Ok(Some((piece, (body, buffer, throttle))))
    };
    stream::try_unfold((body, Bytes::new(), throttle), next).boxed()
}
