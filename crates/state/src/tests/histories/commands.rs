//! The container of the naive model, and its commands on one object.

use super::object::{Current, Object, Revision, reject_if};
use crate::{
    Command, CommandResponse, CommitMode, DeleteObject, RemoveObject, StoreObject, StoredVersion,
    VersionPayload,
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
    /// `X-Versions-Enabled` as release 0.1 stored it.
    pub(super) versions_enabled: Option<bool>,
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
            versions_enabled: None,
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
        let latest = |precondition: &Precondition| vec![Condition::Latest(precondition.clone())];
        let current = (Which::Current, Rules::S3, false);
        let (name, target, conditions) = match command {
            Command::Commit(c) => (&c.object, current, latest(&c.precondition)),
            Command::DeleteObject(c) => (&c.object, current, latest(&c.precondition)),
            Command::UpdateObject(c) => (&c.object, current, latest(&c.precondition)),
            Command::Drain(c) => (&c.object, current, latest(&c.precondition)),
            Command::StoreObject(c) => {
                let needs_versions = c.mode == CommitMode::Version;
                reject_if(
                    needs_versions && !self.versioning.keeps_versions(),
                    ErrorKind::Conflict,
                )?;
                (&c.object, (Which::Current, c.rules, false), c.conditions.clone())
            }
            Command::RemoveObject(c) => (
                &c.object,
                (
                    removal_target(c, &self.objects.get(&c.object).cloned().unwrap_or_default()),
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
            _ => return self.execute_on_container(command),
        };
        let mut object = self.objects.remove(name).unwrap_or_default();
        let pointer = object.open();
        object.check(target, &conditions, self.clock, pointer, self.level)?;
        let response = match command {
            Command::Commit(c) => {
                let StoredVersion { version, content, size, tolerance, dropped, .. } =
                    self.store(&mut object, &(**c).clone().into())?;
                CommandResponse::Committed { version, content, size, tolerance, dropped }
            }
            Command::StoreObject(c) => CommandResponse::Stored(self.store(&mut object, c)?),
            Command::DeleteObject(c) => self.delete(&mut object, c, pointer)?,
            Command::RemoveObject(c) => self.remove(&mut object, c)?,
            Command::UpdateObject(c) => self.update(&mut object, c)?,
            Command::DescribeObject(c) => self.update_metadata(&mut object, c)?,
            Command::LockObject(c) => self.lock(&mut object, c)?,
            Command::MakeCurrent(c) => {
                let revision = object.unexpired(Which::Number(c.version), self.clock)?;
                object.make_current(c.version, c.until, self.time);
                CommandResponse::Stored(self.stored_response(&revision, 0))
            }
            Command::Drain(c) => {
                let revision = object.version(c.version.into(), self.clock)?;
                if !revision.drained {
                    revision.check_unlocked(self.clock, false)?;
                    object.save(&Revision { drained: true, modified: self.time, ..revision });
                }
                CommandResponse::Done
            }
            _ => unreachable!(),
        };
        object.note_current();
        self.objects.insert(name.clone(), object);
        Ok(response)
    }

    pub(super) fn id(&self, revision: &Revision) -> Option<VersionId> {
        match (revision.null, self.versioning) {
            (false, _) => Some(VersionId::Number(revision.version)),
            (true, Versioning::Suspended | Versioning::Disabled) => None,
            (true, _) => Some(VersionId::Null),
        }
    }

    fn to_model(&self, revision: &Revision) -> model::Revision {
        model::Revision {
            version: revision.version,
            id: self.id(revision),
            marker: revision.marker,
        }
    }

    pub(super) fn stored_response(
        &self,
        revision: &Revision,
        uploaded_bytes: u64,
    ) -> StoredVersion {
        StoredVersion {
            id: self.id(revision),
            version: revision.version,
            time: revision.modified,
            etag: revision.etag.clone(),
            blob: revision.blob,
            content: revision.blob.into(),
            size: revision.size,
            tolerance: if uploaded_bytes > 0 { 2 } else { 32 },
            dropped: 0,
        }
    }

    pub(super) fn new_marker(&mut self, null: bool, delete_at: Option<u64>) -> Revision {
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

    /// Removes the revision that a new null revision replaces.
    fn replace(&self, object: &mut Object, bypass: bool) -> Result<Option<Revision>, ErrorKind> {
        let replaced = match self.versioning.has_ids() {
            true => object.find(Which::Null, self.clock),
            false => object
                .revisions
                .last()
                .filter(|revision| revision.null || object.current == Current::Newest),
        };
        let Some(replaced) = replaced.cloned() else { return Ok(None) };
        replaced.check_unlocked(self.clock, bypass)?;
        object.remove_revision(replaced.version, Current::Newest);
        Ok(Some(replaced))
    }

    fn store(
        &mut self,
        object: &mut Object,
        command: &StoreObject,
    ) -> Result<StoredVersion, ErrorKind> {
        let md5 = command.md5.map(|md5| md5.iter().map(|byte| format!("{byte:02x}")).collect());
        let etag = md5.or(command.hash.map(|hash| hash.to_string()));
        if let Ok(mut live) = object.unexpired(Which::Current, self.clock) {
            if command.mode == CommitMode::Append {
                live.check_unlocked(self.clock, false)?;
                reject_if(live.drained, ErrorKind::Drained)?;
                (live.size, live.modified) = (live.size + command.size, self.time);
                (live.etag, live.description.checksum) = (None, None);
                match (command.delete_at, object.current_until()) {
                    (Some(at), Some(_)) => object.set_until(live.version, Some(at), self.time),
                    (at, _) => live.delete_at = at.or(live.delete_at),
                }
                live.description.properties.extend(command.description.properties.clone());
                live.description.headers.extend(command.description.headers.clone());
                object.save(&live);
                return Ok(self.stored_response(&live, command.size));
            }
            reject_if(self.versioning == Versioning::Disabled, ErrorKind::AlreadyExists)?;
        }
        if command.lock != Lock::default() {
            self.check_lock(command.lock.retention)?;
        }
        let default = self.lock.and_then(|lock| lock.default).map(|default| Retention {
            mode: default.mode,
            until: self.time.div_ceil(SECOND) + default.period.seconds(),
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
        let VersionPayload::Chunks { blob, .. } = command.content else { unreachable!() };
        let new = Revision {
            marker: false,
            blob,
            size: command.size,
            etag,
            lock: Lock { retention: command.lock.retention.or(default), ..command.lock },
            description: command.description.clone(),
            ..self.new_marker(null, delete_at)
        };
        object.add(new.clone(), command.rules);
        object.set_until(new.version, until, self.time);
        Ok(self.stored_response(&new, command.size))
    }

    fn remove(&mut self, object: &mut Object, command: &RemoveObject) -> Outcome {
        let RemoveObject { rules, bypass, .. } = *command;
        let mut removal = Removal::default();
        let revision = object
            .find(command.which, self.clock)
            .filter(|revision| revision.is_visible(rules))
            .cloned();
        if removal_target(command, object) == Which::Current {
            removal.found = object.unexpired(Which::Current, self.clock).is_ok();
            let adds_numbered_marker =
                command.which == Which::Current && self.versioning.keeps_versions();
            let may_add_marker =
                !object.revisions.is_empty() || command.marker_policy_if_missing.is_some();
            if !adds_numbered_marker {
                removal.removed =
                    self.replace(object, bypass)?.map(|revision| self.to_model(&revision));
            }
            if !adds_numbered_marker && rules == Rules::Swift {
                object.current = Current::Nothing;
            } else if !object.revisions.is_empty() || may_add_marker && self.versioning.has_ids() {
                let marker = self.new_marker(!adds_numbered_marker, None);
                removal.marker = Some(self.to_model(&marker));
                object.add(marker, rules);
            }
        } else if let Some(revision) = revision {
            revision.check_unlocked(self.clock, bypass)?;
            (removal.found, removal.removed) = (true, Some(self.to_model(&revision)));
            let next = if rules == Rules::S3 { Current::Newest } else { Current::Nothing };
            object.remove_revision(revision.version, next);
        }
        let current = object.unexpired(Which::Current, self.clock).ok();
        Ok(CommandResponse::Removed(Removal {
            current: current.map(|revision| self.to_model(&revision)),
            ..removal
        }))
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
                let revision = object.find(Which::Number(version), self.clock);
                revision.ok_or(ErrorKind::NotFound)?.check_unlocked(self.clock, false)?;
                object.remove_revision(version, Current::Newest);
            }
            return Ok(CommandResponse::ObjectDeleted { version, marker: false });
        }
        let mut remove = crate::tests::objects::remove(Rules::S3, Which::Current);
        remove.marker_policy_if_missing.clone_from(&command.marker_policy_if_missing);
        let CommandResponse::Removed(removal) = self.remove(object, &remove)? else {
            unreachable!()
        };
        let marker = removal.marker.is_some();
        if marker && command.is_expiry {
            object.revisions.last_mut().unwrap().delete_at = Some(self.time / SECOND);
        }
        let version =
            removal.marker.or(removal.removed).map(|revision| revision.version).or(pointer);
        Ok(CommandResponse::ObjectDeleted { version: version.ok_or(ErrorKind::NotFound)?, marker })
    }
}

/// The revision that a removal addresses. In Swift, `null` means the object itself, unless there is a null revision
/// that is not current.
fn removal_target(command: &RemoveObject, object: &Object) -> Which {
    let has_noncurrent_null = object
        .revisions
        .iter()
        .any(|revision| revision.null && object.marked_current() != Some(revision.version));
    match (command.rules, command.which) {
        (Rules::Swift, Which::Null) if !has_noncurrent_null => Which::Current,
        (_, which) => which,
    }
}
