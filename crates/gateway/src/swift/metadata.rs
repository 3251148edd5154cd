//! Metadata of accounts, containers and objects: from headers into properties and back.
//!
//! `X-Object-Meta-Color: red` is the property `color`. The gateway's own properties have names that
//! begin with [`properties::OWN`], which no header can name.

use crate::{
    http::headers,
    objects::{flat, large::dlo, properties},
    swift::{limits, refusal::Refusal},
};
use client::{Description, DescriptionChanges, Header, Properties};
use http::HeaderMap;
use std::collections::BTreeMap;

/// Headers of objects that are kept as they come and shown again, and that a POST replaces.
const KEPT: [Header; 6] = [
    Header::Disposition,
    Header::Encoding,
    Header::CacheControl,
    Header::Language,
    Header::Expires,
    Header::Robots,
];

/// The kind of thing that metadata belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subject {
    /// An account.
    Account,
    /// A container.
    Container,
    /// An object.
    Object,
}

impl Subject {
    /// The prefix of its metadata headers.
    pub fn prefix(self) -> &'static str {
        match self {
            Self::Account => "x-account-meta-",
            Self::Container => "x-container-meta-",
            Self::Object => "x-object-meta-",
        }
    }

    fn removal(self) -> &'static str {
        match self {
            Self::Account => "x-remove-account-meta-",
            Self::Container => "x-remove-container-meta-",
            Self::Object => "x-remove-object-meta-",
        }
    }
}

/// The media type that a request says, if it says one. Clients cannot set notes by it.
///
/// # Errors
/// 400 if it is too long.
pub fn content_type(headers: &HeaderMap) -> Result<Option<&str>, Refusal> {
    let said = headers::text(headers, "content-type")?.filter(|text| !text.is_empty());
    match said.map_or(0, str::len) {
        0..=limits::CONTENT_TYPE_BYTES => Ok(said.map(flat::bare)),
        _ => {
            Err(Refusal::bad(format!("Content-Type is longer than {}", limits::CONTENT_TYPE_BYTES)))
        }
    }
}

/// Changes of user metadata: the new value of a name, or `None` to remove it.
pub type Changes = BTreeMap<String, Option<String>>;

/// The changes of user metadata that a request asks for.
///
/// # Errors
/// 400 for what is out of bounds, in Swift's words.
pub fn changes(headers: &HeaderMap, subject: Subject) -> Result<Changes, Refusal> {
    let mut changes = Changes::new();
    for name in headers.keys() {
        if let Some(removed) = name.as_str().strip_prefix(subject.removal()) {
            changes.entry(removed.to_owned()).or_insert(None);
        }
    }
    for (name, bytes) in headers {
        if bytes.len() > limits::HEADER_BYTES {
            return Err(Refusal::bad(format!("Header value too long: {}", shown(name.as_str()))));
        }
        let Some(key) = name.as_str().strip_prefix(subject.prefix()) else { continue };
        let value = match subject {
            Subject::Object => headers::from_bytes(bytes.as_bytes()),
            Subject::Account | Subject::Container => headers::utf8(bytes)?.to_owned(),
        };
        if key.is_empty() {
            return Err(Refusal::bad("Metadata name cannot be empty"));
        }
        if bytes.len() > limits::META_VALUE_BYTES {
            let (name, most) = (shown(name.as_str()), limits::META_VALUE_BYTES);
            return Err(Refusal::bad(format!("Metadata value longer than {most}: {name}")));
        }
        if key.len() > limits::META_NAME_BYTES {
            let name = shown(name.as_str());
            return Err(Refusal::bad(format!("Metadata name too long: {name}")));
        }
        // One that comes again is a list.
        let value = match changes.remove(key).flatten() {
            Some(before) => format!("{before},{value}"),
            None => value,
        };
        // An empty value removes.
        let set = (!value.is_empty() || subject == Subject::Object).then_some(value);
        changes.insert(key.to_owned(), set);
    }
    check(changes.iter().filter_map(|(k, v)| Some((k.as_str(), v.as_deref()?))))?;
    Ok(changes)
}

/// A name of a header as people write it.
fn shown(name: &str) -> String {
    let capital = |part: &str| {
        let mut chars = part.chars();
        let first = chars.next().map(|c| c.to_ascii_uppercase());
        first.into_iter().chain(chars).collect::<String>()
    };
    name.split('-').map(capital).collect::<Vec<_>>().join("-")
}

/// Whether the user metadata of a thing is within its bounds.
///
/// # Errors
/// 400, in Swift's words.
pub fn check<'a>(items: impl Iterator<Item = (&'a str, &'a str)>) -> Result<(), Refusal> {
    let (mut count, mut bytes) = (0, 0);
    for (name, value) in items {
        count += 1;
        bytes += name.len() + headers::value(value).map_or(0, |value| value.len());
    }
    if count > limits::META_COUNT {
        let most = limits::META_COUNT;
        return Err(Refusal::bad(format!("Too many metadata items; max {most}")));
    }
    if bytes > limits::META_OVERALL_BYTES {
        let most = limits::META_OVERALL_BYTES;
        return Err(Refusal::bad(format!("Total metadata too large; max {most}")));
    }
    Ok(())
}

/// The user metadata of a thing, without what the gateway keeps for itself.
pub fn of_user(properties: &Properties) -> impl Iterator<Item = (&str, &str)> {
    let own = |key: &str| key.starts_with(properties::OWN);
    properties.iter().filter(move |(key, _)| !own(key)).map(|(k, v)| (k.as_str(), v.as_str()))
}

/// Shows user metadata in headers. Properties that cannot be headers are left out; other programs
/// may set them.
pub fn show(headers: &mut HeaderMap, properties: &Properties, subject: Subject) {
    for (key, text) in of_user(properties) {
        let name = format!("{}{}", subject.prefix(), key.to_ascii_lowercase());
        headers::set(headers, &name, text);
    }
}

