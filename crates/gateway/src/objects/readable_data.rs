//! The content that a reader gets: its size, the values that conditions compare, and its bytes on
//! demand.

use crate::objects::error::Error;
use bytes::Bytes;
use client::{ByteRange, OpenObject};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use std::{ops::Range, sync::Arc};
use transport::{Body, BoxError};

/// Bytes on their way, or why they end.
pub type Flow = BoxStream<'static, Result<Bytes, Error>>;

/// A body of bytes that are read on demand. An error before the first byte is a refusal. A later
/// one breaks the connection, so that nobody takes a part for the whole.
pub async fn flowing(mut flow: Flow) -> Result<Body, Error> {
    let first = flow.next().await.transpose()?;
    let first = futures::stream::iter(first.map(Ok));
    let frames = first.chain(flow).map(|item| match item {
        Ok(bytes) => Ok(Frame::data(bytes)),
        Err(error) => {
            tracing::warn!(%error, "an answer is broken off");
            Err(BoxError::from(error))
        }
    });
    Ok(StreamBody::new(frames).boxed_unsync())
}

/// Where the bytes come from.
pub trait Origin: Send + Sync {
    /// Starts to read a part, which lies within the content and is not empty. An open-ended content
    /// is read to its end by a part that ends at `u64::MAX`.
    ///
    /// # Errors
    /// As reading an object.
    fn read(&self, range: Range<u64>) -> Result<Flow, Error>;

    /// Where in it the parts end that other objects have, as far as they are known; nothing where one
    /// object has all.
    fn part_ends(&self) -> &[u64] {
        &[]
    }
}

/// The bytes as they are stored.
impl Origin for Arc<OpenObject> {
    fn read(&self, range: Range<u64>) -> Result<Flow, Error> {
        let span = ByteRange::Span { first: range.start, last: range.end.saturating_sub(1) };
        // All of it is verified against its hash at the end; a range of all is all.
        let wanted = if range == (0..self.object().entry.size) { None } else { Some(span) };
        Ok(OpenObject::read(self, wanted)?.map_err(Error::from).boxed())
    }
}

/// Bytes that are there already.
impl Origin for Bytes {
    fn read(&self, range: Range<u64>) -> Result<Flow, Error> {
        let bytes = self.slice(range.start as usize..range.end as usize);
        Ok(futures::stream::once(async move { Ok(bytes) }).boxed())
    }
}

/// Something to be read.
pub struct Content {
    /// Bytes.
    pub size: u64,
    /// Whether there are more, nobody knows how many: it is read to `u64::MAX` then.
    pub open_ended: bool,
    /// Its entity tag, without quotes.
    pub etag: Option<String>,
    /// When it was changed, in microseconds since 1970.
    pub modified: u64,
    /// Whether several ranges of it are given at once; otherwise it is then given whole.
    pub in_parts: bool,
    /// Where each part ends of what has parts that can be asked for by their numbers.
    pub parts: Vec<u64>,
    /// Its bytes; none where only its head was asked for.
    pub origin: Option<Box<dyn Origin>>,
}
