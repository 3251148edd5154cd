//! Metadata of accounts, containers and objects: from headers into properties and back.
//!
//! `X-Object-Meta-Color: red` is the property `color`. The names of the gateway's internal properties begin with
//! [`properties::INTERNAL_PREFIX`], which no header name can contain.

use crate::{
    http::headers,
    objects::{
        attributes::{media_params, properties},
        large::dlo,
    },
    swift::{error::SwiftError, limits},
};
use client::{Description, DescriptionChanges, Header, Properties};
use http::HeaderMap;
use std::collections::BTreeMap;

/// The object headers that are stored and returned verbatim, and that a POST replaces.
const STORED_HEADERS: [Header; 6] = [
    Header::Disposition,
    Header::Encoding,
    Header::CacheControl,
    Header::Language,
    Header::Expires,
    Header::Robots,
];

/// The kind of resource that metadata belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResourceKind {
    Account,
    Container,
    Object,
}

impl ResourceKind {
    /// The prefix of its metadata headers.
    pub fn prefix(self) -> &'static str {
        match self {
            Self::Account => "x-account-meta-",
            Self::Container => "x-container-meta-",
            Self::Object => "x-object-meta-",
        }
    }

    fn removal_prefix(self) -> &'static str {
        match self {
            Self::Account => "x-remove-account-meta-",
            Self::Container => "x-remove-container-meta-",
            Self::Object => "x-remove-object-meta-",
        }
    }
}

/// The request's media type, if any, without the parameters reserved for internal attributes.
///
/// # Errors
/// 400 if it is too long.
pub fn content_type(headers: &HeaderMap) -> Result<Option<&str>, SwiftError> {
    let media_type = headers::text(headers, "content-type")?.filter(|text| !text.is_empty());
    match media_type.map_or(0, str::len) {
        0..=limits::CONTENT_TYPE_BYTES => Ok(media_type.map(media_params::strip)),
        _ => Err(SwiftError::bad_request(format!(
            "Content-Type is longer than {}",
            limits::CONTENT_TYPE_BYTES
        ))),
    }
}

/// Changes of user metadata: the new value of a name, or `None` to remove it.
pub type SwiftMetadataChanges = BTreeMap<String, Option<String>>;

/// Parses the user metadata changes of a request.
///
/// # Errors
/// 400 with Swift's message if a limit is exceeded.
pub fn changes(
    headers: &HeaderMap,
    kind: ResourceKind,
) -> Result<SwiftMetadataChanges, SwiftError> {
    let mut changes = SwiftMetadataChanges::new();
    for name in headers.keys() {
        if let Some(removed) = name.as_str().strip_prefix(kind.removal_prefix()) {
            changes.entry(removed.to_owned()).or_insert(None);
        }
    }
    for (name, bytes) in headers {
        if bytes.len() > limits::HEADER_BYTES {
            return Err(SwiftError::bad_request(format!(
                "Header value too long: {}",
                title_case(name.as_str())
            )));
        }
        let Some(key) = name.as_str().strip_prefix(kind.prefix()) else { continue };
        let value = match kind {
            ResourceKind::Object => headers::from_bytes(bytes.as_bytes()),
            ResourceKind::Account | ResourceKind::Container => headers::utf8(bytes)?.to_owned(),
        };
        if key.is_empty() {
            return Err(SwiftError::bad_request("Metadata name cannot be empty"));
        }
        if bytes.len() > limits::META_VALUE_BYTES {
            let (name, max) = (title_case(name.as_str()), limits::META_VALUE_BYTES);
            return Err(SwiftError::bad_request(format!(
                "Metadata value longer than {max}: {name}"
            )));
        }
        if key.len() > limits::META_NAME_BYTES {
            let name = title_case(name.as_str());
            return Err(SwiftError::bad_request(format!("Metadata name too long: {name}")));
        }
        // Repeated headers are joined with commas.
        let value = match changes.remove(key).flatten() {
            Some(before) => format!("{before},{value}"),
            None => value,
        };
        // An empty value removes the item, except on objects.
        let set = (!value.is_empty() || kind == ResourceKind::Object).then_some(value);
        changes.insert(key.to_owned(), set);
    }
    check_limits(changes.iter().filter_map(|(k, v)| Some((k.as_str(), v.as_deref()?))))?;
    Ok(changes)
}

