//! The content that objects of Swift's clients stand for, for programs that have a client of the store
//! themselves: of large objects, of symbolic links, and of older versions that are current.
//!
//! It is read with the rights of that client.

use crate::objects::{
    content::{Content, Origin},
    error::Error,
    flat::Pointer,
    large::{dlo, link, slo},
    place::Place,
    properties,
    reader::{Found, How, Reader},
};
use bytes::Bytes;
use client::{
    AccountName, Client, ContainerName, ErrorKind, Notes, Object, ObjectEntry, ObjectName,
    Properties, Version,
};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use serde::Serialize;
use std::{fmt, ops::Range};

/// The kind of an object that has its content in others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// It names its segments.
    StaticLargeObject,
    /// It says what the names of its segments begin with.
    DynamicLargeObject,
    /// It names another object.
    SymbolicLink,
    /// It says which older version is current. Only the first release wrote such pointers.
    CurrentVersion,
}

impl Kind {
    /// Of an object with these properties; none for most, which have their content themselves.
    pub fn of(entry: &ObjectEntry, kept: &Properties) -> Option<Self> {
        if Pointer::of(entry).is_some() {
            return Some(Self::CurrentVersion);
        }
        Self::of_version(kept)
    }

    /// Of a version with these properties: none also for a pointer to one that has its content itself.
    pub fn of_version(kept: &Properties) -> Option<Self> {
        let kinds = [
            (link::TARGET, Self::SymbolicLink),
            (slo::OWN, Self::StaticLargeObject),
            (dlo::HEADER, Self::DynamicLargeObject),
        ];
        let has = |name: &str| properties::own(kept, name).is_some();
        kinds.into_iter().find_map(|(name, kind)| has(name).then_some(kind))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::StaticLargeObject => "static large object",
            Self::DynamicLargeObject => "dynamic large object",
            Self::SymbolicLink => "symbolic link",
            Self::CurrentVersion => "pointer to an older version",
        })
    }
}

/// An entry of a listing with the size of its content, and the entity tag of that. As in Swift's
/// listings, dynamic large objects and links have no bytes.
pub fn listed(entry: &ObjectEntry) -> (ObjectEntry, Option<String>) {
    let pointer = Pointer::of(entry);
    let (mime_type, notes) = match &pointer {
        Some(pointer) => Notes::split(pointer.media_type),
        None => (entry.media_type(), entry.notes.clone()),
    };
    let mut listed = ObjectEntry { mime_type: mime_type.to_owned(), ..entry.clone() };
    if let Some(bytes) = notes.bytes {
        listed.size = bytes;
        // These are the manifest's own.
        (listed.hash, listed.md5) = (None, pointer.and_then(|pointer| pointer.md5));
    }
    let etag = notes.etag.or_else(|| listed.etag());
    (listed, etag)
}

/// Why a content cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Unreadable(Error);

impl Unreadable {
    /// The kind of the failure. Only the object itself can be *not found*: a content of which a
    /// part is missing is corrupt.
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

impl From<Error> for Unreadable {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

/// The content that an object stands for.
pub struct Whole {
    /// The object that has the content itself, or names its segments: behind links, if there are
    /// any.
    pub object: Object,
    /// Whether it has the content itself.
    pub is_plain: bool,
    /// Bytes; unknown where there are more segments than a page of a listing has.
    pub size: Option<u64>,
    /// The entity tag, as Swift's clients see it.
    pub etag: Option<String>,
    /// When it was changed, in microseconds since 1970: segments may have been since the object was.
    pub modified: u64,
    origin: Option<Box<dyn Origin>>,
}

impl Whole {
    /// Looks at what an object stands for; to read it too, if `to_read`.
    ///
    /// # Errors
    /// Whatever is in the way, with the names of segments and of what links lead to.
    pub async fn find(
        client: &Client,
        (account, container, object): (&AccountName, &ContainerName, &ObjectName),
        version: Option<Version>,
        to_read: bool,
    ) -> Result<Self, Unreadable> {
        let place = Place { account, container, object, which: version.into() };
        let how = How { body: to_read, ..How::default() };
        let reader = Reader::of_client(client);
        let found = reader.find(place, how).await?;
        let is_plain = found.is_plain();
        let Found { object, content, .. } = found;
        let Content { size, open_ended, etag, modified, origin, .. } = content;
        let size = (!open_ended).then_some(size);
        Ok(Self { object, is_plain, size, etag, modified, origin })
    }

    /// Reads a byte of every object that has a part of it; of more segments than a page of a listing has,
    /// of those of the first page.
    ///
    /// # Errors
    /// The first object that is gone, was changed since, or cannot be read.
    pub async fn probe(self) -> Result<(), Unreadable> {
        let parts = self.origin.iter().flat_map(|origin| origin.part_ends());
        let mut ends: Vec<u64> = parts.copied().filter(|end| *end > 0).collect();
        if ends.is_empty() {
            ends.extend(self.size.filter(|size| *size > 0));
        }
        let bytes = ends.into_iter().map(|end| end - 1..end).collect();
        self.read(bytes).try_for_each(|_| async { Ok(()) }).await
    }

    /// Reads parts of it, one behind the other. Where the size is unknown, `0..u64::MAX` is all.
    pub fn read(self, parts: Vec<Range<u64>>) -> BoxStream<'static, Result<Bytes, Unreadable>> {
        let Some(origin) = self.origin else { return stream::empty().boxed() };
        let parts = parts.into_iter().filter(|part| !part.is_empty());
        stream::iter(parts).map(move |part| origin.read(part)).try_flatten().err_into().boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_told_by_what_the_gateway_keeps() {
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
            Kind::of(entry, &Properties::from([(name.to_owned(), "c/o".to_owned())]))
        };
        assert_eq!(kind(&entry, "slo"), None);
        assert_eq!(kind(&entry, "swift:slo"), Some(Kind::StaticLargeObject));
        assert_eq!(kind(&entry, "swift:x-object-manifest"), Some(Kind::DynamicLargeObject));
        assert_eq!(kind(&entry, "swift:x-symlink-target"), Some(Kind::SymbolicLink));
        let (same, etag) = listed(&entry);
        assert_eq!((same.size, etag), (100, entry.etag()));

        entry.mime_type = "text/plain;swift_bytes=5000;swift_etag=abc".into();
        entry.notes = Notes::split(&entry.mime_type).1;
        let (large, etag) = listed(&entry);
        assert_eq!((large.size, &*large.mime_type, large.md5), (5000, "text/plain", None));
        assert_eq!(etag.as_deref(), Some("abc"));
        entry.mime_type = format!("a/b;swift_bytes=3;swift_version=5.{}", "02".repeat(16));
        assert_eq!(kind(&entry, "swift:slo"), Some(Kind::CurrentVersion));
        assert_eq!(listed(&entry).1, Some("02".repeat(16)));
    }
}
