//! A model of versioning, expiry and object lock, on a plain list of revisions (versions and delete markers).

use super::request::{Protocol, Put, Reply, Request, RevisionFacts, Status};
use crate::machine::HORIZON_SECONDS;
use model::{Lock, LockMode, Retention, Version, Versioning, Which};
use std::hash::{Hash, Hasher};

/// A reply that identifies revisions by their index in the list. An error means that nothing changed.
type Expected = Result<Reply<usize>, Status>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Revision {
    /// The version number, once a reply has revealed it.
    number: Option<Version>,
    null: bool,
    current: bool,
    /// 0 for a delete marker.
    size: u64,
    /// Whether this is a delete marker that replaced an expired version. Swift hides those.
    hidden_from_swift: bool,
    note: Option<u64>,
    delete_at: Option<u64>,
    /// When the revision stops being current.
    current_until: Option<u64>,
    lock: Lock,
    /// Rises in the order in which the revisions last became current.
    recency: u64,
}

impl Revision {
    fn is_retained(&self, now: u64, bypass: bool) -> bool {
        let applies = |mode| mode == LockMode::Compliance || !bypass;
        self.lock
            .retention
            .is_some_and(|retention| retention.until > now && applies(retention.mode))
    }

    fn is_locked(&self, now: u64, bypass: bool) -> bool {
        self.lock.hold || self.is_retained(now, bypass)
    }

    fn has_expired(&self, now: u64) -> bool {
        self.delete_at.is_some_and(|at| at <= now) && !self.is_locked(now, false)
    }

    fn is_no_longer_current(&self, now: u64) -> bool {
        self.current_until.is_some_and(|until| until <= now)
    }

    fn is_readable(&self, now: u64) -> bool {
        self.size > 0 && !self.has_expired(now)
    }

    fn is_visible(&self, protocol: Protocol) -> bool {
        !self.hidden_from_swift || protocol != Protocol::Swift
    }
}

/// An object, with the settings of its container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionedObject {
    versioning: Versioning,
    /// The mode of the default retention.
    default_retention: Option<LockMode>,
    /// Oldest first.
    revisions: Vec<Revision>,
}

impl Hash for VersionedObject {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.revisions
            .iter()
            .for_each(|entry| (entry.size, entry.null, entry.current, entry.note).hash(state));
    }
}

impl VersionedObject {
    /// An object without revisions.
    pub fn new(versioning: Versioning) -> Self {
        Self { versioning, default_retention: None, revisions: Vec::new() }
    }

    /// The seconds at which a revision expires, stops being current, or leaves retention.
    pub fn deadlines(&self) -> impl Iterator<Item = u64> {
        let deadlines_of = |entry: &Revision| {
            [
                entry.delete_at,
                entry.current_until,
                entry.lock.retention.map(|retention| retention.until),
            ]
        };
        self.revisions.iter().flat_map(deadlines_of).flatten()
    }

    /// Returns every state that one step of background expiry can produce at `now`.
    pub fn expiries(&self, now: u64) -> Vec<Self> {
        let mut states = Vec::new();
        for (at, revision) in self.revisions.iter().enumerate() {
            if revision.is_no_longer_current(now) {
                let mut after = self.clone();
                after.make_current(None, None);
                states.push(after);
            }
            if revision.has_expired(now) {
                let mut after = self.clone();
                after.remove(at, Protocol::Native);
                if revision.current && after.revisions.last().is_some_and(|older| older.size > 0) {
                    let marker = Revision { hidden_from_swift: true, ..Revision::default() };
                    after.add(Revision { null: revision.null, ..marker }, Protocol::Native);
                }
                after.note_current();
                states.push(after);
            }
        }
        states
    }

    /// Returns the state after a request at `now`, or `None` if the reply is impossible in this state.
    pub fn after(
        &self,
        protocol: Protocol,
        request: Request,
        reply: &Reply,
        now: u64,
    ) -> Option<Self> {
        let mut after = self.clone();
        let expected = after.apply(protocol, request, now).unwrap_or_else(Reply::from);
        after.note_current();
        if reply.status == Status::Unknown {
            return (after != *self).then_some(after);
        }
        if (expected.status, expected.revisions.len()) != (reply.status, reply.revisions.len()) {
            return None;
        }
        for ((at, expected), (id, facts)) in expected.revisions.iter().zip(&reply.revisions) {
            let Revision { number, null, .. } = &mut after.revisions[*at];
            *number = number.or(*id);
            if expected != facts || number != id || *null != id.is_none() {
                return None;
            }
        }
        let numbers = after.revisions.iter().filter_map(|revision| revision.number);
        numbers.is_sorted_by(|older, newer| older < newer).then_some(after)
    }

