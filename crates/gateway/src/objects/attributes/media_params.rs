//! Internal attributes that are appended to a media type as parameters, such as `;swift_bytes=9`. They are visible to
//! library clients that do not call `Client::with_rules`.
//!
//! Release 0.1 marked the current version with a *pointer*: an empty version with `;swift_version=` in its media type.
//! The metadata nodes resolve pointers for gateways. Other programs see them until the object is changed.

use client::{ObjectEntry, Version};

const POINTER: &str = ";swift_version=";

/// Strips the parameters that would be read as internal attributes or as a version pointer.
pub fn strip(media_type: &str) -> &str {
    let reserved = [";swift_bytes=", ";swift_etag=", ";swift_link=", POINTER];
    let first = reserved.iter().filter_map(|name| media_type.find(name)).min();
    first.map_or(media_type, |at| &media_type[..at])
}

/// A version pointer written by release 0.1.
pub struct VersionPointer<'a> {
    /// The version that is current.
    pub version: Version,
    pub md5: Option<[u8; 16]>,
    /// That version's media type, with its size among the internal parameters.
    pub media_type: &'a str,
}

impl<'a> VersionPointer<'a> {
    /// Parses an entry as a pointer, if it is one.
    pub fn of(entry: &'a ObjectEntry) -> Option<Self> {
        let (media_type, target) = entry.mime_type.split_once(POINTER)?;
        let (version, md5) = target.split_once('.')?;
        let md5 = hex::FromHex::from_hex(md5).ok();
        Some(Self { version: Version(version.parse().ok()?), md5, media_type })
    }
}
