//! Values that are read from the entry of an object.

use client::ObjectEntry;

/// The media type of delete markers in listings, and of the marks in an archive.
pub const DELETED: &str = "application/x-deleted;swift_versions_deleted=1";

/// The MD5 of nothing.
pub const MD5_OF_NOTHING: &str = "d41d8cd98f00b204e9800998ecf8427e";

/// The MD5 of an object in hexadecimal, if it is known. An object that was truncated to nothing has
/// none.
pub fn md5(entry: &ObjectEntry) -> Option<String> {
    let is_empty = entry.size == 0 && !entry.marker;
    entry.md5.map(hex::encode).or_else(|| is_empty.then(|| MD5_OF_NOTHING.to_owned()))
}

/// The end that was set for a version, in seconds since 1970: [`client::Condition::EndsAt`] compares
/// it.
pub fn ends_at(entry: &ObjectEntry) -> Option<u64> {
    entry.current_until.or(entry.delete_at)
}

/// When readers cease to get a version, in seconds since 1970. A lock puts its expiry off.
pub fn readable_until(entry: &ObjectEntry) -> Option<u64> {
    entry.current_until.into_iter().chain(entry.expires()).min()
}

/// Whether a version has expired or ceased to be current at `now`. The store acts on that some
/// seconds later.
pub fn is_over(entry: &ObjectEntry, now: u64) -> bool {
    readable_until(entry).is_some_and(|at| at <= now)
}

/// Whether a retention or a legal hold keeps a version at `now`.
pub fn is_locked(entry: &ObjectEntry, now: u64) -> bool {
    entry.lock.hold || entry.lock.retention.is_some_and(|retention| retention.until > now)
}
