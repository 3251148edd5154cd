//! The header of dynamic large objects.

use crate::{
    http::headers,
    objects::large::dlo::{DloManifest, HEADER},
    swift::error::SwiftError,
};
use http::HeaderMap;

/// Parses the manifest header of a request. Names must be percent-encoded, so a raw `?` or `&`, or a second
/// slash after the container, is invalid.
fn parse_header(text: &str) -> Option<DloManifest> {
    let absolute = text.split_once('/').is_some_and(|(_, prefix)| prefix.starts_with('/'));
    DloManifest::parse(text).filter(|_| !absolute && !text.contains(['?', '&']))
}

/// Rejects an invalid `X-Object-Manifest`.
///
/// # Errors
/// 400.
pub fn check(headers: &HeaderMap) -> Result<(), SwiftError> {
    match headers::text(headers, HEADER)?.filter(|text| !text.is_empty()) {
        Some(text) if parse_header(text).is_none() => {
            Err(SwiftError::bad_request("X-Object-Manifest must be in the format container/prefix"))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifest_header_has_a_container_and_a_prefix() {
        for (text, container, prefix) in [
            ("a%20b/c/%25d", "a b", "c/%d"),
            ("c/Tom%20%26%20Jerry/", "c", "Tom & Jerry/"),
            ("who%3F/who%3F/1", "who?", "who?/1"),
            ("c/%2Fabs", "c", "/abs"),
        ] {
            let manifest = parse_header(text).unwrap();
            assert_eq!((manifest.container.as_str(), &*manifest.prefix), (container, prefix));
        }
        for bad in ["", "c", "c/", "/c/o", "c//o", "c/o?x", "c/a&b", "c?/o", "c/%ff"] {
            assert_eq!(parse_header(bad), None, "{bad}");
        }
    }
}
