//! Properties and parameters that a gateway keeps with objects, for programs that change or copy
//! objects with a client of the store.
//!
//! They stand beside the properties of users and in the media type. Without them a large object, a
//! symbolic link or a pointer to the current version is an object that has the wrong content.

use crate::objects::{
    flat::{Pointer, bare},
    large::link,
    properties::{self, OWN},
    whole::Kind,
};
use client::{ObjectEntry, Properties, Version};

/// Whether a property is kept by a gateway for itself, and not for a user.
pub fn is_own(key: &str) -> bool {
    key.starts_with(OWN)
}

/// The media type `kept` of an object with another type in place of the one that users see.
pub fn retyped(kept: &str, mime_type: &str) -> String {
    format!("{}{}", bare(mime_type), &kept[bare(kept).len()..])
}

/// The older version that is current instead of this one, if this is a pointer of the first release.
pub fn current(entry: &ObjectEntry) -> Option<Version> {
    Pointer::of(entry).map(|pointer| pointer.version)
}

/// The kind of an object with these properties, if it has its content in other objects of its own
/// account: a copy in another account would look for them there.
pub fn bound_to_account(kept: &Properties) -> Option<Kind> {
    Kind::of_version(kept).filter(|kind| {
        *kind != Kind::SymbolicLink || properties::own(kept, link::ACCOUNT).is_none()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_media_type_leaves_what_is_kept_in_it() {
        let kept = "a/b;charset=x;swift_bytes=3;swift_version=5.ab";
        assert_eq!(retyped("a/b", "text/plain;charset=y"), "text/plain;charset=y");
        let version = retyped(kept, "text/plain;swift_version=7.");
        assert_eq!(version, "text/plain;swift_bytes=3;swift_version=5.ab");
    }

    #[test]
    fn a_link_that_names_its_account_leads_there_from_everywhere() {
        let properties = |names: &[&str]| -> Properties {
            names.iter().map(|name| (format!("swift:{name}"), "c/o".to_owned())).collect()
        };
        assert_eq!(bound_to_account(&properties(&["versioned"])), None);
        assert_eq!(bound_to_account(&properties(&["slo"])), Some(Kind::StaticLargeObject));
        let link = ["x-symlink-target", "x-symlink-target-account"];
        assert_eq!(bound_to_account(&properties(&link[..1])), Some(Kind::SymbolicLink));
        assert_eq!(bound_to_account(&properties(&link)), None);
    }
}
