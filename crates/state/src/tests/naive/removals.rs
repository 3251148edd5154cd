//! The naive model's removals: deleting, truncating, discarding data (`Drain`), purging and emptying (`Flush`).

use super::{
    Naive, NaiveRevision, Outcome, RevisionKind, check_precondition, committed_response, marker,
};
use crate::{
    CommandResponse, DeleteObject, Drain, Expire, Flush, Purge, PurgeCursor, Truncate,
    tests::harness::chunks_of,
};
use model::{ContainerId, ErrorKind, Extent, ObjectName, Precondition, Version};
use std::collections::BTreeSet;

impl Naive {
    pub(super) fn delete(&mut self, command: &DeleteObject) -> Outcome {
        let (id, name) = (&command.container, &command.object);
        self.writable(id)?;
        let latest = self.latest(id, name)?;
        check_precondition(&command.precondition, latest.as_ref(), self.expiry_clock)?;
        let keeps_versions = self.container(id)?.versioning.keeps_versions();
        if latest.is_none()
            && (command.version.is_some()
                || !keeps_versions
                || command.marker_policy_if_missing.is_none())
        {
            return Err(ErrorKind::NotFound);
        }
        if let Some(version) = command.version {
            self.container(id)?.find(name, version).ok_or(ErrorKind::NotFound)?;
            self.remove(id, name, |stored| stored.version == version);
            return Ok(CommandResponse::ObjectDeleted { version, marker: false });
        }
        if let Some(latest) = latest.filter(|_| !keeps_versions) {
            self.remove_latest(id, name);
            if self.latest(id, name)?.is_none() {
                return Ok(CommandResponse::ObjectDeleted {
                    version: latest.version,
                    marker: false,
                });
            }
        }
        let version = self.next_version();
        let delete_at = command.is_expiry.then_some(self.time / 1_000_000);
        self.insert(id, name, NaiveRevision { delete_at, ..marker(version, self.time) });
        Ok(CommandResponse::ObjectDeleted { version, marker: true })
    }

    pub(super) fn expire_versions(&mut self, command: &Expire) -> Outcome {
        let id = &command.container;
        self.writable(id)?;
        let mut versions = 0;
        for (name, version) in &command.versions {
            if !self.due(self.expiry_clock).contains(&(*id, name.clone(), *version)) {
                continue;
            }
            let latest = self.containers[id].objects[name][0].version == *version;
            let delete_at = self.containers[id].objects[name][0].delete_at;
            self.remove(id, name, |v| v.version == *version);
            versions += 1;
            let exposed = self.containers[id].objects.get(name).map(|v| v[0].kind.clone());
            if latest && exposed.is_some_and(|kind| kind != RevisionKind::Marker) {
                let version = self.next_version();
                self.insert(id, name, NaiveRevision { delete_at, ..marker(version, self.time) });
            }
        }
        Ok(CommandResponse::Expired { versions, looked_at: command.versions.len() as u32 })
    }

    pub(super) fn truncate(&mut self, command: &Truncate) -> Outcome {
        let (id, name) = (&command.container, &command.object);
        if self.writable(id)?.incarnation != command.incarnation {
            return Err(ErrorKind::Conflict);
        }
        let mut stored = self.live_version(id, name, command.version, &Precondition::None)?.clone();
        if stored.kind == RevisionKind::Drained {
            return Err(ErrorKind::Drained);
        }
        if command.size > stored.size {
            return Err(ErrorKind::Invalid);
        }
        let blobs: Vec<_> = stored.extents.iter().map(|e| e.blob).collect();
        if (command.expected_size, &command.expected_blobs) != (stored.size, &blobs) {
            return Err(ErrorKind::Conflict);
        }
        let tail = self.extents(command.tail.as_slice())?;
        let (keep, metachunks) = (command.keep_extents as usize, command.keep_metachunks as usize);
        let last = keep.checked_sub(1).map(|last| stored.extents.get(last));
        match last {
            None if metachunks == 0 => {}
            Some(Some(last)) if (1..=last.metachunks.len()).contains(&metachunks) => {}
            _ => return Err(ErrorKind::Invalid),
        }
        let before = stored.clone();
        stored.extents.truncate(keep);
        if let Some(last) = stored.extents.last_mut() {
            last.metachunks.truncate(metachunks);
        }
        stored.extents.extend(tail.clone());
        if stored.extents.iter().map(Extent::length).sum::<u64>() != command.size {
            return Err(ErrorKind::Invalid);
        }
        if command.size != before.size || command.tail.is_some() {
            stored.hash = None;
        }
        stored.size = command.size;
        let left: BTreeSet<_> = chunks_of(&stored.extents).into_iter().collect();
        let removed = chunks_of(&before.extents).into_iter().filter(|chunk| !left.contains(chunk));
        self.chunks_to_delete.extend(removed);
        let freed = &before.blobs() - &stored.blobs();
        self.tombstones.extend(freed.into_iter().map(|b| ((self.time, b), true)));
        tail.iter().for_each(|e| drop(self.staged.remove(&e.blob)));
        let existing = self.container(id)?.find(name, stored.version).ok_or(ErrorKind::Internal)?;
        *existing = stored.clone();
        Ok(committed_response(&stored, &tail))
    }

