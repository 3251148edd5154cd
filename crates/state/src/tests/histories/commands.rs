//! The container of the naive model, and its commands on one object.

use super::object::{Current, Object, Revision, refuse};
use crate::{
    Answer, Command, CommitMode, Content, DeleteObject, RemoveObject, StoreObject, Stored,
    tests::{naive::Outcome, objects::SECOND},
};
use model::{
    BlobId, Condition, ContainerLock, Description, ErrorKind, Lock, ObjectName, Precondition,
    Removal, Retention, Rules, Version, VersionId, Versioning, Which,
};
use std::collections::BTreeMap;

#[derive(Clone)]
pub(super) struct Naive {
    pub(super) level: u32,
    /// Log time, in microseconds.
    pub(super) time: u64,
    /// The leader's clock, in seconds.
    pub(super) clock: u64,
    last_version: u64,
    pub(super) versioning: Versioning,
    /// `X-Versions-Enabled` of the first release.
    pub(super) enabled: Option<bool>,
    pub(super) lock: Option<ContainerLock>,
    pub(super) objects: BTreeMap<ObjectName, Object>,
}

impl Naive {
    pub(super) fn new() -> Self {
        Self {
            level: 0,
            time: 0,
            clock: 0,
            last_version: 0,
            versioning: Versioning::Suspended,
            enabled: None,
            lock: None,
            objects: BTreeMap::new(),
        }
    }

    pub(super) fn run(&mut self, time: u64, clock: u64, command: &Command) -> Outcome {
        (self.time, self.clock) = (time, clock / SECOND);
        let before = self.clone();
        self.execute(command).inspect_err(|_| *self = before)
    }

    fn execute(&mut self, command: &Command) -> Outcome {
        let latest = |it: &Precondition| vec![Condition::Latest(it.clone())];
        let current = (Which::Current, Rules::S3, false);
        let (name, about, conditions) = match command {
            Command::Commit(c) => (&c.object, current, latest(&c.precondition)),
            Command::DeleteObject(c) => (&c.object, current, latest(&c.precondition)),
            Command::UpdateObject(c) => (&c.object, current, latest(&c.precondition)),
            Command::Drain(c) => (&c.object, current, latest(&c.precondition)),
            Command::StoreObject(c) => {
                let needs_versions = c.mode == CommitMode::Version;
                refuse(needs_versions && !self.versioning.keeps_versions(), ErrorKind::Conflict)?;
                (&c.object, (Which::Current, c.rules, false), c.conditions.clone())
            }
            Command::RemoveObject(c) => (
                &c.object,
                (
                    named(c, &self.objects.get(&c.object).cloned().unwrap_or_default()),
                    c.rules,
                    true,
                ),
                c.conditions.clone(),
            ),
            Command::MakeCurrent(c) => (&c.object, current, c.conditions.clone()),
            Command::DescribeObject(c) => {
                (&c.object, (c.which, c.rules, false), c.conditions.clone())
            }
            Command::LockObject(c) => {
                self.check_lock(c.retention.flatten())?;
                (&c.object, (c.which, Rules::S3, false), c.conditions.clone())
            }
            _ => return self.sweep(command),
        };
        let mut object = self.objects.remove(name).unwrap_or_default();
        let pointer = object.open();
        object.check(about, &conditions, self.clock, pointer)?;
        let answer = match command {
            Command::Commit(c) => {
                let Stored { version, content, size, tolerance, dropped, .. } =
                    self.store(&mut object, &(**c).clone().into())?;
                Answer::Committed { version, content, size, tolerance, dropped }
            }
            Command::StoreObject(c) => Answer::Stored(self.store(&mut object, c)?),
            Command::DeleteObject(c) => self.delete(&mut object, c, pointer)?,
            Command::RemoveObject(c) => self.remove(&mut object, c)?,
            Command::UpdateObject(c) => self.update(&mut object, c)?,
            Command::DescribeObject(c) => self.describe(&mut object, c)?,
            Command::LockObject(c) => self.lock(&mut object, c)?,
            Command::MakeCurrent(c) => {
                let found = object.unexpired(Which::Number(c.version), self.clock)?;
                object.choose(c.version, c.until, self.time);
                Answer::Stored(self.stored(&found, 0))
            }
            Command::Drain(c) => {
                let found = object.version(c.version.into(), self.clock)?;
                if !found.drained {
                    found.permit(self.clock, false)?;
                    object.save(&Revision { drained: true, modified: self.time, ..found });
                }
                Answer::Done
            }
            _ => unreachable!(),
        };
        self.objects.insert(name.clone(), object);
        Ok(answer)
    }

