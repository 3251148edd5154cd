//! The rules of versions, expiry and locks, on a plain list of revisions.

use super::request::{Answer, Facts, Put, Request, Status, Via};
use crate::machine::HORIZON_SECONDS;
use model::{Lock, LockMode, Retention, Version, Versioning, Which};
use std::hash::{Hash, Hasher};

/// An answer that names revisions by their places in the list. An error has changed nothing.
type Expected = Result<Answer<usize>, Status>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Revision {
    /// Its number, once an answer has told it.
    number: Option<Version>,
    null: bool,
    current: bool,
    /// 0: a delete marker.
    size: u64,
    /// A delete marker in place of an expired version, which Swift does not show.
    silent: bool,
    note: Option<u64>,
    delete_at: Option<u64>,
    /// When it ceases to be current.
    until: Option<u64>,
    lock: Lock,
}

impl Revision {
    fn is_retained(&self, now: u64, bypass: bool) -> bool {
        let binds = |mode| mode == LockMode::Compliance || !bypass;
        self.lock.retention.is_some_and(|it| it.until > now && binds(it.mode))
    }

    fn is_locked(&self, now: u64, bypass: bool) -> bool {
        self.lock.hold || self.is_retained(now, bypass)
    }

    fn has_expired(&self, now: u64) -> bool {
        self.delete_at.is_some_and(|at| at <= now) && !self.is_locked(now, false)
    }

    fn has_ceased(&self, now: u64) -> bool {
        self.until.is_some_and(|until| until <= now)
    }

    fn is_readable(&self, now: u64) -> bool {
        self.size > 0 && !self.has_expired(now)
    }

    fn is_shown(&self, via: Via) -> bool {
        !self.silent || via != Via::Swift
    }
}

/// An object, with the settings of its container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Object {
    versioning: Versioning,
    /// The mode of the default retention.
    default: Option<LockMode>,
    /// The oldest first.
    revisions: Vec<Revision>,
}

impl Hash for Object {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.revisions.iter().for_each(|it| (it.size, it.null, it.current, it.note).hash(state));
    }
}

impl Object {
    /// An object without revisions.
    pub fn new(versioning: Versioning) -> Self {
        Self { versioning, default: None, revisions: Vec::new() }
    }

    /// The seconds at which something about it ends.
    pub fn deadlines(&self) -> impl Iterator<Item = u64> {
        let of = |it: &Revision| [it.delete_at, it.until, it.lock.retention.map(|it| it.until)];
        self.revisions.iter().flat_map(of).flatten()
    }

    /// The object after each single step that the store's expiry can take at `now`.
    pub fn expiries(&self, now: u64) -> Vec<Self> {
        let mut all = Vec::new();
        for (at, revision) in self.revisions.iter().enumerate() {
            if revision.has_ceased(now) {
                let mut after = self.clone();
                after.make_current(None, None);
                all.push(after);
            }
            if revision.has_expired(now) {
                let mut after = self.clone();
                after.remove(at, Via::Native);
                if revision.current && after.revisions.last().is_some_and(|older| older.size > 0) {
                    let marker = Revision { silent: true, ..Revision::default() };
                    after.add(Revision { null: revision.null, ..marker }, Via::Native);
                }
                all.push(after);
            }
        }
        all
    }

    /// The object after a request at `now`; `None` if the request cannot have had this answer.
    pub fn after(&self, via: Via, request: Request, answer: &Answer, now: u64) -> Option<Self> {
        let mut after = self.clone();
        let expected = after.apply(via, request, now).unwrap_or_else(Answer::from);
        if answer.status == Status::Unknown {
            return (after != *self).then_some(after);
        }
        if (expected.status, expected.revisions.len()) != (answer.status, answer.revisions.len()) {
            return None;
        }
        for ((at, expected), (id, facts)) in expected.revisions.iter().zip(&answer.revisions) {
            let Revision { number, null, .. } = &mut after.revisions[*at];
            *number = number.or(*id);
            if expected != facts || number != id || *null != id.is_none() {
                return None;
            }
        }
        let numbers = after.revisions.iter().filter_map(|revision| revision.number);
        numbers.is_sorted_by(|older, newer| older < newer).then_some(after)
    }

    fn apply(&mut self, via: Via, request: Request, now: u64) -> Expected {
        let null_is_covered = self.revisions.iter().any(|it| it.null && !it.current);
        match request {
            Request::Put(put) => return self.put(via, put, now),
            Request::Get(which) | Request::Head(which) => return self.read(via, which, now),
            Request::List => return Ok(self.list(via)),
            Request::Delete(Which::Current, _) => return Ok(self.delete(via, true, now)),
            Request::Delete(Which::Null, _) if via == Via::Swift && !null_is_covered => {
                return Ok(self.delete(via, false, now));
            }
            Request::Delete(which, bypass) => {
                let at = self.find(which, now).filter(|at| self.revisions[*at].is_shown(via));
                let absent = if via == Via::S3 { Status::Done } else { Status::Missing };
                self.remove(self.unlocked(at.ok_or(absent)?, now, bypass)?, via);
            }
            Request::Post(note, ends) => {
                let at = self.unlocked(self.version(Which::Current, now)?, now, false)?;
                self.revisions[at].note = Some(note);
                self.set_end(at, via, ends);
            }
            Request::Restore(version, until) => {
                let at = self.version(Which::Number(version), now)?;
                let newest = self.revisions.len() - 1;
                self.revisions[newest].null = false;
                self.make_current(Some(at), until);
            }
            Request::Retain(which, new, bypass) => {
                let at = self.version(which, now)?;
                let both = self.revisions[at].lock.retention.zip(new);
                let prolongs = both.is_some_and(|(a, b)| a.mode == b.mode && a.until <= b.until);
                if !prolongs && self.revisions[at].is_retained(now, bypass) {
                    return Err(Status::Locked);
                }
                self.revisions[at].lock.retention = new;
            }
            Request::Hold(which, hold) => {
                let at = self.version(which, now)?;
                self.revisions[at].lock.hold = hold;
            }
            Request::Configure(versioning) => self.versioning = versioning,
            Request::LockContainer(default) => self.default = default,
            Request::Purge(keep) => {
                self.trim(keep, now, |it| it.size > 0, |it| it.size == 0 || it.current);
            }
            Request::Flush => self.revisions.retain(|it| it.is_locked(now, false)),
        }
        Ok(Status::Done.into())
    }

