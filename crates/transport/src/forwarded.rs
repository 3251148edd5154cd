//! Recognises requests that a proxy has passed on.

use http::HeaderMap;

/// The headers in which proxies name their client.
const CLIENT_HEADERS: [&str; 3] = ["x-forwarded-for", "x-real-ip", "forwarded"];

/// Whether the request says that its connection comes from a proxy, and not from the client.
pub fn is_forwarded(headers: &HeaderMap) -> bool {
    CLIENT_HEADERS.iter().any(|name| headers.contains_key(*name))
}