    pub(super) fn id(&self, revision: &Revision) -> Option<VersionId> {
        match (revision.null, self.versioning) {
            (false, _) => Some(VersionId::Number(revision.version)),
            (true, Versioning::Suspended | Versioning::Disabled) => None,
            (true, _) => Some(VersionId::Null),
        }
    }

    fn told(&self, it: &Revision) -> model::Revision {
        model::Revision { version: it.version, id: self.id(it), marker: it.marker }
    }

    pub(super) fn stored(&self, it: &Revision, bytes_brought: u64) -> Stored {
        Stored {
            id: self.id(it),
            version: it.version,
            time: it.modified,
            etag: it.etag.clone(),
            blob: it.blob,
            content: it.blob.into(),
            size: it.size,
            tolerance: if bytes_brought > 0 { 2 } else { 32 },
            dropped: 0,
        }
    }

    pub(super) fn marker(&mut self, null: bool, delete_at: Option<u64>) -> Revision {
        self.last_version = (self.last_version + 10).max(self.time.div_ceil(10) * 10);
        Revision {
            version: Version(self.last_version),
            null,
            marker: true,
            drained: false,
            points_to: None,
            blob: BlobId::NONE,
            size: 0,
            etag: None,
            created: self.time,
            modified: self.time,
            delete_at,
            lock: Lock::default(),
            description: Description::default(),
        }
    }

    /// Removes the revision whose place a new null revision takes.
    fn replace(&self, object: &mut Object, bypass: bool) -> Result<Option<Revision>, ErrorKind> {
        let replaced = match self.versioning.has_ids() {
            true => object.find(Which::Null, self.clock),
            false => {
                object.revisions.last().filter(|it| it.null || object.current == Current::Newest)
            }
        };
        let Some(replaced) = replaced.cloned() else { return Ok(None) };
        replaced.permit(self.clock, bypass)?;
        object.take(replaced.version, Current::Newest);
        Ok(Some(replaced))
    }

    fn store(&mut self, object: &mut Object, command: &StoreObject) -> Result<Stored, ErrorKind> {
        let md5 = command.md5.map(|md5| md5.iter().map(|byte| format!("{byte:02x}")).collect());
        let etag = md5.or(command.hash.map(|hash| hash.to_string()));
        if let Ok(mut live) = object.unexpired(Which::Current, self.clock) {
            if command.mode == CommitMode::Append {
                live.permit(self.clock, false)?;
                refuse(live.drained, ErrorKind::Drained)?;
                (live.size, live.modified) = (live.size + command.size, self.time);
                (live.etag, live.description.checksum) = (None, None);
                match (command.delete_at, object.until()) {
                    (Some(at), Some(_)) => object.set_until(live.version, Some(at), self.time),
                    (at, _) => live.delete_at = at.or(live.delete_at),
                }
                live.description.properties.extend(command.description.properties.clone());
                live.description.headers.extend(command.description.headers.clone());
                object.save(&live);
                return Ok(self.stored(&live, command.size));
            }
            refuse(self.versioning == Versioning::Disabled, ErrorKind::AlreadyExists)?;
        }
        if command.lock != Lock::default() {
            self.check_lock(command.lock.retention)?;
        }
        let default = self.lock.and_then(|lock| lock.default).map(|it| Retention {
            mode: it.mode,
            until: self.time.div_ceil(SECOND) + it.period.seconds(),
        });
        match self.versioning {
            _ if command.mode == CommitMode::Keep => {}
            Versioning::Unlimited | Versioning::Keep(_) => {}
            Versioning::Newest(count) => self.keep_newest(object, count as usize - 1),
            _ => drop(self.replace(object, false)?),
        }
        let null = !self.versioning.keeps_versions();
        let (delete_at, until) = match command.rules {
            Rules::Swift if !null => (None, command.delete_at),
            _ => (command.delete_at, None),
        };
        let Content::Chunks { blob, .. } = command.content else { unreachable!() };
        let new = Revision {
            marker: false,
            blob,
            size: command.size,
            etag,
            lock: Lock { retention: command.lock.retention.or(default), ..command.lock },
            description: command.description.clone(),
            ..self.marker(null, delete_at)
        };
        object.add(new.clone(), command.rules);
        object.set_until(new.version, until, self.time);
        Ok(self.stored(&new, command.size))
    }

