//! An object of the naive model: a list of revisions and the choice of the current one. It has no
//! links, formats, counters or index.

use crate::tests::level;
use model::{
    BlobId, Condition, Description, ErrorKind, Lock, LockMode, Precondition, Rules, Version, Which,
};

#[derive(Debug, Clone)]
pub(super) struct Revision {
    pub(super) version: Version,
    pub(super) null: bool,
    pub(super) marker: bool,
    pub(super) drained: bool,
    /// The version that it references, if it is a release 0.1 pointer.
    pub(super) points_to: Option<Version>,
    pub(super) blob: BlobId,
    pub(super) size: u64,
    pub(super) etag: Option<String>,
    pub(super) created: u64,
    pub(super) modified: u64,
    pub(super) delete_at: Option<u64>,
    pub(super) lock: Lock,
    pub(super) description: Description,
}

/// In these methods, `clock` and all other times are in seconds since 1970.
impl Revision {
    pub(super) fn expires_at(&self) -> Option<u64> {
        let retained = self.lock.retention.map_or(0, |retention| retention.until);
        (!self.marker && !self.lock.hold).then_some(self.delete_at?.max(retained))
    }

    pub(super) fn has_expired(&self, clock: u64) -> bool {
        self.expires_at().is_some_and(|end| end <= clock)
    }

    pub(super) fn is_retained(&self, clock: u64, bypass: bool) -> bool {
        let retention = self.lock.retention.filter(|retention| retention.until > clock);
        retention.is_some_and(|retention| retention.mode == LockMode::Compliance || !bypass)
    }

    pub(super) fn check_unlocked(&self, clock: u64, bypass: bool) -> Result<(), ErrorKind> {
        reject_if(self.lock.hold || self.is_retained(clock, bypass), ErrorKind::Denied)
    }

