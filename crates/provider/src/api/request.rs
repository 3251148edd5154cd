//! A request, and the progress of its body.

use super::{
    endpoint::Endpoint,
    error::header_text,
    throttle::{Throttle, paced},
};
use crate::{ProviderBody, full_body, signature};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use http::{HeaderMap, Method, Request, header, request::Builder};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use md5::{Digest, Md5};
use parking_lot::Mutex;
use std::{io, sync::Arc};
use tokio::time::Instant;

/// Larger buffers are sent in pieces, so that a slow transfer shows its progress.
const MAX_FRAME_BYTES: usize = 256 * 1024;

/// The bytes of a body.
pub type ByteStream = BoxStream<'static, io::Result<Bytes>>;

/// A request. An invalid header is reported when the request is sent.
#[must_use]
pub struct ApiRequest {
    head: Builder,
    path: String,
    query: Vec<(String, String)>,
    body: Option<(u64, ByteStream)>,
    /// The value of `x-amz-content-sha256`.
    payload: String,
}

impl ApiRequest {
    /// A request for an unescaped `path`, which is appended to that of the endpoint and never normalised.
    pub fn new(method: Method, path: &str) -> Self {
        let (head, path) = (Request::builder().method(method), s3::query::escape_path(path).into());
        Self { head, path, query: Vec::new(), body: None, payload: signature::sha256(b"") }
    }

    /// A path-style request for an object, or for the bucket if `key` is empty.
    pub fn object(method: Method, bucket: &str, key: &str) -> Self {
        let separator = if key.is_empty() { "" } else { "/" };
        Self::new(method, &format!("/{bucket}{separator}{key}"))
    }

    /// Adds an unescaped parameter.
    pub fn query(mut self, name: &str, value: &str) -> Self {
        self.query.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Adds a header.
    pub fn header(self, name: &str, value: &str) -> Self {
        Self { head: self.head.header(name, value), ..self }
    }

    /// Sets headers.
    pub fn headers(mut self, headers: HeaderMap) -> Self {
        if let Some(all) = self.head.headers_mut() {
            all.extend(headers);
        }
        self
    }

    /// Sends XML or JSON, with its signed SHA-256 and its `Content-MD5`.
    pub fn document(self, body: impl Into<Bytes>) -> Self {
        let body = body.into();
        let (md5, payload) = (BASE64_STANDARD.encode(Md5::digest(&body)), signature::sha256(&body));
        Self { payload, ..self.header("content-md5", &md5).bytes(body) }
    }

    /// Sends bytes that the signature does not cover.
    pub fn bytes(self, body: impl Into<Bytes>) -> Self {
        let body = body.into();
        self.stream(body.len() as u64, stream::iter([Ok(body)]).boxed())
    }

    /// Sends a stream that the signature does not cover. The last bytes are sent only when the stream has ended at
    /// `length` without an error, so a server never stores data that fail a final check.
    pub fn stream(self, length: u64, body: ByteStream) -> Self {
        Self { body: Some((length, body)), payload: "UNSIGNED-PAYLOAD".to_owned(), ..self }
    }

    /// The method; `None` after an invalid header.
    pub fn method(&self) -> Option<&Method> {
        self.head.method_ref()
    }

    /// The unescaped path.
    pub fn path(&self) -> s3::Result<String> {
        Ok(s3::query::unescape(&self.path)?.into_owned())
    }

    /// The unescaped parameters.
    pub fn parameters(&self) -> &[(String, String)] {
        &self.query
    }

    /// The text of a header.
    pub fn header_value(&self, name: &str) -> Option<&str> {
        header_text(self.head.headers_ref()?, name)
    }

    /// Lets the signature cover the body, which has this SHA-256.
    pub(crate) fn sha256(self, digest: &[u8]) -> Self {
        Self { payload: hex::encode(digest), ..self }
    }

    /// Waits for the request's turn, and slows its body down.
    pub(super) async fn throttled(mut self, throttle: &Arc<dyn Throttle>) -> Self {
        if let Some((length, body)) = self.body.take() {
            throttle.admit().await;
            self.body = Some((length, paced(body, throttle.clone())));
        }
        self
    }

    /// The HTTP request, and its value of `x-amz-content-sha256`.
    pub(super) fn build(
        self,
        endpoint: &Endpoint,
        progress: SharedProgress,
    ) -> http::Result<(Request<ProviderBody>, String)> {
        let path = [&*endpoint.base_path, &*self.path].concat();
        let path = if path.is_empty() { "/" } else { &path };
        let query = signature::query(self.query.iter().map(|(name, value)| (&**name, &**value)));
        let mut head = (self.head.uri(format!("{path}?{query}").trim_end_matches('?')))
            .header(header::HOST, endpoint.host());
        let (length, body) = match self.body {
            None | Some((0, _)) => (0, full_body("")),
            Some((length, source)) => {
                let body = CheckedBody { source, unread: length, buffer: Bytes::new(), progress };
                let frames = stream::try_unfold(body, CheckedBody::next_frame);
                (length, StreamBody::new(frames).boxed_unsync())
            }
        };
        if length > 0 || matches!(head.method_ref(), Some(&Method::PUT | &Method::POST)) {
            head = head.header(header::CONTENT_LENGTH, length);
        }
        Ok((head.body(body)?, self.payload))
    }
}

/// What a request's body, which the connection's task reads, tells the sender.
pub(super) struct Progress {
    /// When bytes were last sent.
    pub(super) at: Instant,
    /// The error of the body's stream.
    pub(super) failure: Option<String>,
}

pub(super) type SharedProgress = Arc<Mutex<Progress>>;

struct CheckedBody {
    source: ByteStream,
    unread: u64,
    buffer: Bytes,
    progress: SharedProgress,
}

impl CheckedBody {
    async fn next_frame(mut self) -> io::Result<Option<(Frame<Bytes>, Self)>> {
        let filled = self.fill().await;
        let failure = filled.as_ref().err().map(io::Error::to_string);
        *self.progress.lock() = Progress { at: Instant::now(), failure };
        filled?;
        let bytes = self.buffer.split_to(self.buffer.len().min(MAX_FRAME_BYTES));
        Ok((!bytes.is_empty()).then(|| (Frame::data(bytes), self)))
    }

    async fn fill(&mut self) -> io::Result<()> {
        let wrong_length = || io::Error::other("the data do not have the announced length");
        while self.buffer.is_empty() && self.unread > 0 {
            self.buffer = self.source.try_next().await?.ok_or_else(wrong_length)?;
            self.unread =
                self.unread.checked_sub(self.buffer.len() as u64).ok_or_else(wrong_length)?;
            while self.unread == 0
                && let Some(excess) = self.source.try_next().await?
            {
                if !excess.is_empty() {
                    return Err(wrong_length());
                }
            }
        }
        Ok(())
    }
}