    fn remove(&mut self, object: &mut Object, command: &RemoveObject) -> Outcome {
        let RemoveObject { rules, bypass, .. } = *command;
        let mut removal = Removal::default();
        let found = object.find(command.which, self.clock).filter(|it| it.is_shown(rules)).cloned();
        if named(command, object) == Which::Current {
            removal.found = object.unexpired(Which::Current, self.clock).is_ok();
            let marks = command.which == Which::Current && self.versioning.keeps_versions();
            let was_there = !object.revisions.is_empty() || command.missing.is_some();
            if !marks {
                removal.removed = self.replace(object, bypass)?.map(|it| self.told(&it));
            }
            if !marks && rules == Rules::Swift {
                object.current = Current::Nothing;
            } else if !object.revisions.is_empty() || was_there && self.versioning.has_ids() {
                let marker = self.marker(!marks, None);
                removal.marker = Some(self.told(&marker));
                object.add(marker, rules);
            }
        } else if let Some(found) = found {
            found.permit(self.clock, bypass)?;
            (removal.found, removal.removed) = (true, Some(self.told(&found)));
            let next = if rules == Rules::S3 { Current::Newest } else { Current::Nothing };
            object.take(found.version, next);
        }
        let current = object.unexpired(Which::Current, self.clock).ok();
        Ok(Answer::Removed(Removal { current: current.map(|it| self.told(&it)), ..removal }))
    }

    fn delete(
        &mut self,
        object: &mut Object,
        command: &DeleteObject,
        pointer: Option<Version>,
    ) -> Outcome {
        if let Some(version) = command.version {
            if pointer == Some(version) {
                object.current = Current::Newest;
            } else {
                let found = object.find(Which::Number(version), self.clock);
                found.ok_or(ErrorKind::NotFound)?.permit(self.clock, false)?;
                object.take(version, Current::Newest);
            }
            return Ok(Answer::ObjectDeleted { version, marker: false });
        }
        let mut remove = crate::tests::objects::remove(Rules::S3, Which::Current);
        remove.missing.clone_from(&command.missing);
        let Answer::Removed(removal) = self.remove(object, &remove)? else { unreachable!() };
        let marker = removal.marker.is_some();
        if marker && command.silent {
            object.revisions.last_mut().unwrap().delete_at = Some(self.time / SECOND);
        }
        let version = removal.marker.or(removal.removed).map(|it| it.version).or(pointer);
        Ok(Answer::ObjectDeleted { version: version.ok_or(ErrorKind::NotFound)?, marker })
    }
}

/// To Swift, `null` names the object itself, unless there is a null revision that is not current.
fn named(command: &RemoveObject, object: &Object) -> Which {
    let is_aside = object.revisions.iter().any(|it| it.null && object.named() != Some(it.version));
    match (command.rules, command.which) {
        (Rules::Swift, Which::Null) if !is_aside => Which::Current,
        (_, which) => which,
    }
}
