//! Values derived from an object's entry.

use client::ObjectEntry;

/// The media type of delete markers in listings and in an archive.
pub const DELETE_MARKER_TYPE: &str = "application/x-deleted;swift_versions_deleted=1";

/// The MD5 of empty input.
pub const EMPTY_MD5: &str = "d41d8cd98f00b204e9800998ecf8427e";

/// An object's MD5 in hexadecimal, if known. An object that was truncated to zero bytes has no stored MD5, but gets
/// that of empty input.
pub fn md5(entry: &ObjectEntry) -> Option<String> {
    let is_empty = entry.size == 0 && !entry.marker;
    entry.md5.map(hex::encode).or_else(|| is_empty.then(|| EMPTY_MD5.to_owned()))
}

/// A version's configured expiry, in seconds since 1970, as [`client::Condition::EndsAt`] compares it.
pub fn expires_at(entry: &ObjectEntry) -> Option<u64> {
    entry.current_until.or(entry.delete_at)
}

/// When a version stops being readable, in seconds since 1970. An object lock postpones expiry.
pub fn readable_until(entry: &ObjectEntry) -> Option<u64> {
    entry.current_until.into_iter().chain(entry.expires()).min()
}

/// Whether a version has expired or ceased to be current at `now`. The metadata nodes delete or hide it only some
/// seconds later.
pub fn is_expired(entry: &ObjectEntry, now: u64) -> bool {
    readable_until(entry).is_some_and(|at| at <= now)
}

/// Whether a retention or a legal hold protects a version at `now`.
pub fn is_locked(entry: &ObjectEntry, now: u64) -> bool {
    entry.lock.hold || entry.lock.retention.is_some_and(|retention| retention.until > now)
}