    fn apply(&mut self, protocol: Protocol, request: Request, now: u64) -> Expected {
        let has_noncurrent_null = self.revisions.iter().any(|entry| entry.null && !entry.current);
        match request {
            Request::Put(put) => return self.put(protocol, put, now),
            Request::Get(which) | Request::Head(which) => return self.read(protocol, which, now),
            Request::List => return Ok(self.list(protocol)),
            Request::Delete(Which::Current, _) => return Ok(self.delete(protocol, true, now)),
            Request::Delete(Which::Null, _)
                if protocol == Protocol::Swift && !has_noncurrent_null =>
            {
                return Ok(self.delete(protocol, false, now));
            }
            Request::Delete(which, bypass) => {
                let at =
                    self.find(which, now).filter(|at| self.revisions[*at].is_visible(protocol));
                let absent = if protocol == Protocol::S3 { Status::Done } else { Status::Missing };
                self.remove(self.require_unlocked(at.ok_or(absent)?, now, bypass)?, protocol);
            }
            Request::Post(note, expires_at) => {
                let at =
                    self.require_unlocked(self.find_readable(Which::Current, now)?, now, false)?;
                self.revisions[at].note = Some(note);
                self.set_expiry(at, protocol, expires_at);
            }
            Request::Restore(version, until) => {
                let at = self.find_readable(Which::Number(version), now)?;
                let newest = self.revisions.len() - 1;
                self.revisions[newest].null = false;
                self.make_current(Some(at), until);
            }
            Request::Retain(which, new, bypass) => {
                let at = self.find_readable(which, now)?;
                let old_and_new = self.revisions[at].lock.retention.zip(new);
                let prolongs =
                    old_and_new.is_some_and(|(a, b)| a.mode == b.mode && a.until <= b.until);
                if !prolongs && self.revisions[at].is_retained(now, bypass) {
                    return Err(Status::Locked);
                }
                self.revisions[at].lock.retention = new;
            }
            Request::Hold(which, hold) => {
                let at = self.find_readable(which, now)?;
                self.revisions[at].lock.hold = hold;
            }
            Request::Configure(versioning) => self.versioning = versioning,
            Request::LockContainer(default) => self.default_retention = default,
            Request::Purge(keep) => {
                self.trim(
                    keep,
                    now,
                    |entry| entry.size > 0,
                    |entry| entry.size == 0 || entry.current,
                );
            }
            Request::Flush => self.revisions.retain(|entry| entry.is_locked(now, false)),
        }
        Ok(Status::Done.into())
    }

    fn put(&mut self, protocol: Protocol, put: Put, now: u64) -> Expected {
        if put.if_absent && self.find_readable(Which::Current, now).is_ok() {
            return Err(Status::Exists);
        }
        let null = !self.versioning.keeps_versions();
        self.revisions.retain(|entry| !(null && entry.null));
        if let Versioning::Newest(keep) = self.versioning {
            self.trim(keep - 1, now, |entry| entry.is_readable(now), |_| false);
        }
        let default = self.default_retention.map(|mode| Retention { mode, until: HORIZON_SECONDS });
        let lock = Lock { retention: put.lock.retention.or(default), ..put.lock };
        let at = self.add(Revision { null, size: put.size, lock, ..Revision::default() }, protocol);
        self.set_expiry(at, protocol, put.expires_at);
        Ok(Reply::with_id(Status::Done, (protocol != Protocol::LegacyClient).then_some(at)))
    }

    /// Leaves the object without a current version. `adds_marker` is false for Swift's DELETE of `null`, which adds no
    /// delete marker even in a versioned container.
    fn delete(&mut self, protocol: Protocol, adds_marker: bool, now: u64) -> Reply<usize> {
        let found = match protocol {
            Protocol::S3 => true,
            Protocol::LegacyClient => self.versioning.has_ids() || !self.revisions.is_empty(),
            Protocol::Swift | Protocol::Native => self.find_readable(Which::Current, now).is_ok(),
        };
        let null = !(adds_marker && self.versioning.keeps_versions());
        self.revisions.retain(|entry| !(null && entry.null));
        self.make_current(None, None);
        let adds_marker =
            !null || protocol != Protocol::Swift && self.versioning == Versioning::Paused;
        let marker =
            adds_marker.then(|| self.add(Revision { null, ..Revision::default() }, protocol));
        let status = if found { Status::Done } else { Status::Missing };
        Reply::with_id(status, marker.filter(|_| protocol != Protocol::LegacyClient))
    }

