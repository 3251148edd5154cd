//! Who wrote a version or a delete marker, and who last changed a version in place.

use crate::{AccessKeyId, ObjectEntry, Timeline, UserName};
use serde::{Deserialize, Serialize};
use std::{fmt, sync::Arc};

/// Exceeds the longest key ID and user name together.
const MAX_ENCODED_BYTES: usize = 2048;

/// The sender of a change. `Display` prints names that users chose, without escaping them.
// One text, so that reading a version record validates no names: `k{KEY} {USER}`, `u{USER}`, `a`, `c` or `?`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Writer(Arc<str>);

/// How a [`Writer`] was authenticated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum WriterKind {
    /// By an access key, or by a session that an access key requested.
    Key,
    /// As a user, without an access key.
    User,
    /// Not at all, as for a public bucket or a temporary URL of Swift.
    Anonymous,
    /// By the cluster secret, as lifecycle rules are.
    Cluster,
    /// No writer was recorded. Earlier releases, replication, imports and snapshots record none.
    Unknown,
}

impl Writer {
    #[doc(hidden)]
    pub fn of(user: &UserName, key: Option<&AccessKeyId>) -> Self {
        let (account, colon) = match user.account() {
            Some(account) => (account.as_str(), ":"),
            None => ("", ""),
        };
        let encoded = match key {
            Some(key) => ["k", key.as_str(), " ", account, colon, user.user()].concat(),
            None => ["u", account, colon, user.user()].concat(),
        };
        Self(encoded.into())
    }

    #[doc(hidden)]
    pub fn anonymous() -> Self {
        Self("a".into())
    }

    #[doc(hidden)]
    pub fn cluster() -> Self {
        Self("c".into())
    }

    #[doc(hidden)]
    pub fn unknown() -> Self {
        Self("?".into())
    }

    #[doc(hidden)]
    pub fn from_encoded(encoded: &str) -> Self {
        if encoded.len() > MAX_ENCODED_BYTES { Self::unknown() } else { Self(encoded.into()) }
    }

    #[doc(hidden)]
    pub fn encoded(&self) -> &str {
        &self.0
    }

    /// How the writer was authenticated.
    pub fn kind(&self) -> WriterKind {
        match self.encoded() {
            "a" => WriterKind::Anonymous,
            "c" => WriterKind::Cluster,
            _ if self.key().is_some() => WriterKind::Key,
            _ if self.user().is_some() => WriterKind::User,
            _ => WriterKind::Unknown,
        }
    }

    /// The ID of the access key. For a session, that is the key that requested the session.
    pub fn key(&self) -> Option<&str> {
        self.key_and_user().map(|(key, _)| key)
    }

    /// The user's name, such as `acme:etl` or `acme:assumed-role/ROLE/SESSION`.
    pub fn user(&self) -> Option<&str> {
        match self.key_and_user() {
            Some((_, user)) => Some(user),
            None => self.0.strip_prefix('u'),
        }
    }

    /// A key and its sessions count as one writer.
    #[doc(hidden)]
    pub fn is_same(&self, other: &Self) -> bool {
        self == other || (self.key().is_some() && self.key() == other.key())
    }

    fn key_and_user(&self) -> Option<(&str, &str)> {
        self.0.strip_prefix('k')?.split_once(' ')
    }
}

impl fmt::Display for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let user = self.user().unwrap_or_default();
        match self.kind() {
            WriterKind::Key => write!(f, "{user} (key {})", self.key().unwrap_or_default()),
            WriterKind::User => f.write_str(user),
            WriterKind::Anonymous => f.write_str("anonymous"),
            WriterKind::Cluster => f.write_str("the cluster"),
            WriterKind::Unknown => f.write_str("unknown"),
        }
    }
}

/// The last change of a version in place: of its tags, ACL, lock or metadata, an append, a truncation, or the
/// discarding of its data. The other writers of a multipart upload count as having changed its version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct VersionEdit {
    /// The sender of the change.
    pub writer: Writer,
    /// The date of the change, in microseconds since 1970.
    pub date: u64,
    /// The date of the last change in place by anybody else, or 0.
    pub other_writer_date: u64,
}

impl VersionEdit {
    #[doc(hidden)]
    pub fn new(writer: Writer, date: u64, other_writer_date: u64) -> Self {
        Self { writer, date, other_writer_date }
    }
}

/// The writers of a version or a delete marker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Authorship {
    /// The creator. For a multipart object, that is whoever completed the upload.
    pub writer: Writer,
    /// Whether the next older revision was not simply current when this one was added: another version had been made
    /// current, or Swift's rules had set a time limit or left no version current.
    pub replaced_current_link: bool,
    /// The last change in place.
    pub edit: Option<VersionEdit>,
}

impl Authorship {
    #[doc(hidden)]
    pub fn new(writer: Writer) -> Self {
        Self { writer, replaced_current_link: false, edit: None }
    }

    #[doc(hidden)]
    pub fn unknown() -> Self {
        Self::new(Writer::unknown())
    }

    /// Records a change in place.
    #[doc(hidden)]
    pub fn record_edit(&mut self, writer: Writer, date: u64) {
        let other_writer_date = match &self.edit {
            Some(last) if last.writer.is_same(&writer) => last.other_writer_date,
            Some(last) => last.date,
            None => 0,
        };
        self.edit = Some(VersionEdit { writer, date, other_writer_date });
    }
}

/// An entry of a listing with its writers.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct AuthoredEntry {
    /// The version or delete marker.
    pub entry: ObjectEntry,
    /// Its writers.
    pub authorship: Authorship,
    #[doc(hidden)]
    pub timeline: Timeline,
}

impl AuthoredEntry {
    #[doc(hidden)]
    pub fn new(entry: ObjectEntry, authorship: Authorship) -> Self {
        Self { entry, authorship, timeline: Timeline::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_users_name_cannot_pass_for_a_key() {
        let user = "kCKOTHER é:x y".parse().unwrap();
        let signed = Writer::of(&user, Some(&"CKABC".parse().unwrap()));
        assert_eq!(signed.key(), Some("CKABC"));
        assert_eq!(signed.to_string(), "kCKOTHER é:x y (key CKABC)");
        let logged_in = Writer::of(&user, None);
        assert_eq!(logged_in.kind(), WriterKind::User);
        assert_eq!(logged_in.user(), signed.user());
    }

    #[test]
    fn malformed_writers_are_unknown() {
        for encoded in ["", "?", "kCKABC", "ab", "é", &"u".repeat(MAX_ENCODED_BYTES + 1)] {
            assert_eq!(Writer::from_encoded(encoded).kind(), WriterKind::Unknown, "{encoded}");
        }
    }
}
