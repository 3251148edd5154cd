//! What both sides of an HTTP exchange share: bodies, headers and the trait of handlers.

use crate::VolumeQueue;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use std::{convert::Infallible, time::Duration};

/// The header of a liveness check that the server returns, so that packets of full size travel both ways.
pub(crate) const PADDING: header::HeaderName = header::HeaderName::from_static("x-cairn-padding");

/// The header of a probe's response with the server's [lag](crate::load::lag), in milliseconds.
pub(crate) const LAG: header::HeaderName = header::HeaderName::from_static("x-cairn-lag");

/// The header of a probe's response from a server that refuses [older callers](crate::OlderCallers).
pub(crate) const REQUIRES_TLS: header::HeaderName =
    header::HeaderName::from_static("x-cairn-requires-tls");

/// The timeout for a request's headers, counted from the end of the previous request. It also closes idle
/// connections.
pub(crate) const HEADER_TIMEOUT: Duration = Duration::from_secs(30);

/// The type-erased error of a [`Body`].
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// The body of an HTTP response.
pub type Body = UnsyncBoxBody<Bytes, BoxError>;

/// Creates a body from bytes in memory.
pub fn full_body(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never: Infallible| match never {}).boxed_unsync()
}

/// Converts any body to a [`Body`].
pub(crate) fn boxed<B>(body: B) -> Body
where
    B: hyper::body::Body<Data = Bytes> + Send + 'static,
    B::Error: std::error::Error + Send + Sync + 'static,
{
    body.map_err(Into::into).boxed_unsync()
}

/// Serves HTTP requests other than gRPC. The request's extensions contain the authenticated [`Caller`](crate::Caller);
/// the handler authorizes it.
pub trait HttpHandler: Send + Sync + 'static {
    /// Handles a request.
    fn handle(&self, request: Request<Body>) -> BoxFuture<'_, Response<Body>>;

    /// The queues at the handler's volumes.
    fn queues(&self) -> Vec<VolumeQueue> {
        Vec::new()
    }
}

pub(crate) fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Body> {
    let mut response = Response::new(full_body(body));
    *response.status_mut() = status;
    let plain = header::HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, plain);
    response
}