    pub(super) fn is_visible(&self, rules: Rules) -> bool {
        let is_silent = self.marker && self.delete_at.is_some();
        self.points_to.is_none() && (rules == Rules::S3 || !is_silent)
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) enum Current {
    #[default]
    Newest,
    Chosen {
        version: Version,
        until: Option<u64>,
        since: u64,
    },
    Nothing,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Object {
    /// The oldest first.
    pub(super) revisions: Vec<Revision>,
    pub(super) current: Current,
    /// Whether the id of the newest revision still depends on the `swift:versioned` property of release 0.1.
    pub(super) id_by_property: bool,
    /// The revisions in the order in which they last became current.
    pub(super) were_current: Vec<Version>,
}

impl Object {
    pub(super) fn newest(&self) -> Option<Version> {
        self.revisions.last().map(|revision| revision.version)
    }

    /// The number of the revision that is marked as current, even if its time as the current one has ended.
    pub(super) fn marked_current(&self) -> Option<Version> {
        match self.current {
            Current::Newest => self.newest(),
            Current::Chosen { version, .. } => Some(version),
            Current::Nothing => None,
        }
    }

    pub(super) fn current_until(&self) -> Option<u64> {
        if let Current::Chosen { until, .. } = self.current { until } else { None }
    }

    pub(super) fn find(&self, which: Which, clock: u64) -> Option<&Revision> {
        let current = self
            .marked_current()
            .filter(|_| self.current_until().is_none_or(|until| until > clock));
        self.revisions.iter().find(|revision| match which {
            Which::Current => Some(revision.version) == current,
            Which::Null => revision.null,
            Which::Number(version) => revision.version == version,
        })
    }

    pub(super) fn version(&self, which: Which, clock: u64) -> Result<Revision, ErrorKind> {
        let addressed = self
            .find(which, clock)
            .filter(|revision| !revision.marker && revision.points_to.is_none());
        addressed.cloned().ok_or(ErrorKind::NotFound)
    }

    pub(super) fn unexpired(&self, which: Which, clock: u64) -> Result<Revision, ErrorKind> {
        let addressed = self.version(which, clock)?;
        reject_if(addressed.has_expired(clock), ErrorKind::NotFound).map(|()| addressed)
    }

    pub(super) fn save(&mut self, changed: &Revision) {
        let index = self.revisions.iter().position(|revision| revision.version == changed.version);
        self.revisions[index.unwrap()] = changed.clone();
    }

    /// If the newest revision is a pointer, turns it into the choice of the current version, and returns its number.
    pub(super) fn follow_pointer(&mut self) -> Option<Version> {
        let pointer = self.revisions.last()?.clone();
        let (version, until, since) = (pointer.points_to?, pointer.delete_at, pointer.modified);
        self.current = match self.version(Which::Number(version), 0) {
            Ok(_) => Current::Chosen { version, until, since },
            Err(_) => Current::Nothing,
        };
        self.revisions.pop();
        Some(pointer.version)
    }

    /// Follows and removes release 0.1 pointers, as every command does first from feature level 2 on.
    pub(super) fn open(&mut self) -> Option<Version> {
        self.id_by_property = false;
        let pointer = self.follow_pointer();
        self.normalize();
        self.note_current();
        pointer
    }

    pub(super) fn note_current(&mut self) {
        let Some(current) = self.marked_current() else { return };
        self.were_current.retain(|version| *version != current);
        self.were_current.push(current);
    }

    /// The revisions in the order that decides which are "the newest", the oldest first.
    pub(super) fn by_recency(&self, level: u32) -> Vec<Revision> {
        let mut revisions = self.revisions.clone();
        if level >= level::TIMELINES {
            revisions.sort_by_key(|it| {
                self.were_current.iter().position(|version| *version == it.version)
            });
        }
        revisions
    }

    fn normalize(&mut self) {
        while self.revisions.pop_if(|revision| revision.points_to.is_some()).is_some() {}
        if self.marked_current() == self.newest() && self.current_until().is_none() {
            self.current = Current::Newest;
        }
    }

    pub(super) fn remove_revision(&mut self, version: Version, next: Current) {
        if self.marked_current() == Some(version) {
            self.current = next;
        }
        self.revisions.retain(|revision| revision.version != version);
        self.normalize();
    }

    pub(super) fn add(&mut self, new: Revision, rules: Rules) {
        for revision in &mut self.revisions {
            revision.null &= !new.null && rules == Rules::S3;
        }
        self.revisions.push(new);
        self.current = Current::Newest;
    }

    pub(super) fn make_current(&mut self, version: Version, until: Option<u64>, since: u64) {
        let newest = self.revisions.last_mut().unwrap();
        newest.null &= newest.version == version;
        self.set_until(version, until, since);
    }

    pub(super) fn set_until(&mut self, version: Version, until: Option<u64>, since: u64) {
        self.current = Current::Chosen { version, until, since };
        self.normalize();
    }

    /// Checks the conditions of a command. `pointer` is the release 0.1 pointer that [`Self::open`] has just removed.
    pub(super) fn check(
        &self,
        (which, rules, is_removal): (Which, Rules, bool),
        conditions: &[Condition],
        clock: u64,
        pointer: Option<Version>,
        level: u32,
    ) -> Result<(), ErrorKind> {
        let current = self.find(Which::Current, clock);
        let is_current = |version| current.is_some_and(|revision| revision.version == version);
        let addressed = self.find(which, clock).filter(|revision| revision.is_visible(rules));
        let addressed = addressed.filter(|revision| {
            !revision.has_expired(clock) && (is_removal && rules == Rules::S3 || !revision.marker)
        });
        for condition in conditions {
            let marker = self
                .find(which, clock)
                .filter(|revision| revision.marker && revision.is_visible(rules));
            let etag = |revision: &Revision| {
                revision.description.notes.etag.clone().or(revision.etag.clone())
            };
            let holds = match (condition, addressed.or(marker)) {
                (Condition::Latest(latest), _) => match latest {
                    Precondition::None => true,
                    Precondition::Absent => self.unexpired(Which::Current, clock).is_err(),
                    Precondition::Version(version) => {
                        is_current(*version) || pointer == Some(*version)
                    }
                    Precondition::Etag(tag) => {
                        current.and_then(|revision| revision.etag.as_ref()) == Some(tag)
                    }
                },
                (Condition::Absent, revision) => revision.is_none_or(|revision| revision.marker),
                (Condition::NotEtag(tag), revision) => {
                    revision.and_then(etag).as_ref() != Some(tag)
                }
                (Condition::Present, _) => addressed.is_some(),
                (_, None) => false,
                (Condition::Version(version), Some(revision)) => revision.version == *version,
                (Condition::Covered, Some(revision)) => {
                    let may_be_newest = level >= level::TIMELINES;
                    !is_current(revision.version)
                        && (may_be_newest || self.newest() != Some(revision.version))
                }
                (Condition::StillCovered { .. } | Condition::UnchangedSince(_), _) => {
                    unreachable!("no history has this condition")
                }
                (_, Some(revision)) if revision.marker => false,
                (Condition::Etag(tag), Some(revision)) => etag(revision).as_ref() == Some(tag),
                (Condition::Modified(second), Some(revision)) => {
                    revision.modified / 1_000_000 == *second
                }
                (Condition::Size(size), Some(revision)) => revision.size == *size,
                (Condition::EndsAt(at), Some(revision)) => {
                    self.current_until()
                        .filter(|_| is_current(revision.version))
                        .or(revision.delete_at)
                        == Some(*at)
                }
            };
            let exists = addressed.is_some() || matches!(condition, Condition::Latest(_));
            reject_if(!holds, if exists { ErrorKind::Precondition } else { ErrorKind::NotFound })?;
        }
        Ok(())
    }
}

pub(super) fn reject_if(is_rejected: bool, kind: ErrorKind) -> Result<(), ErrorKind> {
    if is_rejected { Err(kind) } else { Ok(()) }
}