    fn read(&self, protocol: Protocol, which: Which, now: u64) -> Expected {
        let at = self.find_readable(which, now)?;
        let Revision { size, note, delete_at, current_until: until, .. } = self.revisions[at];
        let expires_at = until
            .filter(|_| which == Which::Current)
            .or(delete_at)
            .filter(|_| protocol == Protocol::Swift);
        let facts = RevisionFacts { size, note, expires_at, ..RevisionFacts::default() };
        Ok(Reply { status: Status::Done, revisions: vec![(at, facts)] })
    }

    /// Listings ignore the clock: an expired version is listed until it is actually removed.
    fn list(&self, protocol: Protocol) -> Reply<usize> {
        let visible =
            self.revisions.iter().enumerate().rev().filter(|(_, entry)| entry.is_visible(protocol));
        let revisions = visible.map(|(at, entry)| {
            let facts = RevisionFacts {
                size: entry.size,
                current: entry.current,
                ..RevisionFacts::default()
            };
            match protocol {
                Protocol::S3 | Protocol::Swift => (at, facts),
                _ => (
                    at,
                    RevisionFacts {
                        expires_at: entry.current_until.or(entry.delete_at),
                        lock: entry.lock,
                        ..facts
                    },
                ),
            }
        });
        Reply { status: Status::Done, revisions: revisions.collect() }
    }

    fn find(&self, which: Which, now: u64) -> Option<usize> {
        self.revisions.iter().position(|entry| match which {
            Which::Current => entry.current && !entry.is_no_longer_current(now),
            Which::Null => entry.null,
            Which::Number(number) => entry.number == Some(number),
        })
    }

    fn find_readable(&self, which: Which, now: u64) -> Result<usize, Status> {
        let found = self.find(which, now).filter(|at| self.revisions[*at].is_readable(now));
        found.ok_or(Status::Missing)
    }

    fn require_unlocked(&self, at: usize, now: u64, bypass: bool) -> Result<usize, Status> {
        if self.revisions[at].is_locked(now, bypass) { Err(Status::Locked) } else { Ok(at) }
    }

    fn add(&mut self, revision: Revision, protocol: Protocol) -> usize {
        if protocol == Protocol::Swift {
            self.revisions.iter_mut().for_each(|covered| covered.null = false);
        }
        let at = self.revisions.len();
        self.revisions.push(revision);
        self.make_current(Some(at), None);
        at
    }

    fn remove(&mut self, at: usize, protocol: Protocol) {
        if self.revisions.remove(at).current && protocol != Protocol::Swift {
            self.make_current(self.revisions.len().checked_sub(1), None);
        }
    }

    /// Removes the unlocked revisions that were current before the last `keep` for which `counts` holds, except those for
    /// which `stays` holds.
    fn trim(
        &mut self,
        keep: u32,
        now: u64,
        counts: impl Fn(&Revision) -> bool,
        stays: impl Fn(&Revision) -> bool,
    ) {
        let counted = self.revisions.iter().filter(|entry| counts(entry));
        let counted: Vec<_> = counted.map(|entry| entry.recency).collect();
        self.revisions.retain(|entry| {
            let newer = counted.iter().filter(|recency| **recency > entry.recency).count() as u32;
            newer < keep || entry.is_locked(now, false) || stays(entry)
        });
    }

    /// Makes the current revision the most recent one, at the end of a step.
    fn note_current(&mut self) {
        let others = self.revisions.iter().filter(|entry| !entry.current);
        let next = others.map(|entry| entry.recency + 1).max().unwrap_or(0);
        for current in self.revisions.iter_mut().filter(|entry| entry.current) {
            current.recency = current.recency.max(next);
        }
    }

    fn make_current(&mut self, current: Option<usize>, until: Option<u64>) {
        for (at, revision) in self.revisions.iter_mut().enumerate() {
            revision.current = current == Some(at);
            revision.current_until = until.filter(|_| revision.current);
        }
    }

    /// Sets the expiry. Under Swift's rules, a numbered version is not deleted, but only stops being current.
    fn set_expiry(&mut self, at: usize, protocol: Protocol, expires_at: Option<u64>) {
        let revision = &mut self.revisions[at];
        let stays = protocol == Protocol::Swift && !revision.null;
        (revision.current_until, revision.delete_at) =
            if stays { (expires_at, None) } else { (None, expires_at) };
    }
}