    pub(super) fn drain(&mut self, command: &Drain) -> Outcome {
        self.writable(&command.container)?;
        let (name, version) = (&command.object, command.version);
        let stored = self.live_version(&command.container, name, version, &command.precondition)?;
        let before = stored.clone();
        stored.kind = RevisionKind::Drained;
        stored.extents.clear();
        let freed = &before.blobs() - &stored.blobs();
        self.tombstones.extend(freed.into_iter().map(|b| ((self.time, b), true)));
        self.chunks_to_delete.extend(chunks_of(&before.extents));
        Ok(CommandResponse::Done)
    }

    pub(super) fn purge(&mut self, command: &Purge) -> Outcome {
        let id = &command.container;
        let all = self.writable(id)?.all_revisions();
        if let (Some(object), None) = (&command.object, &command.after)
            && !all.iter().any(|(name, _)| name == object)
        {
            return Err(ErrorKind::NotFound);
        }
        let is_after_cursor = |name: &ObjectName, version: Version| match &command.after {
            None => true,
            Some(PurgeCursor { object, version: None, .. }) => name >= object,
            Some(PurgeCursor { object, version: Some(last), .. }) => {
                name > object || (name == object && version < *last)
            }
        };
        let (mut versions, mut markers) = (0, 0);
        let mut cursor = command.after.clone();
        let mut next = None;
        for (name, stored) in all {
            let is_selected = command.object.as_ref().is_none_or(|object| *object == name);
            if !is_selected || !is_after_cursor(&name, stored.version) {
                continue;
            }
            if versions + markers >= command.limit {
                next = cursor;
                break;
            }
            // The revision was already removed, together with all others of its object.
            if self.container(id)?.find(&name, stored.version).is_none() {
                continue;
            }
            let within =
                cursor.take().filter(|cursor| cursor.object == name && cursor.version.is_some());
            let expired = command.markers_before.is_some_and(|t| stored.created < t);
            if within.is_none() && stored.is_marker() && expired {
                // Oldest first, so that no older version is exposed.
                let mut revisions = self.container(id)?.objects[&name].clone();
                while let Some(oldest) = revisions.pop() {
                    if versions + markers >= command.limit {
                        next = Some(PurgeCursor { object: name, version: None, kept: 0 });
                        return Ok(CommandResponse::Purged { versions, markers, next });
                    }
                    *if oldest.is_marker() { &mut markers } else { &mut versions } += 1;
                    self.remove(id, &name, |v| v.version == oldest.version);
                }
                cursor = Some(PurgeCursor { object: name, version: Some(Version(0)), kept: 0 });
                continue;
            }
            let mut kept = within.map_or(0, |cursor| cursor.kept);
            if !stored.is_marker() {
                if kept < command.keep.max(1) {
                    kept += 1;
                } else {
                    versions += 1;
                    self.remove(id, &name, |v| v.version == stored.version);
                }
            }
            cursor = Some(PurgeCursor { object: name, version: Some(stored.version), kept });
        }
        Ok(CommandResponse::Purged { versions, markers, next })
    }

    pub(super) fn flush(&mut self, command: &Flush) -> Outcome {
        if self.writable(&command.container)?.incarnation != command.incarnation {
            return Err(ErrorKind::Conflict);
        }
        Ok(self.empty(&command.container, command.limit as usize))
    }

    /// Removes the last `limit` revisions in listing order.
    pub(super) fn empty(&mut self, id: &ContainerId, limit: usize) -> CommandResponse {
        let all = self.containers[id].all_revisions();
        let (mut versions, mut markers) = (0, 0);
        for (name, stored) in all.iter().rev().take(limit) {
            *if stored.is_marker() { &mut markers } else { &mut versions } += 1;
            self.remove(id, name, |v| v.version == stored.version);
        }
        CommandResponse::Flushed { versions, markers, complete: all.len() <= limit }
    }
}
