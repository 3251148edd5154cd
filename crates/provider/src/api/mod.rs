//! A streaming HTTP client that signs S3 requests. Without a key it also serves Swift.
//!
//! The client follows no redirects and retries nothing: only the caller knows whether a request may arrive twice. A
//! transfer may take any time while it makes progress. The network and the clock are arguments.

mod client;
mod endpoint;
mod error;
mod listing;
mod request;
mod response;
#[cfg(test)]
mod tests;

pub use client::ApiClient;
pub use endpoint::EndpointConfig;
pub use error::{ApiError, ApiErrorKind, ApiResult};
pub use listing::{ListEntry, ListMarker, ListPage, ListQuery, parse_listing};
pub use request::{ApiRequest, ByteStream};
pub use response::{ApiResponse, MAX_XML_BYTES};
