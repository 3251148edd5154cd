//! The trace ID of an application's request, which the client sends with every call.

use http::HeaderMap;
use model::TraceId;

/// The name of the HTTP header and of the gRPC metadata key.
pub(crate) const HEADER: &str = "x-cairn-trace";

/// A request's trace ID. An invalid value is ignored, because it would end up in the log.
pub(crate) fn from_headers(headers: &HeaderMap) -> Option<TraceId> {
    headers.get(HEADER)?.to_str().ok()?.parse().ok()
}
