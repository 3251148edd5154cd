//! Request bodies, with an idle timeout, and with a size limit when buffered.

use crate::http::linger::RequestBody;
use bytes::{Bytes, BytesMut};
use client::Source;
use futures::{Stream, StreamExt};
use http_body_util::BodyExt;
use parking_lot::Mutex;
use std::{pin::Pin, time::Duration};
use transport::activity::Wait;

/// Why a request body could not be read.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// The idle timeout elapsed.
    #[error("timed out waiting for the request body")]
    Timeout,
    /// The client disconnected, or sent invalid HTTP.
    #[error("the request body was cut off")]
    Broken(#[source] hyper::Error),
    /// The body exceeds the size limit.
    #[error("the request body is too large")]
    TooLarge,
}

/// The body of a request.
pub struct RequestPayload {
    body: Option<RequestBody>,
    /// A stream that the gateway supplies in place of the client's body.
    synthetic: Mutex<Option<BodyFrames>>,
    idle_timeout: Duration,
}

/// A stream of body bytes.
pub type BodyFrames = Pin<Box<dyn Stream<Item = Result<Bytes, BodyError>> + Send>>;

impl RequestPayload {
    /// A body that fails if no data arrives for `idle_timeout`.
    pub fn new(body: RequestBody, idle_timeout: Duration) -> Self {
        Self { body: Some(body), synthetic: Mutex::default(), idle_timeout }
    }

    /// No body.
    pub fn none() -> Self {
        Self { body: None, synthetic: Mutex::default(), idle_timeout: Duration::ZERO }
    }

    /// A body that the gateway supplies itself, such as one file of a form.
    pub fn from_stream(frames: BodyFrames) -> Self {
        Self { synthetic: Mutex::new(Some(frames)), ..Self::none() }
    }

    /// The length that the client has declared, unless the body was taken.
    pub fn length(&self) -> Option<u64> {
        http_body::Body::size_hint(self.body.as_ref()?).exact()
    }

    /// Takes the body as a stream.
    pub fn frames(&mut self) -> BodyFrames {
        if let Some(synthetic) = self.synthetic.get_mut().take() {
            return synthetic;
        }
        let Some(body) = self.body.take() else { return Box::pin(futures::stream::empty()) };
        let idle_timeout = self.idle_timeout;
        let next = move |mut body: RequestBody| async move {
            loop {
                let item = match tokio::time::timeout(idle_timeout, body.frame()).await {
                    Err(_) => Err(BodyError::Timeout),
                    Ok(None) => return None,
                    Ok(Some(Err(error))) => Err(BodyError::Broken(error)),
                    Ok(Some(Ok(frame))) => match frame.into_data() {
                        Ok(bytes) => Ok(bytes),
                        // Trailers.
                        Err(_) => continue,
                    },
                };
                // The delay is not the client's, so it does not count against the idle timeout.
                let length = item.as_ref().map_or(0, Bytes::len);
                if let Some(due) = body.pace.as_ref().and_then(|pace| pace.due(length)) {
                    let _wait = body.progress.wait(Wait::Limit);
                    tokio::time::sleep_until(due).await;
                }
                return Some((item, body));
            }
        };
        // Fused, so that polling after the end is safe.
        Box::pin(futures::stream::unfold(body, next).fuse())
    }

    /// The body as the source of an upload.
    pub fn source(&mut self) -> Source {
        Source::stream(self.frames())
    }

    /// Whether the body is empty. Consumes the body.
    ///
    /// # Errors
    /// Reading fails or times out.
    pub async fn is_empty(&mut self) -> Result<bool, BodyError> {
        let mut frames = self.frames();
        while let Some(bytes) = frames.next().await {
            if !bytes?.is_empty() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Buffers the whole body, up to `max` bytes.
    ///
    /// # Errors
    /// The body is larger, or reading fails or times out.
    pub async fn collect(&mut self, max: usize) -> Result<Bytes, BodyError> {
        let mut frames = self.frames();
        let mut buffer = BytesMut::new();
        while let Some(bytes) = frames.next().await {
            let bytes = bytes?;
            if buffer.len() + bytes.len() > max {
                return Err(BodyError::TooLarge);
            }
            buffer.extend_from_slice(&bytes);
        }
        Ok(buffer.freeze())
    }
}