/// A header name in title case.
fn title_case(name: &str) -> String {
    let capital = |part: &str| {
        let mut chars = part.chars();
        let first = chars.next().map(|c| c.to_ascii_uppercase());
        first.into_iter().chain(chars).collect::<String>()
    };
    name.split('-').map(capital).collect::<Vec<_>>().join("-")
}

/// Checks the count and total size of user metadata.
///
/// # Errors
/// 400 with Swift's message.
pub fn check_limits<'a>(items: impl Iterator<Item = (&'a str, &'a str)>) -> Result<(), SwiftError> {
    let (mut count, mut bytes) = (0, 0);
    for (name, value) in items {
        count += 1;
        bytes += name.len() + headers::value(value).map_or(0, |value| value.len());
    }
    if count > limits::META_COUNT {
        let max = limits::META_COUNT;
        return Err(SwiftError::bad_request(format!("Too many metadata items; max {max}")));
    }
    if bytes > limits::META_OVERALL_BYTES {
        let max = limits::META_OVERALL_BYTES;
        return Err(SwiftError::bad_request(format!("Total metadata too large; max {max}")));
    }
    Ok(())
}

/// The user metadata, without the gateway's internal properties.
pub fn user_metadata(properties: &Properties) -> impl Iterator<Item = (&str, &str)> {
    let is_internal = |key: &str| key.starts_with(properties::INTERNAL_PREFIX);
    properties
        .iter()
        .filter(move |(key, _)| !is_internal(key))
        .map(|(k, v)| (k.as_str(), v.as_str()))
}

/// Writes user metadata as headers. Other programs may set properties that are not valid headers; these are omitted.
pub fn write_headers(headers: &mut HeaderMap, properties: &Properties, kind: ResourceKind) {
    for (key, text) in user_metadata(properties) {
        let name = format!("{}{}", kind.prefix(), key.to_ascii_lowercase());
        headers::set(headers, &name, text);
    }
}

/// Adds a request's metadata and media type to an object's metadata.
///
/// # Errors
/// As [`changes`] and [`content_type`].
pub fn apply_headers(
    headers: &HeaderMap,
    mut description: Description,
) -> Result<Description, SwiftError> {
    let text = |name| -> Result<_, SwiftError> {
        Ok(headers::text(headers, name)?.filter(|value| !value.is_empty()).map(str::to_owned))
    };
    if let Some(media_type) = content_type(headers)? {
        media_type.clone_into(&mut description.media_type);
    }
    let set = changes(headers, ResourceKind::Object)?;
    description.properties.extend(set.into_iter().filter_map(|(key, value)| Some((key, value?))));
    if let Some(segments) = text(dlo::HEADER)? {
        description.properties.insert(properties::internal_key(dlo::HEADER), segments);
    }
    for header in STORED_HEADERS {
        description.headers.extend(text(header.name())?.map(|value| (header, value)));
    }
    Ok(description)
}

/// Removes the items that clients set from an object's metadata.
pub fn clear(description: &mut Description) {
    description.properties.retain(|key, _| key.starts_with(properties::INTERNAL_PREFIX));
    dlo::DloManifest::remove_from(&mut description.properties);
    description.headers.retain(|header, _| !STORED_HEADERS.contains(header));
}

/// The changes of a POST, which replaces the metadata that clients set.
///
/// # Errors
/// As [`apply_headers`].
pub fn changes_of_post(
    headers: &HeaderMap,
    mut before: Description,
) -> Result<DescriptionChanges, SwiftError> {
    clear(&mut before);
    let after = apply_headers(headers, before)?;
    Ok(DescriptionChanges {
        media_type: content_type(headers)?.map(str::to_owned),
        headers: Some(after.headers),
        properties: Some(after.properties),
        ..DescriptionChanges::default()
    })
}

