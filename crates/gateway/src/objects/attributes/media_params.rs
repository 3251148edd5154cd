//! Media types in the flat form, as readers without rules get them.
//!
//! The gateway of the first release named the current version by a *pointer*: an empty version with
//! `;swift_version=` in its media type. The store resolves pointers for gateways. Other programs see
//! them, until the object is changed.

use client::{ObjectEntry, Version};

const POINTER: &str = ";swift_version=";

/// A media type without the parameters that would be read as notes or as a pointer.
pub fn bare(media_type: &str) -> &str {
    let reserved = [";swift_bytes=", ";swift_etag=", ";swift_link=", POINTER];
    let first = reserved.iter().filter_map(|name| media_type.find(name)).min();
    first.map_or(media_type, |at| &media_type[..at])
}

/// A pointer of the first release.
pub struct Pointer<'a> {
    /// The version that is current.
    pub version: Version,
    /// Its MD5.
    pub md5: Option<[u8; 16]>,
    /// Its media type in the flat form, with its size among the notes.
    pub media_type: &'a str,
}

impl<'a> Pointer<'a> {
    /// Of an entry, if it is one.
    pub fn of(entry: &'a ObjectEntry) -> Option<Self> {
        let (media_type, named) = entry.mime_type.split_once(POINTER)?;
        let (version, md5) = named.split_once('.')?;
        let md5 = hex::FromHex::from_hex(md5).ok();
        Some(Self { version: Version(version.parse().ok()?), md5, media_type })
    }
}