    fn put(&mut self, via: Via, put: Put, now: u64) -> Expected {
        if put.if_absent && self.version(Which::Current, now).is_ok() {
            return Err(Status::Exists);
        }
        let null = !self.versioning.keeps_versions();
        self.revisions.retain(|it| !(null && it.null));
        if let Versioning::Newest(keep) = self.versioning {
            self.trim(keep - 1, now, |it| it.is_readable(now), |_| false);
        }
        let default = self.default.map(|mode| Retention { mode, until: HORIZON_SECONDS });
        let lock = Lock { retention: put.lock.retention.or(default), ..put.lock };
        let at = self.add(Revision { null, size: put.size, lock, ..Revision::default() }, via);
        self.set_end(at, via, put.ends);
        Ok(Answer::naming(Status::Done, (via != Via::FirstRelease).then_some(at)))
    }

    /// Leaves no version current. Swift's DELETE of `null` `marks` nothing even if versions are kept.
    fn delete(&mut self, via: Via, marks: bool, now: u64) -> Answer<usize> {
        let found = match via {
            Via::S3 => true,
            Via::FirstRelease => self.versioning.has_ids() || !self.revisions.is_empty(),
            Via::Swift | Via::Native => self.version(Which::Current, now).is_ok(),
        };
        let null = !(marks && self.versioning.keeps_versions());
        self.revisions.retain(|it| !(null && it.null));
        self.make_current(None, None);
        let marks = !null || via != Via::Swift && self.versioning == Versioning::Paused;
        let marker = marks.then(|| self.add(Revision { null, ..Revision::default() }, via));
        let status = if found { Status::Done } else { Status::Missing };
        Answer::naming(status, marker.filter(|_| via != Via::FirstRelease))
    }

    fn read(&self, via: Via, which: Which, now: u64) -> Expected {
        let at = self.version(which, now)?;
        let Revision { size, note, delete_at, until, .. } = self.revisions[at];
        let ends =
            until.filter(|_| which == Which::Current).or(delete_at).filter(|_| via == Via::Swift);
        let facts = Facts { size, note, ends, ..Facts::default() };
        Ok(Answer { status: Status::Done, revisions: vec![(at, facts)] })
    }

    /// Listings know no clock: a version is in them until the store has removed it.
    fn list(&self, via: Via) -> Answer<usize> {
        let shown = self.revisions.iter().enumerate().rev().filter(|(_, it)| it.is_shown(via));
        let revisions = shown.map(|(at, it)| {
            let facts = Facts { size: it.size, current: it.current, ..Facts::default() };
            match via {
                Via::S3 | Via::Swift => (at, facts),
                _ => (at, Facts { ends: it.until.or(it.delete_at), lock: it.lock, ..facts }),
            }
        });
        Answer { status: Status::Done, revisions: revisions.collect() }
    }

    fn find(&self, which: Which, now: u64) -> Option<usize> {
        self.revisions.iter().position(|it| match which {
            Which::Current => it.current && !it.has_ceased(now),
            Which::Null => it.null,
            Which::Number(number) => it.number == Some(number),
        })
    }

    fn version(&self, which: Which, now: u64) -> Result<usize, Status> {
        let found = self.find(which, now).filter(|at| self.revisions[*at].is_readable(now));
        found.ok_or(Status::Missing)
    }

    fn unlocked(&self, at: usize, now: u64, bypass: bool) -> Result<usize, Status> {
        if self.revisions[at].is_locked(now, bypass) { Err(Status::Locked) } else { Ok(at) }
    }

    fn add(&mut self, revision: Revision, via: Via) -> usize {
        if via == Via::Swift {
            self.revisions.iter_mut().for_each(|covered| covered.null = false);
        }
        let at = self.revisions.len();
        self.revisions.push(revision);
        self.make_current(Some(at), None);
        at
    }

    fn remove(&mut self, at: usize, via: Via) {
        if self.revisions.remove(at).current && via != Via::Swift {
            self.make_current(self.revisions.len().checked_sub(1), None);
        }
    }

    /// Removes the unlocked revisions below the newest `keep` that count.
    fn trim(
        &mut self,
        keep: u32,
        now: u64,
        counts: impl Fn(&Revision) -> bool,
        stays: impl Fn(&Revision) -> bool,
    ) {
        let mut newer = self.revisions.iter().filter(|it| counts(it)).count() as u32;
        self.revisions.retain(|it| {
            newer -= u32::from(counts(it));
            newer < keep || it.is_locked(now, false) || stays(it)
        });
    }

    fn make_current(&mut self, current: Option<usize>, until: Option<u64>) {
        for (at, revision) in self.revisions.iter_mut().enumerate() {
            revision.current = current == Some(at);
            revision.until = until.filter(|_| revision.current);
        }
    }

    /// By Swift's rules a version with a number only ceases to be current.
    fn set_end(&mut self, at: usize, via: Via, ends: Option<u64>) {
        let revision = &mut self.revisions[at];
        let stays = via == Via::Swift && !revision.null;
        (revision.until, revision.delete_at) = if stays { (ends, None) } else { (None, ends) };
    }
}
