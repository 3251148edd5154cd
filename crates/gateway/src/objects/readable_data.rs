//! Readable object data: its size, the validators for conditional requests, and a lazy byte stream.

use crate::objects::error::Error;
use bytes::Bytes;
use client::{ByteRange, OpenObject, types::DataKey};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use std::{ops::Range, sync::Arc};
use transport::{Body, BoxError};

/// A fallible stream of bytes.
pub type DataStream = BoxStream<'static, Result<Bytes, Error>>;

/// Builds a streaming response body. An error before the first byte is returned. A later error aborts the
/// connection, so that the client cannot mistake a truncated body for a complete one.
pub async fn streaming_body(mut stream: DataStream) -> Result<Body, Error> {
    let first = stream.next().await.transpose()?;
    let first = futures::stream::iter(first.map(Ok));
    let frames = first.chain(stream).map(|item| match item {
        Ok(bytes) => Ok(Frame::data(bytes)),
        Err(error) => {
            tracing::warn!(%error, "reading failed after the response had started; closing the connection");
            Err(BoxError::from(error))
        }
    });
    Ok(StreamBody::new(frames).boxed_unsync())
}

/// A source of object data.
pub trait DataSource: Send + Sync {
    /// Starts reading a non-empty range within the data. Open-ended data is read to its end by a range that ends at
    /// `u64::MAX`.
    ///
    /// # Errors
    /// The object cannot be read.
    fn read(&self, range: Range<u64>) -> Result<DataStream, Error>;

    /// The end offsets of the known segments; empty if a single object holds all data.
    fn part_ends(&self) -> &[u64] {
        &[]
    }
}

/// The plaintext of an object with this data key.
pub fn decrypted(opened: &OpenObject, key: DataKey) -> Box<dyn DataSource> {
    Box::new(Arc::new(opened.clone().with_key(key)))
}

/// The data of an object with SSE-C, until the key is supplied.
pub struct WithoutKey;

impl DataSource for WithoutKey {
    fn read(&self, _: Range<u64>) -> Result<DataStream, Error> {
        Err(Error::NeedsKey)
    }
}

/// An object's own data.
impl DataSource for Arc<OpenObject> {
    fn read(&self, range: Range<u64>) -> Result<DataStream, Error> {
        let span = ByteRange::Span { first: range.start, last: range.end.saturating_sub(1) };
        // A range that covers the object is read as a full read, which can verify the object's hash.
        let byte_range = if range == (0..self.object().entry.size) { None } else { Some(span) };
        Ok(OpenObject::read(self, byte_range)?.map_err(Error::from).boxed())
    }
}

/// Data in memory.
impl DataSource for Bytes {
    fn read(&self, range: Range<u64>) -> Result<DataStream, Error> {
        let bytes = self.slice(range.start as usize..range.end as usize);
        Ok(futures::stream::once(async move { Ok(bytes) }).boxed())
    }
}

/// The readable data of an object, with its size and validators.
pub struct ReadableData {
    /// The size in bytes.
    pub size: u64,
    /// Whether an unknown number of bytes follows `size`. Such data is read up to `u64::MAX`.
    pub is_open_ended: bool,
    /// The ETag, without quotes.
    pub etag: Option<String>,
    /// The modification time, in microseconds since 1970.
    pub modified: u64,
    /// Whether multi-range requests are supported. If not, they receive the whole object.
    pub supports_multi_range: bool,
    /// The end offset of each part that can be requested by part number.
    pub part_ends: Vec<u64>,
    /// The data source; `None` if only metadata was requested.
    pub source: Option<Box<dyn DataSource>>,
}
