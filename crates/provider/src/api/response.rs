//! A response, and the ways to read its body.

use super::{
    endpoint::{Connection, Endpoint},
    error::{ApiError, ApiErrorKind, ApiResult, header_text},
    request::ByteStream,
};
use boxed::boxed;
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::{HeaderMap, StatusCode};
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use parking_lot::Mutex;
use s3::xml::XmlElement;
use std::{fmt, io, sync::Arc, time::Duration};
use tokio::time::timeout;

/// Maximum size of an XML response.
pub const MAX_XML_BYTES: usize = 8 << 20;

const MAX_ERROR_BYTES: usize = 64 * 1024;

/// A response. Its connection is used again if the body is empty or read to its end.
pub struct ApiResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub(super) body: ResponseBody,
}

pub(super) enum ResponseBody {
    Http(HttpBody),
    /// The lock lets a response be shared between threads.
    Local(Mutex<ByteStream>),
}

pub(super) struct HttpBody {
    pub(super) incoming: Incoming,
    pub(super) has_ended: bool,
    pub(super) stall_timeout: Duration,
    pub(super) connection: Option<Connection>,
    /// Gets the connection back; `None` if the connection cannot be used again.
    pub(super) owner: Option<Arc<Endpoint>>,
}

impl Drop for HttpBody {
    fn drop(&mut self) {
        if let (Some(owner), Some(connection)) = (&self.owner, self.connection.take())
            && (self.has_ended || self.incoming.is_end_stream())
        {
            owner.keep_idle(connection);
        }
    }
}

impl ApiResponse {
    /// A successful response from within this process.
    pub fn local(headers: HeaderMap, body: ByteStream) -> Self {
        Self { status: StatusCode::OK, headers, body: ResponseBody::Local(body.into()) }
    }

    /// The text of a header.
    pub fn header(&self, name: &str) -> Option<&str> {
        header_text(&self.headers, name)
    }

    /// The ETag, without quotes.
    pub fn etag(&self) -> Option<&str> {
        Some(self.header("etag")?.trim_matches('"'))
    }

    /// The value of `Content-Length`.
    pub fn length(&self) -> Option<u64> {
        self.header("content-length")?.parse().ok()
    }

    /// The next bytes of the body; `None` at its end.
    #[boxed]
    pub async fn next(&mut self) -> ApiResult<Option<Bytes>> {
        let body = match &mut self.body {
            ResponseBody::Http(body) => body,
            ResponseBody::Local(bytes) => {
                let failed =
                    |error: io::Error| ApiError::new(ApiErrorKind::Malformed, error.to_string());
                return bytes.get_mut().next().await.transpose().map_err(failed);
            }
        };
        let frame = timeout(body.stall_timeout, body.incoming.frame()).await;
        let frame = frame.map_err(|_| ApiError::stalled())?.transpose();
        let frame = frame.map_err(ApiError::interrupted)?;
        body.has_ended = frame.is_none();
        Ok(frame.map(|frame| frame.into_data().unwrap_or_default()))
    }

    /// The whole body, which may have at most `max_bytes`.
    #[boxed]
    pub async fn collect(mut self, max_bytes: usize) -> ApiResult<Bytes> {
        let mut all = Vec::new();
        while let Some(bytes) = self.next().await? {
            if all.len() + bytes.len() > max_bytes {
                return Err(ApiError::malformed(format!("it has more than {max_bytes} bytes")));
            }
            all.extend_from_slice(&bytes);
        }
        Ok(all.into())
    }

    /// The body as XML. A long operation can fail after the status 200; that counts as 500.
    #[boxed]
    pub async fn xml(self) -> ApiResult<XmlElement> {
        let root = XmlElement::parse_response(&self.collect(MAX_XML_BYTES).await?)?;
        if root.name == "Error" {
            return Err(ApiError::rejected(500, HeaderMap::new(), &root));
        }
        Ok(root)
    }

    /// The body as a stream. Each error wraps an [`ApiError`].
    pub fn into_stream(self) -> ByteStream {
        let next = |mut response: Self| async move {
            let bytes = response.next().await.map_err(io::Error::other)?;
            Ok(bytes.map(|bytes| (bytes, response)))
        };
        stream::try_unfold(self, next).boxed()
    }

    pub(super) async fn into_error(mut self) -> ApiError {
        let (status, headers) = (self.status.as_u16(), std::mem::take(&mut self.headers));
        let body = self.collect(MAX_ERROR_BYTES).await.unwrap_or_default();
        ApiError::rejected(status, headers, &XmlElement::parse(&body).unwrap_or_default())
    }
}

impl fmt::Debug for ApiResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ApiResponse({})", self.status)
    }
}