/// Adds the metadata of a request to the description of an object, and its media type if it has one.
///
/// # Errors
/// As [`changes`] and [`content_type`].
pub fn describe(headers: &HeaderMap, mut description: Description) -> Result<Description, Refusal> {
    let text = |name| -> Result<_, Refusal> {
        Ok(headers::text(headers, name)?.filter(|value| !value.is_empty()).map(str::to_owned))
    };
    if let Some(said) = content_type(headers)? {
        said.clone_into(&mut description.media_type);
    }
    let set = changes(headers, Subject::Object)?;
    description.properties.extend(set.into_iter().filter_map(|(key, value)| Some((key, value?))));
    if let Some(segments) = text(dlo::HEADER)? {
        description.properties.insert(properties::own_key(dlo::HEADER), segments);
    }
    for header in KEPT {
        description.headers.extend(text(header.name())?.map(|value| (header, value)));
    }
    Ok(description)
}

/// Removes the metadata that clients set from the description of an object.
pub fn clear(description: &mut Description) {
    description.properties.retain(|key, _| key.starts_with(properties::OWN));
    dlo::Manifest::remove_from(&mut description.properties);
    description.headers.retain(|header, _| !KEPT.contains(header));
}

/// The changes of a POST: it replaces the metadata that clients set.
///
/// # Errors
/// As [`describe`].
pub fn posted(headers: &HeaderMap, mut before: Description) -> Result<DescriptionChanges, Refusal> {
    clear(&mut before);
    let after = describe(headers, before)?;
    Ok(DescriptionChanges {
        media_type: content_type(headers)?.map(str::to_owned),
        headers: Some(after.headers),
        properties: Some(after.properties),
        ..DescriptionChanges::default()
    })
}

/// Shows the metadata of an object in headers.
pub fn show_object(headers: &mut HeaderMap, description: &Description) {
    show(headers, &description.properties, Subject::Object);
    for (header, text) in description.headers.iter().filter(|(header, _)| KEPT.contains(header)) {
        headers::set(headers, header.name(), text);
    }
    if let Some(segments) = properties::own(&description.properties, dlo::HEADER) {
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
        let asked = headers::of(&[
            ("X-Container-Meta-Color", "red"),
            ("X-Container-Meta-Empty", ""),
            ("X-Remove-Container-Meta-Old", "x"),
            ("X-Object-Meta-Other", "x"),
        ]);
        let changes = changes(&asked, Subject::Container).unwrap();
        let expected = [("color", Some("red")), ("empty", None), ("old", None)]
            .map(|(k, v)| (k.into(), v.map(Into::into)));
        assert_eq!(changes, Changes::from(expected));
    }

    #[test]
    fn bounds_are_those_of_swift() {
        let refused = |name: &str, text: &str| {
            changes(&headers::of(&[(name, text)]), Subject::Object)
                .err()
                .map(|r| r.text().into_owned())
        };
        assert_eq!(refused("X-Object-Meta-A", &"v".repeat(256)), None);
        let long = refused("X-Object-Meta-A", &"v".repeat(257));
        assert_eq!(long.as_deref(), Some("Metadata value longer than 256: X-Object-Meta-A"));
        assert!(refused(&format!("X-Object-Meta-{}", "k".repeat(129)), "v").is_some());
        assert_eq!(
            refused("X-Object-Meta-", "v").as_deref(),
            Some("Metadata name cannot be empty")
        );
        let many: Vec<String> = (0..91).map(|n| format!("X-Object-Meta-{n}")).collect();
        let many: Vec<_> = many.iter().map(|name| (name.as_str(), "v")).collect();
        assert!(changes(&headers::of(&many[..90]), Subject::Object).is_ok());
        assert!(changes(&headers::of(&many), Subject::Object).is_err());
    }

    #[test]
    fn a_post_replaces_what_is_the_users_and_keeps_what_is_not() {
        let put = headers::of(&[
            ("x-object-meta-a", "1"),
            ("content-encoding", "gzip"),
            ("content-type", "a/b;swift_bytes=7"),
        ]);
        let mut before = describe(&put, Description::default()).unwrap();
        assert_eq!(before.headers[&Header::Encoding], "gzip");
        before.properties.insert(properties::own_key("slo"), "x".into());
        before.headers.insert(Header::Redirect, "/there".into());
        let post = headers::of(&[("x-object-meta-b", "2")]);
        let after = posted(&post, before.clone()).unwrap().apply_to(before.clone());
        assert_eq!(after.flat_media_type(), "a/b");
        assert!(after.headers.keys().eq([&Header::Redirect]));
        let keys: Vec<_> = after.properties.keys().map(String::as_str).collect();
        assert_eq!(keys, ["b", "swift:slo"]);
        let mut shown = HeaderMap::new();
        show_object(&mut shown, &before);
        assert_eq!(shown["x-object-meta-a"], "1");
        assert_eq!(shown["content-encoding"], "gzip");
        assert_eq!(shown.len(), 2);
    }

    proptest! {
        #[test]
        fn no_metadata_does_harm_and_what_is_taken_is_shown(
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
            for subject in [Subject::Account, Subject::Container, Subject::Object] {
                let Ok(changes) = changes(&headers, subject) else { continue };
                let set: Properties = changes.into_iter().filter_map(|(k, v)| Some((k, v?))).collect();
                let mut shown = HeaderMap::new();
                show(&mut shown, &set, subject);
                prop_assert_eq!(shown.len(), set.len());
                for (name, value) in &shown {
                    prop_assert_eq!(headers.get(name), Some(value));
                }
            }
        }
    }
}
