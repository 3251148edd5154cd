//! Commands of the naive model on the container, and on many of its revisions.

use super::{
    commands::Naive,
    object::{Current, Object, Revision, reject_if},
};
use crate::{
    Command, CommandResponse, LockContainer, Purge, VERSIONS_ENABLED, tests::naive::Outcome,
};
use model::{ErrorKind, ObjectName, Rules, Version, Versioning, Which};

impl Naive {
    pub(super) fn execute_on_container(&mut self, command: &Command) -> Outcome {
        let response = match command {
            Command::RaiseFeatureLevel { level } => {
                if std::mem::replace(&mut self.level, *level) < 2 {
                    self.convert_legacy_records();
                }
                CommandResponse::Done
            }
            Command::UpdateContainer(command) => {
                let enabled = command.properties.set.get(VERSIONS_ENABLED);
                self.versions_enabled =
                    enabled.map(|value| value == "true").or(self.versions_enabled);
                self.versioning = command.versioning.unwrap_or(self.versioning);
                CommandResponse::Done
            }
            Command::LockContainer(LockContainer::Existing(_, lock)) => {
                self.lock = Some(*lock);
                CommandResponse::Created { created: false }
            }
            Command::Expire(command) => {
                let candidates = command.versions.iter();
                let versions =
                    candidates.filter(|(name, version)| self.expire(name, *version)).count();
                CommandResponse::Expired {
                    versions: versions as u32,
                    looked_at: command.versions.len() as u32,
                }
            }
            Command::Purge(command) => self.purge(command),
            Command::Flush(command) => self.flush(command.limit as usize),
            other => panic!("{other:?}"),
        };
        reject_if(self.lock.is_some() && !self.versioning.keeps_versions(), ErrorKind::Conflict)?;
        Ok(response)
    }

    /// Converts all records of release 0.1 at the upgrade. The real state machine converts them lazily, object by
    /// object.
    fn convert_legacy_records(&mut self) {
        let is_native = self.versioning.keeps_versions() && self.versions_enabled.is_none();
        if self.versions_enabled == Some(false) {
            self.versioning = Versioning::Paused;
        }
        for object in self.objects.values_mut() {
            object.id_by_property = !is_native;
            let newest = object.newest();
            for revision in &mut object.revisions {
                let has_versioned_property =
                    revision.description.properties.contains_key("swift:versioned");
                revision.null = Some(revision.version) == newest
                    && !revision.marker
                    && !has_versioned_property
                    && !is_native;
                let pointer_suffix = revision.description.media_type.split_once(";swift_version=");
                revision.points_to =
                    pointer_suffix.map(|(_, to)| Version(to.trim_matches('.').parse().unwrap()));
            }
        }
    }

    /// Expires one version, and returns whether anything changed.
    fn expire(&mut self, name: &ObjectName, version: Version) -> bool {
        let mut object = self.objects.remove(name).unwrap_or_default();
        let mut changed = object.open().is_some();
        if object.current_until().is_some_and(|until| until <= self.clock) {
            (object.current, changed) = (Current::Nothing, true);
        }
        let revision = object.find(Which::Number(version), self.clock).cloned();
        if let Some(revision) = revision.filter(|revision| revision.has_expired(self.clock)) {
            let was_current = object.marked_current() == Some(version);
            object.remove_revision(version, Current::Newest);
            if was_current && object.revisions.last().is_some_and(|older| !older.marker) {
                object.add(self.new_marker(revision.null, revision.delete_at), Rules::S3);
            }
            changed = true;
        }
        object.note_current();
        self.objects.insert(name.clone(), object);
        changed
    }

    fn is_unlocked(&self, revision: &Revision) -> bool {
        revision.check_unlocked(self.clock, false).is_ok()
    }

    pub(super) fn keep_newest(&self, object: &mut Object, count: usize) {
        let candidates = object.by_recency(self.level);
        let counts = |revision: &&Revision| {
            !revision.marker && revision.points_to.is_none() && !revision.has_expired(self.clock)
        };
        for (index, revision) in candidates.iter().enumerate() {
            if candidates[index + 1..].iter().filter(counts).count() >= count
                && self.is_unlocked(revision)
            {
                object.remove_revision(revision.version, Current::Nothing);
            }
        }
    }

    /// In these histories `markers_before` is `None` or `u64::MAX`, so a purge removes all deleted objects or none.
    fn purge(&mut self, command: &Purge) -> CommandResponse {
        let mut to_remove = Vec::new();
        for (name, object) in &self.objects {
            let mut opened = object.clone();
            opened.open();
            let current = opened.version(Which::Current, 0).ok().map(|revision| revision.version);
            let is_deleted = object.find(Which::Current, 0).is_none_or(|revision| revision.marker);
            let candidates = object.revisions.iter();
            let by_recency = object.by_recency(self.level);
            let removable: Vec<_> = if is_deleted && command.markers_before == Some(u64::MAX) {
                candidates.take_while(|revision| self.is_unlocked(revision)).collect()
            } else {
                let versions = by_recency
                    .iter()
                    .rev()
                    .filter(|revision| !revision.marker && revision.points_to.is_none());
                let surplus = versions.skip(command.keep as usize);
                let surplus = surplus.filter(|revision| {
                    self.is_unlocked(revision) && Some(revision.version) != current
                });
                surplus.chain(candidates.filter(|revision| revision.points_to.is_some())).collect()
            };
            to_remove
                .extend(removable.into_iter().map(|revision| (name.clone(), revision.clone())));
        }
        let (versions, markers) = self.remove_all(&to_remove);
        CommandResponse::Purged { versions, markers, next: None }
    }

    fn flush(&mut self, limit: usize) -> CommandResponse {
        let (mut to_remove, mut complete) = (Vec::new(), true);
        for (name, object) in self.objects.iter().rev() {
            for revision in &object.revisions {
                complete = to_remove.len() < limit;
                if complete && self.is_unlocked(revision) {
                    to_remove.push((name.clone(), revision.clone()));
                }
            }
        }
        let (versions, markers) = self.remove_all(&to_remove);
        CommandResponse::Flushed { versions, markers, complete }
    }

    /// Removes revisions, and returns the numbers of versions and of delete markers.
    fn remove_all(&mut self, to_remove: &[(ObjectName, Revision)]) -> (u32, u32) {
        for (name, revision) in to_remove {
            let object = self.objects.get_mut(name).unwrap();
            object.open();
            object.remove_revision(revision.version, Current::Nothing);
        }
        let markers = to_remove.iter().filter(|(_, revision)| revision.marker).count() as u32;
        (to_remove.len() as u32 - markers, markers)
    }
}
