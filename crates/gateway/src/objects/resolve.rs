//! Resolves Swift's large objects, symlinks and version pointers for programs that use the client library.
//!
//! The data is read with that client's rights.

use crate::objects::{
    address::VersionAddress,
    attributes::{media_params::VersionPointer, properties},
    error::Error,
    large::{dlo, slo, symlink},
    readable_data::{DataSource, ReadableData},
    reader::{ResolveOptions, ResolvedObject, ResolvingReader},
};
use bytes::Bytes;
use client::{
    AccountName, Client, ContainerName, ErrorKind, Object, ObjectEntry, ObjectName, Properties,
    Version, types::Notes,
};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use serde::Serialize;
use std::{fmt, ops::Range};

/// The kind of an object whose data is in other objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum IndirectKind {
    /// A manifest that lists its segments.
    StaticLargeObject,
    /// A manifest with the name prefix of its segments.
    DynamicLargeObject,
    /// A reference to another object.
    SymbolicLink,
    /// A pointer that makes an older version current. Only release 0.1 wrote these.
    CurrentVersion,
}

impl IndirectKind {
    /// The kind of an object with these properties; `None` for an ordinary object.
    pub fn of(entry: &ObjectEntry, stored: &Properties) -> Option<Self> {
        if VersionPointer::of(entry).is_some() {
            return Some(Self::CurrentVersion);
        }
        Self::of_version(stored)
    }

    /// Like `of`, but ignores version pointers.
    pub fn of_version(stored: &Properties) -> Option<Self> {
        let kinds = [
            (symlink::TARGET, Self::SymbolicLink),
            (slo::PROPERTY, Self::StaticLargeObject),
            (dlo::HEADER, Self::DynamicLargeObject),
        ];
        let has = |name: &str| properties::internal(stored, name).is_some();
        kinds.into_iter().find_map(|(name, kind)| has(name).then_some(kind))
    }
}

impl fmt::Display for IndirectKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::StaticLargeObject => "static large object",
            Self::DynamicLargeObject => "dynamic large object",
            Self::SymbolicLink => "symbolic link",
            Self::CurrentVersion => "pointer to an older version",
        })
    }
}

/// A listing entry with its logical size, and its ETag. As in Swift's listings, dynamic large objects and
/// symlinks have size 0.
pub fn logical_entry(entry: &ObjectEntry) -> (ObjectEntry, Option<String>) {
    let pointer = VersionPointer::of(entry);
    let (mime_type, notes) = match &pointer {
        Some(pointer) => Notes::split(pointer.media_type),
        None => (entry.media_type(), entry.notes.clone()),
    };
    let mut listed = ObjectEntry { mime_type: mime_type.to_owned(), ..entry.clone() };
    if let Some(bytes) = notes.bytes {
        listed.size = bytes;
        // The stored hashes cover only the manifest.
        (listed.hash, listed.md5) = (None, pointer.and_then(|pointer| pointer.md5));
    }
    let etag = notes.etag.or_else(|| listed.etag());
    (listed, etag)
}

/// Why an object's data cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ResolveError(Error);

impl ResolveError {
    /// The error's kind. Only the object itself can be *not found*: a missing segment or symlink target counts as
    /// corruption.
    pub fn kind(&self) -> ErrorKind {
        match self.0.kind() {
            ErrorKind::Indeterminate => ErrorKind::Unavailable,
            kind @ (ErrorKind::Unauthenticated
            | ErrorKind::Denied
            | ErrorKind::NotFound
            | ErrorKind::Drained
            | ErrorKind::Unavailable) => kind,
            _ => ErrorKind::Corrupt,
        }
    }
}

