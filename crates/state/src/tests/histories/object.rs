//! An object of the naive model: a list of revisions and the choice of the current one. It has no
//! links, formats, counters or index.

use model::{
    BlobId, Condition, Description, ErrorKind, Lock, LockMode, Precondition, Rules, Version, Which,
};

#[derive(Debug, Clone)]
pub(super) struct Revision {
    pub(super) version: Version,
    pub(super) null: bool,
    pub(super) marker: bool,
    pub(super) drained: bool,
    /// The version that it names, if it is a pointer of the first release.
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

/// Clocks are in seconds here.
impl Revision {
    pub(super) fn end(&self) -> Option<u64> {
        let retained = self.lock.retention.map_or(0, |retention| retention.until);
        (!self.marker && !self.lock.hold).then_some(self.delete_at?.max(retained))
    }

    pub(super) fn has_expired(&self, clock: u64) -> bool {
        self.end().is_some_and(|end| end <= clock)
    }

    pub(super) fn is_retained(&self, clock: u64, bypass: bool) -> bool {
        let retention = self.lock.retention.filter(|retention| retention.until > clock);
        retention.is_some_and(|retention| retention.mode == LockMode::Compliance || !bypass)
    }

    pub(super) fn permit(&self, clock: u64, bypass: bool) -> Result<(), ErrorKind> {
        refuse(self.lock.hold || self.is_retained(clock, bypass), ErrorKind::Denied)
    }

    pub(super) fn is_shown(&self, rules: Rules) -> bool {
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
    /// Whether the id of the newest revision still depends on the old gateway's property.
    pub(super) id_by_property: bool,
}

impl Object {
    pub(super) fn newest(&self) -> Option<Version> {
        self.revisions.last().map(|revision| revision.version)
    }

    /// The current revision, whatever the time.
    pub(super) fn named(&self) -> Option<Version> {
        match self.current {
            Current::Newest => self.newest(),
            Current::Chosen { version, .. } => Some(version),
            Current::Nothing => None,
        }
    }

    pub(super) fn until(&self) -> Option<u64> {
        if let Current::Chosen { until, .. } = self.current { until } else { None }
    }

    pub(super) fn find(&self, which: Which, clock: u64) -> Option<&Revision> {
        let current = self.named().filter(|_| self.until().is_none_or(|until| until > clock));
        self.revisions.iter().find(|revision| match which {
            Which::Current => Some(revision.version) == current,
            Which::Null => revision.null,
            Which::Number(version) => revision.version == version,
        })
    }

    pub(super) fn version(&self, which: Which, clock: u64) -> Result<Revision, ErrorKind> {
        let found = self.find(which, clock).filter(|it| !it.marker && it.points_to.is_none());
        found.cloned().ok_or(ErrorKind::NotFound)
    }

    pub(super) fn unexpired(&self, which: Which, clock: u64) -> Result<Revision, ErrorKind> {
        let found = self.version(which, clock)?;
        refuse(found.has_expired(clock), ErrorKind::NotFound).map(|()| found)
    }

    pub(super) fn save(&mut self, changed: &Revision) {
        let place = self.revisions.iter().position(|it| it.version == changed.version);
        self.revisions[place.unwrap()] = changed.clone();
    }

    /// Turns a pointer on top into the choice of the current version, and returns its number.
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

    /// The first thing that every command does from level 2 on.
    pub(super) fn open(&mut self) -> Option<Version> {
        self.id_by_property = false;
        let pointer = self.follow_pointer();
        self.tidy();
        pointer
    }

    fn tidy(&mut self) {
        while self.revisions.pop_if(|it| it.points_to.is_some()).is_some() {}
        if self.named() == self.newest() && self.until().is_none() {
            self.current = Current::Newest;
        }
    }

    pub(super) fn take(&mut self, version: Version, next: Current) {
        if self.named() == Some(version) {
            self.current = next;
        }
        self.revisions.retain(|revision| revision.version != version);
        self.tidy();
    }

    pub(super) fn add(&mut self, new: Revision, rules: Rules) {
        for revision in &mut self.revisions {
            revision.null &= !new.null && rules == Rules::S3;
        }
        self.revisions.push(new);
        self.current = Current::Newest;
    }

    pub(super) fn choose(&mut self, version: Version, until: Option<u64>, since: u64) {
        let newest = self.revisions.last_mut().unwrap();
        newest.null &= newest.version == version;
        self.set_until(version, until, since);
    }

    pub(super) fn set_until(&mut self, version: Version, until: Option<u64>, since: u64) {
        self.current = Current::Chosen { version, until, since };
        self.tidy();
    }

    /// `pointer` is the one that the command has just removed.
    pub(super) fn check(
        &self,
        (which, rules, is_removal): (Which, Rules, bool),
        conditions: &[Condition],
        clock: u64,
        pointer: Option<Version>,
    ) -> Result<(), ErrorKind> {
        let current = self.find(Which::Current, clock);
        let is_current = |version| current.is_some_and(|it| it.version == version);
        let found = self.find(which, clock).filter(|it| it.is_shown(rules));
        let found = found.filter(|it| {
            !it.has_expired(clock) && (is_removal && rules == Rules::S3 || !it.marker)
        });
        for condition in conditions {
            let marker = self.find(which, clock).filter(|it| it.marker && it.is_shown(rules));
            let etag = |it: &Revision| it.description.notes.etag.clone().or(it.etag.clone());
            let holds = match (condition, found.or(marker)) {
                (Condition::Latest(latest), _) => match latest {
                    Precondition::None => true,
                    Precondition::Absent => self.unexpired(Which::Current, clock).is_err(),
                    Precondition::Version(it) => is_current(*it) || pointer == Some(*it),
                    Precondition::Etag(tag) => current.and_then(|it| it.etag.as_ref()) == Some(tag),
                },
                (Condition::Absent, it) => it.is_none_or(|it| it.marker),
                (Condition::NotEtag(tag), it) => it.and_then(etag).as_ref() != Some(tag),
                (Condition::Present, _) => found.is_some(),
                (_, None) => false,
                (Condition::Version(version), Some(it)) => it.version == *version,
                (Condition::Covered, Some(it)) => {
                    !is_current(it.version) && self.newest() != Some(it.version)
                }
                (_, Some(it)) if it.marker => false,
                (Condition::Etag(tag), Some(it)) => etag(it).as_ref() == Some(tag),
                (Condition::Modified(second), Some(it)) => it.modified / 1_000_000 == *second,
                (Condition::Size(size), Some(it)) => it.size == *size,
                (Condition::EndsAt(at), Some(it)) => {
                    self.until().filter(|_| is_current(it.version)).or(it.delete_at) == Some(*at)
                }
            };
            let is_there = found.is_some() || matches!(condition, Condition::Latest(_));
            refuse(!holds, if is_there { ErrorKind::Precondition } else { ErrorKind::NotFound })?;
        }
        Ok(())
    }
}

pub(super) fn refuse(refused: bool, kind: ErrorKind) -> Result<(), ErrorKind> {
    if refused { Err(kind) } else { Ok(()) }
}
