//! Responses: the mapping from error kinds to HTTP statuses, and Cairn's headers.

use crate::VolumeError;
use http::{HeaderMap, HeaderName, HeaderValue, Response, StatusCode, header};
use model::{Error, ErrorKind};
use transport::{Body, full_body};

/// The header with an error's kind.
pub const KIND: HeaderName = transport::ERROR_KIND;
/// The header with the number of bytes stored.
pub const BYTES: HeaderName = HeaderName::from_static("x-cairn-bytes");
/// The header with the blob ID under which a chunk's data was first written.
pub const ORIGIN: HeaderName = HeaderName::from_static("x-cairn-origin");
/// The header with the name of a new copy.
pub(super) const DESTINATION: HeaderName = HeaderName::from_static("destination");
pub(super) const BYTES_UNIT: HeaderValue = HeaderValue::from_static("bytes");

/// The HTTP status for an error kind.
fn status(kind: ErrorKind) -> StatusCode {
    match kind {
        ErrorKind::Invalid => StatusCode::BAD_REQUEST,
        ErrorKind::Unauthenticated => StatusCode::UNAUTHORIZED,
        ErrorKind::Denied => StatusCode::FORBIDDEN,
        ErrorKind::NotFound => StatusCode::NOT_FOUND,
        ErrorKind::AlreadyExists | ErrorKind::Conflict => StatusCode::CONFLICT,
        ErrorKind::Precondition => StatusCode::PRECONDITION_FAILED,
        ErrorKind::Exhausted => StatusCode::INSUFFICIENT_STORAGE,
        ErrorKind::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        ErrorKind::Indeterminate => StatusCode::GATEWAY_TIMEOUT,
        ErrorKind::Drained => StatusCode::GONE,
        ErrorKind::Corrupt | ErrorKind::Internal => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// An error response.
#[derive(Debug)]
pub(super) struct ChunkHttpError {
    pub(super) error: Error,
    /// Overrides the status of the error's kind.
    status: Option<StatusCode>,
    header: Option<(HeaderName, HeaderValue)>,
}

impl ChunkHttpError {
    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Error::invalid(message).into()
    }

    pub(super) fn method_not_allowed() -> Self {
        Self {
            status: Some(StatusCode::METHOD_NOT_ALLOWED),
            header: Some((header::ALLOW, HeaderValue::from_static("PUT, GET, HEAD, DELETE, COPY"))),
            ..Self::invalid("the method must be PUT, GET, HEAD, DELETE or COPY")
        }
    }

    pub(super) fn too_large(message: impl Into<String>) -> Self {
        Self { status: Some(StatusCode::PAYLOAD_TOO_LARGE), ..Self::invalid(message) }
    }

    /// The range starts beyond the end of a chunk of `bytes`.
    pub(super) fn out_of_range(bytes: u64) -> Self {
        let content_range = HeaderValue::from_str(&format!("bytes */{bytes}")).ok();
        Self {
            status: Some(StatusCode::RANGE_NOT_SATISFIABLE),
            header: content_range.map(|content_range| (header::CONTENT_RANGE, content_range)),
            ..Self::invalid(format!("the range is outside the chunk, whose length is {bytes}"))
        }
    }

    /// The response, without a body for HEAD.
    pub(super) fn into_response(self, is_head: bool) -> Response<Body> {
        let Error { kind, message, .. } = &self.error;
        let cause = self.error.encode_cause();
        let json = serde_json::json!({ "kind": kind.as_str(), "message": message, "cause": cause });
        let body = if is_head { String::new() } else { json.to_string() };
        let mut response = Response::new(full_body(body));
        *response.status_mut() = self.status.unwrap_or(status(*kind));
        let headers = response.headers_mut();
        headers.insert(KIND, HeaderValue::from_static(kind.as_str()));
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        headers.extend(self.header);
        response
    }
}

impl From<Error> for ChunkHttpError {
    fn from(error: Error) -> Self {
        Self { error, status: None, header: None }
    }
}

impl From<VolumeError> for ChunkHttpError {
    fn from(error: VolumeError) -> Self {
        // The client may have reached this server through an outdated DNS response, so make it connect again.
        let header = matches!(error, VolumeError::NoVolume(_))
            .then(|| (header::CONNECTION, HeaderValue::from_static("close")));
        Self { header, ..Error::from(error).into() }
    }
}

/// A response without a body.
pub(super) fn empty(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(full_body(bytes::Bytes::new()));
    *response.status_mut() = status;
    response
}

/// A 201 response with the number of bytes stored.
pub(super) fn created(bytes: u64) -> Response<Body> {
    let mut response = empty(StatusCode::CREATED);
    response.headers_mut().insert(BYTES, bytes.into());
    response
}

/// The text of a header that must not be repeated.
pub(super) fn header_text<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> Result<Option<&'a str>, ChunkHttpError> {
    let mut values = headers.get_all(name).iter();
    let value = values.next();
    if values.next().is_some() {
        return Err(ChunkHttpError::invalid(format!("the header {name} is given twice")));
    }
    let text = value.map(|v| v.to_str()).transpose();
    text.map_err(|_| ChunkHttpError::invalid(format!("the header {name} is not text")))
}
