//! Finds the expired versions and delete markers in a listing, in constant memory.

use super::{configuration::LifecycleConfig, day::LifecycleDay};
use crate::time;
use model::{Condition, Lock, ObjectEntry, ObjectName, Tags, Version, Which};

/// A listed version or delete marker, as lifecycle rules see it. Times are microseconds since 1970.
#[derive(Debug, Clone)]
pub struct ListedVersion {
    pub(super) key: ObjectName,
    pub(super) version: Version,
    pub(super) current: bool,
    /// Size and tags, unless it is a delete marker.
    pub(super) size_and_tags: Option<(Option<u64>, Tags)>,
    pub(super) created: u64,
    pub(super) modified: u64,
    pub(super) lock: Lock,
}

impl From<ObjectEntry> for ListedVersion {
    fn from(entry: ObjectEntry) -> Self {
        let size = entry.notes.bytes.unwrap_or(entry.size);
        Self {
            key: entry.name,
            version: entry.version,
            current: entry.latest,
            size_and_tags: (!entry.marker).then(|| (Some(size), entry.tags.unwrap_or_default())),
            created: entry.created,
            modified: entry.modified,
            lock: entry.lock,
        }
    }
}

impl ListedVersion {
    /// The same version with an unknown size, which matches no size filter.
    pub fn without_size(self) -> Self {
        Self { size_and_tags: self.size_and_tags.map(|(_, tags)| (None, tags)), ..self }
    }

    fn size_and_tags(&self) -> Option<(Option<u64>, &Tags)> {
        self.size_and_tags.as_ref().map(|(size, tags)| (*size, tags))
    }

    fn conditional_delete(&self, which: Which, condition: Option<Condition>) -> ExpiredVersion {
        let conditions = [Condition::Version(self.version)].into_iter().chain(condition).collect();
        ExpiredVersion { key: self.key.clone(), which, conditions }
    }
}

/// A conditional delete of an expired version or delete marker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpiredVersion {
    /// The object.
    pub key: ObjectName,
    /// The version. The current version is deleted according to the bucket's versioning mode.
    pub which: Which,
    /// Preconditions that fail if the version was replaced, or became current, since it was listed.
    pub conditions: Vec<Condition>,
}

/// A scan of a version listing, which must begin with the newest entry of an object.
#[derive(Debug)]
pub struct ExpiryScan<'a> {
    rules: &'a LifecycleConfig,
    day: LifecycleDay,
    /// The previous entry.
    previous: Option<ListedVersion>,
    /// The number of noncurrent versions of the previous entry's object so far.
    noncurrent_count: u32,
    /// An expired delete marker. It is removed only if the next entry is of another object.
    expired_marker: Option<ExpiredVersion>,
    finished: Option<ObjectName>,
}

impl<'a> ExpiryScan<'a> {
    /// Starts a scan.
    pub fn new(rules: &'a LifecycleConfig, day: LifecycleDay) -> Self {
        Self {
            rules,
            day,
            previous: None,
            noncurrent_count: 0,
            expired_marker: None,
            finished: None,
        }
    }

    /// Processes the next entry, and adds the deletes that are due at `now`.
    pub fn step(&mut self, version: ListedVersion, now: u64, due: &mut Vec<ExpiredVersion>) {
        if self.previous.as_ref().is_some_and(|previous| previous.key != version.key) {
            self.finish(due);
        }
        self.expired_marker = None;
        let by_number = Which::Number(version.version);
        match (version.current, version.size_and_tags.is_some()) {
            (true, true) if self.current_expired(&version, now) => {
                let unchanged = Condition::Modified(time::seconds(version.modified));
                due.push(version.conditional_delete(Which::Current, Some(unchanged)));
            }
            (true, false) if self.previous.is_none() && self.current_expired(&version, now) => {
                self.expired_marker = Some(version.conditional_delete(by_number, None));
            }
            (true, _) => {}
            (false, is_version) => {
                if self.noncurrent_expired(&version, now) {
                    due.push(version.conditional_delete(by_number, Some(Condition::Covered)));
                }
                self.noncurrent_count = self.noncurrent_count.saturating_add(is_version.into());
            }
        }
        self.previous = Some(version);
    }

    /// Finishes the last object, at the end of the listing.
    pub fn finish(&mut self, due: &mut Vec<ExpiredVersion>) {
        due.extend(self.expired_marker.take());
        self.finished = self.previous.take().map(|previous| previous.key);
        self.noncurrent_count = 0;
    }

    /// The last object whose entries were all seen. Another scan can resume after it.
    pub fn finished(&self) -> Option<&ObjectName> {
        self.finished.as_ref()
    }

    fn current_expired(&self, version: &ListedVersion, now: u64) -> bool {
        let ListedVersion { key, modified, .. } = version;
        let expiry =
            self.rules.current_expiry(key.as_str(), version.size_and_tags(), *modified, self.day);
        expiry.is_some_and(|(expiry, _)| expiry <= now)
    }

    fn noncurrent_expired(&self, version: &ListedVersion, now: u64) -> bool {
        // Swift can leave the newest version noncurrent. When that happened is unknown, so it is kept.
        let Some(previous) = &self.previous else { return false };
        // The version became noncurrent when its successor was created. The metadata does not record periods in which
        // an older version was current again.
        let since = previous.created.max(version.modified);
        let expiry = self.rules.earliest(version.key.as_str(), version.size_and_tags(), |rule| {
            let rule =
                rule.noncurrent.filter(|rule| self.noncurrent_count >= rule.newer.unwrap_or(0))?;
            Some(rule.days.map_or(since, |days| self.day.midnight_after(since, days)))
        });
        // The metadata nodes enforce locks. Skipping locked versions only avoids a rejected delete in each pass.
        let Lock { retention, hold } = version.lock;
        let is_locked =
            hold || retention.is_some_and(|retention| retention.until > time::seconds(now));
        !is_locked && expiry.is_some_and(|(expiry, _)| expiry <= now)
    }
}
