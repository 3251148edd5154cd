//! `X-Versions-Location` and `X-History-Location`: the headers that set a container's archive.

use crate::{
    http::{
        headers,
        path::{escape, unescape},
    },
    objects::{archive::MODES, attributes::properties},
    swift::{error::SwiftError, metadata::SwiftMetadataChanges, path::container_name},
};
use client::Container;
use http::HeaderMap;

/// Adds the archive changes of a PUT or POST to `changes`.
///
/// # Errors
/// 400 if both headers are set, or for an invalid container name.
pub fn change(headers: &HeaderMap, changes: &mut SwiftMetadataChanges) -> Result<(), SwiftError> {
    let mut set = None;
    for (_, header) in MODES {
        let removed = headers.contains_key(header.replacen("x-", "x-remove-", 1));
        match headers::text(headers, header)? {
            Some("") => {}
            Some(text) => {
                if set.is_some() {
                    let text =
                        "Only one of X-Versions-Location or X-History-Location may be specified";
                    return Err(SwiftError::bad_request(text));
                }
                let name = unescape(text)?;
                if name.contains('/') {
                    return Err(SwiftError::bad_request("Container name cannot contain slashes"));
                }
                set = Some((header, container_name(&name)?));
                continue;
            }
            None if removed => {}
            None => continue,
        }
        changes.insert(properties::internal_key(header), None);
    }
    if let Some((header, container)) = set {
        for (_, other) in MODES {
            changes.insert(properties::internal_key(other), None);
        }
        changes.insert(properties::internal_key(header), Some(container.to_string()));
    }
    Ok(())
}

/// Sets the response header with a container's archive.
pub fn write_headers(headers: &mut HeaderMap, container: &Container) {
    for (_, header) in MODES {
        if let Some(name) = properties::internal(&container.properties, header) {
            headers::set(headers, header, &escape(name));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderName, HeaderValue};

    #[test]
    fn archive_modes_are_mutually_exclusive() {
        let changed = |pairs: &[(&'static str, &'static str)]| {
            let pairs = pairs.iter().map(|(name, value)| {
                (HeaderName::from_static(name), HeaderValue::from_static(value))
            });
            let mut changes = SwiftMetadataChanges::new();
            change(&pairs.collect(), &mut changes).map(|()| changes).map_err(|r| r.status.as_u16())
        };
        let key = |name: &str| properties::internal_key(name);
        let (stack, history) = (key("x-versions-location"), key("x-history-location"));
        let expected = [(stack.clone(), Some("a b".to_owned())), (history.clone(), None)];
        assert_eq!(changed(&[("x-versions-location", "a%20b")]), Ok(expected.into()));
        assert_eq!(changed(&[("x-versions-location", "")]), Ok([(stack, None)].into()));
        assert_eq!(changed(&[("x-remove-history-location", "x")]), Ok([(history, None)].into()));
        let both = [("x-versions-location", "a"), ("x-history-location", "b")];
        assert_eq!(changed(&both), Err(400));
        assert_eq!(changed(&[("x-versions-location", "a/b")]), Err(400));
        assert_eq!(changed(&[]), Ok(SwiftMetadataChanges::new()));
    }
}
