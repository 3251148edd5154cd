//! Commands of the naive model on the container, and on many of its revisions.

use super::{
    commands::Naive,
    object::{Current, Object, Revision, refuse},
};
use crate::{Answer, Command, LockContainer, Purge, VERSIONS_ENABLED, tests::naive::Outcome};
use model::{ErrorKind, ObjectName, Rules, Version, Versioning, Which};

impl Naive {
    pub(super) fn sweep(&mut self, command: &Command) -> Outcome {
        let answer = match command {
            Command::RaiseFeatureLevel { level } => {
                if std::mem::replace(&mut self.level, *level) < 2 {
                    self.read_old_records();
                }
                Answer::Done
            }
            Command::UpdateContainer(command) => {
                let enabled = command.properties.set.get(VERSIONS_ENABLED);
                self.enabled = enabled.map(|it| it == "true").or(self.enabled);
                self.versioning = command.versioning.unwrap_or(self.versioning);
                Answer::Done
            }
            Command::LockContainer(LockContainer::Existing(_, lock)) => {
                self.lock = Some(*lock);
                Answer::Created { created: false }
            }
            Command::Expire(command) => {
                let all = command.versions.iter();
                let versions = all.filter(|(name, version)| self.expire(name, *version)).count();
                Answer::Expired {
                    versions: versions as u32,
                    looked_at: command.versions.len() as u32,
                }
            }
            Command::Purge(command) => self.purge(command),
            Command::Flush(command) => self.flush(command.limit as usize),
            other => panic!("{other:?}"),
        };
        refuse(self.lock.is_some() && !self.versioning.keeps_versions(), ErrorKind::Conflict)?;
        Ok(answer)
    }

    /// Gives all that the first release wrote its meaning at once. The store does so name by name.
    fn read_old_records(&mut self) {
        let is_native = self.versioning.keeps_versions() && self.enabled.is_none();
        if self.enabled == Some(false) {
            self.versioning = Versioning::Paused;
        }
        for object in self.objects.values_mut() {
            object.id_by_property = !is_native;
            let newest = object.newest();
            for it in &mut object.revisions {
                let is_marked = it.description.properties.contains_key("swift:versioned");
                it.null = Some(it.version) == newest && !it.marker && !is_marked && !is_native;
                let named = it.description.media_type.split_once(";swift_version=");
                it.points_to = named.map(|(_, to)| Version(to.trim_matches('.').parse().unwrap()));
            }
        }
    }

    /// Whether anything changed.
    fn expire(&mut self, name: &ObjectName, version: Version) -> bool {
        let mut object = self.objects.remove(name).unwrap_or_default();
        let mut changed = object.open().is_some();
        if object.until().is_some_and(|until| until <= self.clock) {
            (object.current, changed) = (Current::Nothing, true);
        }
        let found = object.find(Which::Number(version), self.clock).cloned();
        if let Some(found) = found.filter(|it| it.has_expired(self.clock)) {
            let was_current = object.named() == Some(version);
            object.take(version, Current::Newest);
            if was_current && object.revisions.last().is_some_and(|older| !older.marker) {
                object.add(self.marker(found.null, found.delete_at), Rules::S3);
            }
            changed = true;
        }
        self.objects.insert(name.clone(), object);
        changed
    }

    fn is_free(&self, revision: &Revision) -> bool {
        revision.permit(self.clock, false).is_ok()
    }

    pub(super) fn keep_newest(&self, object: &mut Object, count: usize) {
        let all = object.revisions.clone();
        let counts =
            |it: &&Revision| !it.marker && it.points_to.is_none() && !it.has_expired(self.clock);
        for (place, it) in all.iter().enumerate() {
            if all[place + 1..].iter().filter(counts).count() >= count && self.is_free(it) {
                object.take(it.version, Current::Nothing);
            }
        }
    }

    /// Histories purge all deleted objects or none.
    fn purge(&mut self, command: &Purge) -> Answer {
        let mut doomed = Vec::new();
        for (name, object) in &self.objects {
            let mut opened = object.clone();
            opened.open();
            let current = opened.version(Which::Current, 0).ok().map(|it| it.version);
            let is_deleted = object.find(Which::Current, 0).is_none_or(|it| it.marker);
            let all = object.revisions.iter();
            let gone: Vec<_> = if is_deleted && command.markers_before == Some(u64::MAX) {
                all.take_while(|it| self.is_free(it)).collect()
            } else {
                let versions = all.clone().rev().filter(|it| !it.marker && it.points_to.is_none());
                let surplus = versions.skip(command.keep as usize);
                let surplus = surplus.filter(|it| self.is_free(it) && Some(it.version) != current);
                surplus.chain(all.filter(|it| it.points_to.is_some())).collect()
            };
            doomed.extend(gone.into_iter().map(|it| (name.clone(), it.clone())));
        }
        let (versions, markers) = self.take_all(&doomed);
        Answer::Purged { versions, markers, next: None }
    }

    fn flush(&mut self, limit: usize) -> Answer {
        let (mut doomed, mut complete) = (Vec::new(), true);
        for (name, object) in self.objects.iter().rev() {
            for it in &object.revisions {
                complete = doomed.len() < limit;
                if complete && self.is_free(it) {
                    doomed.push((name.clone(), it.clone()));
                }
            }
        }
        let (versions, markers) = self.take_all(&doomed);
        Answer::Flushed { versions, markers, complete }
    }

    /// How many versions and how many delete markers they were.
    fn take_all(&mut self, doomed: &[(ObjectName, Revision)]) -> (u32, u32) {
        for (name, it) in doomed {
            let object = self.objects.get_mut(name).unwrap();
            object.open();
            object.take(it.version, Current::Nothing);
        }
        let markers = doomed.iter().filter(|(_, it)| it.marker).count() as u32;
        (doomed.len() as u32 - markers, markers)
    }
}