impl From<Error> for ResolveError {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

/// An object's logical data, after following symlinks and manifests.
pub struct LogicalObject {
    /// The plain object or manifest, after following symlinks.
    pub object: Object,
    /// Whether `object` holds the data itself.
    pub is_plain: bool,
    /// The size; unknown if the segments fill more than one listing page.
    pub size: Option<u64>,
    /// The ETag, as Swift clients see it.
    pub etag: Option<String>,
    /// The modification time in microseconds since 1970. Segments may be newer than their manifest.
    pub modified: u64,
    source: Option<Box<dyn DataSource>>,
}

impl LogicalObject {
    /// Resolves an object, and opens its data if `read_data`.
    ///
    /// # Errors
    /// Any failure, with the name of the segment or symlink target concerned.
    pub async fn find(
        client: &Client,
        (account, container, object): (&AccountName, &ContainerName, &ObjectName),
        version: Option<Version>,
        read_data: bool,
    ) -> Result<Self, ResolveError> {
        let address = VersionAddress { account, container, object, which: version.into() };
        let options = ResolveOptions { read_data, ..ResolveOptions::default() };
        let reader = ResolvingReader::of_client(client);
        let resolved = reader.resolve(address, options).await?;
        let is_plain = resolved.is_plain();
        let ResolvedObject { object, data, .. } = resolved;
        let ReadableData { size, is_open_ended, etag, modified, source, .. } = data;
        let size = (!is_open_ended).then_some(size);
        Ok(Self { object, is_plain, size, etag, modified, source })
    }

    /// Reads one byte of each segment, or of each in the first page of a longer listing.
    ///
    /// # Errors
    /// The first segment that is missing, changed or unreadable.
    pub async fn probe(self) -> Result<(), ResolveError> {
        let ranges = self.source.iter().flat_map(|source| source.part_ends());
        let mut ends: Vec<u64> = ranges.copied().filter(|end| *end > 0).collect();
        if ends.is_empty() {
            ends.extend(self.size.filter(|size| *size > 0));
        }
        let bytes = ends.into_iter().map(|end| end - 1..end).collect();
        self.read(bytes).try_for_each(|_| async { Ok(()) }).await
    }

    /// Reads these ranges in order. If the size is unknown, `0..u64::MAX` reads everything.
    pub fn read(self, ranges: Vec<Range<u64>>) -> BoxStream<'static, Result<Bytes, ResolveError>> {
        let Some(source) = self.source else { return stream::empty().boxed() };
        let ranges = ranges.into_iter().filter(|range| !range.is_empty());
        stream::iter(ranges).map(move |range| source.read(range)).try_flatten().err_into().boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kind_is_derived_from_internal_metadata() {
        let version = Version(7);
        let mut entry = ObjectEntry {
            name: "o".parse().unwrap(),
            version,
            latest: true,
            marker: false,
            drained: false,
            content: "00000000000000000000000000000000".parse().unwrap(),
            size: 100,
            hash: None,
            md5: Some([1; 16]),
            mime_type: "text/plain".into(),
            policy: "EC".parse().unwrap(),
            created: 7,
            modified: 7,
            delete_at: None,
            properties: None,
            id: None,
            current_since: None,
            current_until: None,
            notes: Notes::default(),
            checksum: None,
            lock: client::Lock::default(),
            tags: None,
            owner: None,
            parts: None,
        };
        let kind = |entry: &ObjectEntry, name: &str| {
            IndirectKind::of(entry, &Properties::from([(name.to_owned(), "c/o".to_owned())]))
        };
        assert_eq!(kind(&entry, "slo"), None);
        assert_eq!(kind(&entry, "swift:slo"), Some(IndirectKind::StaticLargeObject));
        assert_eq!(kind(&entry, "swift:x-object-manifest"), Some(IndirectKind::DynamicLargeObject));
        assert_eq!(kind(&entry, "swift:x-symlink-target"), Some(IndirectKind::SymbolicLink));
        let (same, etag) = logical_entry(&entry);
        assert_eq!((same.size, etag), (100, entry.etag()));

        entry.mime_type = "text/plain;swift_bytes=5000;swift_etag=abc".into();
        entry.notes = Notes::split(&entry.mime_type).1;
        let (large, etag) = logical_entry(&entry);
        assert_eq!((large.size, &*large.mime_type, large.md5), (5000, "text/plain", None));
        assert_eq!(etag.as_deref(), Some("abc"));
        entry.mime_type = format!("a/b;swift_bytes=3;swift_version=5.{}", "02".repeat(16));
        assert_eq!(kind(&entry, "swift:slo"), Some(IndirectKind::CurrentVersion));
        assert_eq!(logical_entry(&entry).1, Some("02".repeat(16)));
    }
}
