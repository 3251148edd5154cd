//! The HTTP client for all servers outside the cluster. An [`Endpoint`] connects, through a proxy if the network has
//! one, and sends any request. An [`ApiClient`] also signs S3 requests; without a key it serves Swift.
//!
//! The client follows no redirects and retries nothing: only the caller knows whether a request may arrive twice. A
//! transfer may take any time while it makes progress. The network and the clock are arguments.

mod client;
mod endpoint;
mod error;
mod internet;
mod listing;
mod proxy;
mod rejection;
mod request;
mod response;
#[cfg(test)]
mod tests;
mod throttle;
mod trust;

pub use client::ApiClient;
pub use endpoint::{Endpoint, EndpointConfig, Network};
pub use error::{ApiError, ApiErrorKind, ApiResult};
pub use internet::Internet;
pub(crate) use listing::Required;
pub use listing::{ListEntry, ListMarker, ListPage, ListQuery, parse_listing};
pub use proxy::basic_authorization;
pub use request::{ApiRequest, ByteStream};
pub use response::{ApiResponse, MAX_XML_BYTES};
pub use throttle::Throttle;
pub use trust::check_ca_file;
