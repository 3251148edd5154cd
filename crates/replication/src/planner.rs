//! Plans the changes that make a replica's object equal to the source's.

use crate::{
    change::{Action, Change, MAX_REMOVALS},
    compare::{Pair, pairs},
    entry::{Entry, Page},
    locks::{self, ReplicaLocks},
};
use model::{Version, sites::SET_ASIDE};

/// Plans one object, a page of versions at a time, newest first.
///
/// Readers of the replica see its earlier current version until they see the source's, and none in between. The write of
/// the current version also removes the surplus ones, whose quota or content id it may need. Locked versions are removed
/// alone, so that they block no other change.
#[derive(Debug, Default)]
pub struct Planner {
    below: Option<Version>,
    is_done: bool,
    has_current: bool,
    /// The change that ends the replica's current version. It waits for the source's current version, or the last page.
    ending: Option<Change>,
    locks: Option<ReplicaLocks>,
}

impl Planner {
    /// With `locks`, no change is planned that a compliance lock of the replica would reject for a long time.
    pub fn new(locks: Option<ReplicaLocks>) -> Self {
        Self { locks, ..Self::default() }
    }

    /// The next pages must start below this version; the first ones start at the newest.
    pub fn below(&self) -> Option<Version> {
        self.below
    }

    /// Whether all versions are planned.
    pub fn is_done(&self) -> bool {
        self.is_done
    }

    /// Whether nothing is left to plan, if the replica is known to have the versions below `lowest` as the source does.
    pub fn is_done_down_to(&self, lowest: Option<Version>) -> bool {
        let is_covered = self.below.zip(lowest).is_some_and(|(below, lowest)| below <= lowest);
        self.is_done || (is_covered && self.has_current)
    }

    /// Whether the source's current version is planned. A page of the source is planned only as far as the replica's reaches.
    pub fn has_current(&self) -> bool {
        self.has_current
    }

    /// Takes the next page of each side, and returns changes that must be applied in order, before the next pages are
    /// read. After a failure of one that [sets the current version](Change::sets_current), no more may be applied.
    pub fn next(&mut self, mut source: Page, mut replica: Page) -> Vec<Change> {
        if [&source, &replica].iter().any(|page| page.truncated && page.entries.is_empty()) {
            // Such a page does not show that any version is missing.
            return Vec::new();
        }
        let end =
            |page: &Page| page.entries.last().filter(|_| page.truncated).map(|entry| entry.version);
        self.below = end(&source).max(end(&replica));
        self.is_done = self.below.is_none();
        for page in [&mut source, &mut replica] {
            page.entries.retain(|entry| Some(entry.version) >= self.below);
        }
        if let Some(locks) = self.locks {
            locks.adopt(&mut source.entries, &replica.entries);
        }
        let (mut changes, mut surplus) = (Vec::new(), Vec::new());
        for pair in pairs(&source.entries, &replica.entries) {
            match pair {
                Pair::Source(entry) => changes.push(Change::write(entry.clone())),
                Pair::Both(entry, stored) => {
                    changes.extend(correction(entry, stored));
                    self.keep(stored);
                }
                Pair::Replica(stored) if self.is_locked(stored) => {
                    changes.extend(set_aside(stored));
                    self.keep(stored);
                }
                Pair::Replica(stored) => surplus.push(stored),
            }
        }
        changes.sort_by_key(|change| !change.sets_current());

        if let Some(current) = source.entries.iter().find(|entry| entry.current.is_some()) {
            self.has_current = true;
            self.ending.take_if(|ending| ending.remove.is_empty());
            if let Some(first) = changes.first_mut().filter(|first| first.sets_current()) {
                let replaced = surplus.extract_if(.., |stored| !may_be_locked(stored));
                first.remove.extend(replaced.take(MAX_REMOVALS).map(|stored| stored.version));
            }
            // The replica keeps the time at which a version was made current only once the newer versions exist.
            if current.current.is_some_and(|current| current.since.is_some()) && !changes.is_empty()
            {
                changes.push(Change::update(current.clone()));
            }
        }
        if let Some(at) = surplus.iter().position(|stored| stored.current.is_some()) {
            self.ending = Some(removal(&[surplus.remove(at)]));
        }
        if self.has_current || self.is_done {
            changes.extend(self.ending.take());
        }
        let (locked, free): (Vec<_>, Vec<_>) =
            surplus.into_iter().partition(|stored| may_be_locked(stored));
        changes.extend(free.chunks(MAX_REMOVALS).chain(locked.chunks(1)).map(removal));
        changes
    }

    fn is_locked(&self, stored: &Entry) -> bool {
        self.locks.is_some_and(|locks| locks.retention(stored).is_some())
    }

    /// A version that stays at the replica ceases to be current, unless it is the source's current version.
    fn keep(&mut self, stored: &Entry) {
        if stored.current.is_some() {
            let name = stored.name.clone();
            self.ending = Some(Change { name, remove: Vec::new(), action: Action::ClearCurrent });
        }
    }
}

/// The change that makes a stored entry match the source's, except for ceasing to be current.
fn correction(entry: &Entry, stored: &Entry) -> Option<Change> {
    if entry.data_identity() != stored.data_identity() {
        return Some(Change::write(entry.clone()));
    }
    let current = entry.current.and(stored.current);
    (*entry != Entry { current, hash: entry.hash, ..stored.clone() })
        .then(|| Change::update(entry.clone()))
}

/// The change that takes a version out of its object's history, so that no rewind or removal makes it current.
fn set_aside(stored: &Entry) -> Option<Change> {
    let entry = Entry { delete_at: Some(SET_ASIDE), current: None, ..stored.clone() };
    (stored.delete_at != entry.delete_at).then(|| Change::update(entry))
}

/// Only the replica's clock can tell whether a compliance retention has ended. Other locks yield to a session.
fn may_be_locked(entry: &Entry) -> bool {
    locks::compliance(entry).is_some()
}

fn removal(entries: &[&Entry]) -> Change {
    Change::remove(entries[0].name.clone(), entries.iter().map(|entry| entry.version).collect())
}
