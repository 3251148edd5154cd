//! Parses ASCII header values.

use crate::{Code, Error, Result};
use http::HeaderMap;

/// The error for an invalid header value. It does not repeat the value, which may be an encryption key.
pub fn invalid(name: &str, expected: &str) -> Error {
    let error = Code::InvalidArgument.because(format!("The value of {name} must be {expected}."));
    error.detail("ArgumentName", name)
}

/// The value of a header as `parse` reads it. An empty header counts as absent.
pub fn parse_header<'a, T>(
    headers: &'a HeaderMap,
    name: &str,
    expected: &str,
    parse: impl FnOnce(&'a str) -> Option<T>,
) -> Result<Option<T>> {
    let Some(value) = headers.get(name).filter(|value| !value.is_empty()) else { return Ok(None) };
    value.to_str().ok().and_then(parse).map(Some).ok_or_else(|| invalid(name, expected))
}

/// The text of a header.
pub fn text<'a>(headers: &'a HeaderMap, name: &str) -> Result<Option<&'a str>> {
    parse_header(headers, name, "ASCII", Some)
}