/// Writes an object's metadata as headers.
pub fn write_object_headers(headers: &mut HeaderMap, description: &Description) {
    write_headers(headers, &description.properties, ResourceKind::Object);
    for (header, text) in
        description.headers.iter().filter(|(header, _)| STORED_HEADERS.contains(header))
    {
        headers::set(headers, header.name(), text);
    }
    if let Some(segments) = properties::internal(&description.properties, dlo::HEADER) {
        headers::set(headers, dlo::HEADER, segments);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderName, HeaderValue};
    use proptest::prelude::*;

    #[test]
    fn metadata_is_set_and_removed_as_in_swift() {
        let request = headers::from_pairs(&[
            ("X-Container-Meta-Color", "red"),
            ("X-Container-Meta-Empty", ""),
            ("X-Remove-Container-Meta-Old", "x"),
            ("X-Object-Meta-Other", "x"),
        ]);
        let changes = changes(&request, ResourceKind::Container).unwrap();
        let expected = [("color", Some("red")), ("empty", None), ("old", None)]
            .map(|(k, v)| (k.into(), v.map(Into::into)));
        assert_eq!(changes, SwiftMetadataChanges::from(expected));
    }

    #[test]
    fn limits_match_swift() {
        let error_text = |name: &str, text: &str| {
            changes(&headers::from_pairs(&[(name, text)]), ResourceKind::Object)
                .err()
                .map(|r| r.text().into_owned())
        };
        assert_eq!(error_text("X-Object-Meta-A", &"v".repeat(256)), None);
        let long = error_text("X-Object-Meta-A", &"v".repeat(257));
        assert_eq!(long.as_deref(), Some("Metadata value longer than 256: X-Object-Meta-A"));
        assert!(error_text(&format!("X-Object-Meta-{}", "k".repeat(129)), "v").is_some());
        assert_eq!(
            error_text("X-Object-Meta-", "v").as_deref(),
            Some("Metadata name cannot be empty")
        );
        let many: Vec<String> = (0..91).map(|n| format!("X-Object-Meta-{n}")).collect();
        let many: Vec<_> = many.iter().map(|name| (name.as_str(), "v")).collect();
        assert!(changes(&headers::from_pairs(&many[..90]), ResourceKind::Object).is_ok());
        assert!(changes(&headers::from_pairs(&many), ResourceKind::Object).is_err());
    }

    #[test]
    fn post_replaces_user_metadata_and_keeps_internal_properties() {
        let put = headers::from_pairs(&[
            ("x-object-meta-a", "1"),
            ("content-encoding", "gzip"),
            ("content-type", "a/b;swift_bytes=7"),
        ]);
        let mut before = apply_headers(&put, Description::default()).unwrap();
        assert_eq!(before.headers[&Header::Encoding], "gzip");
        before.properties.insert(properties::internal_key("slo"), "x".into());
        before.headers.insert(Header::Redirect, "/there".into());
        let post = headers::from_pairs(&[("x-object-meta-b", "2")]);
        let after = changes_of_post(&post, before.clone()).unwrap().apply_to(before.clone());
        assert_eq!(after.flat_media_type(), "a/b");
        assert!(after.headers.keys().eq([&Header::Redirect]));
        let keys: Vec<_> = after.properties.keys().map(String::as_str).collect();
        assert_eq!(keys, ["b", "swift:slo"]);
        let mut response = HeaderMap::new();
        write_object_headers(&mut response, &before);
        assert_eq!(response["x-object-meta-a"], "1");
        assert_eq!(response["content-encoding"], "gzip");
        assert_eq!(response.len(), 2);
    }

    proptest! {
        #[test]
        fn accepted_metadata_round_trips(
            items in prop::collection::vec(
                ("(x-remove-)?(x-)?(object|container|account)-meta-[a-z]{0,3}", prop::collection::vec(any::<u8>(), 0..9)),
                0..9,
            ),
        ) {
            let mut headers = HeaderMap::new();
            for (name, bytes) in &items {
                let name = HeaderName::from_bytes(name.as_bytes()).unwrap();
                if let Ok(value) = HeaderValue::from_bytes(bytes) {
                    headers.insert(name, value);
                }
            }
            for kind in [ResourceKind::Account, ResourceKind::Container, ResourceKind::Object] {
                let Ok(changes) = changes(&headers, kind) else { continue };
                let set: Properties = changes.into_iter().filter_map(|(k, v)| Some((k, v?))).collect();
                let mut response = HeaderMap::new();
                write_headers(&mut response, &set, kind);
                prop_assert_eq!(response.len(), set.len());
                for (name, value) in &response {
                    prop_assert_eq!(headers.get(name), Some(value));
                }
            }
        }
    }
}
