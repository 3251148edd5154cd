//! Finding the expired revisions in a listing, with the same memory for any number of versions.

use super::{configuration::Configuration, day::Day};
use crate::time;
use model::{Condition, Lock, ObjectEntry, ObjectName, Tags, Version, Which};

/// The facts about a listed revision that rules ask for. Times are microseconds since 1970.
#[derive(Debug, Clone)]
pub struct Revision {
    pub(super) key: ObjectName,
    pub(super) version: Version,
    pub(super) current: bool,
    /// Size and tags, unless it is a delete marker.
    pub(super) content: Option<(Option<u64>, Tags)>,
    pub(super) created: u64,
    pub(super) modified: u64,
    pub(super) lock: Lock,
}

impl From<ObjectEntry> for Revision {
    fn from(entry: ObjectEntry) -> Self {
        let size = entry.notes.bytes.unwrap_or(entry.size);
        Self {
            key: entry.name,
            version: entry.version,
            current: entry.latest,
            content: (!entry.marker).then(|| (Some(size), entry.tags.unwrap_or_default())),
            created: entry.created,
            modified: entry.modified,
            lock: entry.lock,
        }
    }
}

impl Revision {
    /// The same revision with an unknown size, which matches no filter on sizes.
    pub fn without_size(self) -> Self {
        Self { content: self.content.map(|(_, tags)| (None, tags)), ..self }
    }

    fn content(&self) -> Option<(Option<u64>, &Tags)> {
        self.content.as_ref().map(|(size, tags)| (*size, tags))
    }

    fn removal(&self, which: Which, condition: Option<Condition>) -> Expired {
        let conditions = [Condition::Version(self.version)].into_iter().chain(condition).collect();
        Expired { key: self.key.clone(), which, conditions }
    }
}

/// The removal of an expired revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expired {
    /// The object.
    pub key: ObjectName,
    /// The revision. The current version is deleted as the bucket's versioning says.
    pub which: Which,
    /// They refuse the removal if the revision was replaced or uncovered since it was listed.
    pub conditions: Vec<Condition>,
}

/// A walk through a listing of versions, which must begin with the newest revision of an object.
#[derive(Debug)]
pub struct Walk<'a> {
    rules: &'a Configuration,
    day: Day,
    /// The revision that came last.
    above: Option<Revision>,
    /// The noncurrent versions of its object so far.
    noncurrent: u32,
    /// An expired delete marker. It is removed only if the next revision is of another object.
    marker: Option<Expired>,
    finished: Option<ObjectName>,
}

impl<'a> Walk<'a> {
    /// A walk that has seen nothing.
    pub fn new(rules: &'a Configuration, day: Day) -> Self {
        Self { rules, day, above: None, noncurrent: 0, marker: None, finished: None }
    }

    /// Takes the next revision, and adds the removals that are due at `now`.
    pub fn step(&mut self, revision: Revision, now: u64, due: &mut Vec<Expired>) {
        if self.above.as_ref().is_some_and(|above| above.key != revision.key) {
            self.finish(due);
        }
        self.marker = None;
        let number = Which::Number(revision.version);
        match (revision.current, revision.content.is_some()) {
            (true, true) if self.current_expired(&revision, now) => {
                let unchanged = Condition::Modified(time::seconds(revision.modified));
                due.push(revision.removal(Which::Current, Some(unchanged)));
            }
            (true, false) if self.above.is_none() && self.current_expired(&revision, now) => {
                self.marker = Some(revision.removal(number, None));
            }
            (true, _) => {}
            (false, is_version) => {
                if self.noncurrent_expired(&revision, now) {
                    due.push(revision.removal(number, Some(Condition::Covered)));
                }
                self.noncurrent = self.noncurrent.saturating_add(is_version.into());
            }
        }
        self.above = Some(revision);
    }

    /// Ends the last object, at the end of the listing.
    pub fn finish(&mut self, due: &mut Vec<Expired>) {
        due.extend(self.marker.take());
        self.finished = self.above.take().map(|above| above.key);
        self.noncurrent = 0;
    }

    /// The last object of which all revisions were seen. Another walk can begin behind it.
    pub fn finished(&self) -> Option<&ObjectName> {
        self.finished.as_ref()
    }

    fn current_expired(&self, revision: &Revision, now: u64) -> bool {
        let Revision { key, modified, .. } = revision;
        let end = self.rules.current_end(key.as_str(), revision.content(), *modified, self.day);
        end.is_some_and(|(end, _)| end <= now)
    }

    fn noncurrent_expired(&self, revision: &Revision, now: u64) -> bool {
        // Swift can leave the newest revision noncurrent. Nothing tells since when, so it stays.
        let Some(above) = &self.above else { return false };
        // The store keeps no trace of a time in which an older version was current again.
        let since = above.created.max(revision.modified);
        let end = self.rules.earliest(revision.key.as_str(), revision.content(), |rule| {
            let rule = rule.noncurrent.filter(|it| self.noncurrent >= it.newer.unwrap_or(0))?;
            Some(rule.days.map_or(since, |days| self.day.midnight_after(since, days)))
        });
        // The store enforces locks. Leaving locked versions out spares it a refusal in each pass.
        let Lock { retention, hold } = revision.lock;
        let is_locked = hold || retention.is_some_and(|it| it.until > time::seconds(now));
        !is_locked && end.is_some_and(|(end, _)| end <= now)
    }
}
