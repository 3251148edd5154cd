//! The gateway's internal object metadata, for programs that change or copy objects with the client library.
//!
//! It is stored beside the user metadata and in the media type. Without it, a large object, a symlink or a
//! version pointer would yield the wrong data.

use crate::objects::{
    attributes::{
        media_params::{VersionPointer, strip},
        properties::{self, INTERNAL_PREFIX},
    },
    large::symlink,
    resolve::IndirectKind,
};
use client::{ObjectEntry, Properties, Version};

/// Whether a property is internal to the gateway, as opposed to user metadata.
pub fn is_internal(key: &str) -> bool {
    key.starts_with(INTERNAL_PREFIX)
}

/// Replaces the user-visible part of the `stored` media type, preserving its internal parameters.
pub fn replace_media_type(stored: &str, mime_type: &str) -> String {
    format!("{}{}", strip(mime_type), &stored[strip(stored).len()..])
}

/// The version that this entry points to, if it is a version pointer of release 0.1.
pub fn pointed_version(entry: &ObjectEntry) -> Option<Version> {
    VersionPointer::of(entry).map(|pointer| pointer.version)
}

/// The kind of an object with these properties, if its data is in other objects of its own account. Such an object
/// cannot be copied to another account, where it would refer to that account's objects.
pub fn bound_to_account(stored: &Properties) -> Option<IndirectKind> {
    IndirectKind::of_version(stored).filter(|kind| {
        *kind != IndirectKind::SymbolicLink
            || properties::internal(stored, symlink::ACCOUNT).is_none()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacing_the_media_type_keeps_internal_parameters() {
        let stored = "a/b;charset=x;swift_bytes=3;swift_version=5.ab";
        assert_eq!(replace_media_type("a/b", "text/plain;charset=y"), "text/plain;charset=y");
        let version = replace_media_type(stored, "text/plain;swift_version=7.");
        assert_eq!(version, "text/plain;swift_bytes=3;swift_version=5.ab");
    }

    #[test]
    fn symlink_with_an_explicit_account_is_not_bound() {
        let properties = |names: &[&str]| -> Properties {
            names.iter().map(|name| (format!("swift:{name}"), "c/o".to_owned())).collect()
        };
        assert_eq!(bound_to_account(&properties(&["versioned"])), None);
        assert_eq!(bound_to_account(&properties(&["slo"])), Some(IndirectKind::StaticLargeObject));
        let link = ["x-symlink-target", "x-symlink-target-account"];
        assert_eq!(bound_to_account(&properties(&link[..1])), Some(IndirectKind::SymbolicLink));
        assert_eq!(bound_to_account(&properties(&link)), None);
    }
}
