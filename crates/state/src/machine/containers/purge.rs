//! Removes old versions of a container in bounded steps.
//!
//! No overwritten or deleted version may become visible between two steps. So when all versions of an object are
//! removed, the oldest is removed first.

use super::container;
use crate::{
    CommandResponse, Fatal, MAX_REMOVED, Purge, PurgeCursor,
    error::ApplyError,
    kv::{
        self,
        containers::container::ContainerRecord,
        key::RecordKey,
        objects::version::{self, StoredRevision, VersionRecord},
    },
    machine::{
        ApplyContext,
        chunks::remove,
        objects::{
            event,
            revisions::{NextCurrent, ObjectAddress, ObjectRevisions},
        },
    },
    reason::Reason,
};
use kvstore::Read;
use model::{ContainerId, ObjectName, Version, Which};
use std::ops::Bound;

/// Maximum number of revisions that one purge or flush command visits.
pub(crate) const MAX_VISITED: usize = 10_000;

/// The revisions that one command removes.
#[derive(Default)]
pub(crate) struct RemovalBatch {
    revisions: Vec<(ObjectName, Version)>,
    markers: u32,
    cost: u64,
}

impl RemovalBatch {
    pub(crate) fn push(&mut self, object: &ObjectName, (version, record): StoredRevision) {
        self.cost += remove::removal_cost(&record);
        self.markers += u32::from(record.is_marker());
        self.revisions.push((object.clone(), version));
    }

    pub(crate) fn is_full(&self, limit: usize) -> bool {
        self.revisions.len() >= limit || self.cost > remove::MAX_REMOVED_METACHUNKS
    }

    /// Removes the revisions, and returns the numbers of versions and of delete markers. The caller writes the changed
    /// container.
    pub(crate) fn remove(
        self,
        cx: &mut ApplyContext,
        (id, container): (&ContainerId, &mut ContainerRecord),
        grace: u64,
    ) -> Result<(u32, u32), ApplyError> {
        for (name, version) in &self.revisions {
            let mut revisions =
                ObjectRevisions::open(cx, container, ObjectAddress { container: id, name })?;
            // A release 0.1 pointer may be gone already: it is removed as soon as it becomes the newest revision.
            if let Some(revision) = revisions.find(cx, *version)? {
                event::record_removal(cx, &revisions, &revision, None)?;
                revisions.remove(cx, revision, NextCurrent::None, grace)?;
            }
        }
        Ok((self.revisions.len() as u32 - self.markers, self.markers))
    }
}

/// Removes all but the newest `keep` versions of each object.
pub(crate) fn purge(cx: &mut ApplyContext, command: &Purge) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = container::writable(cx, id)?;
    if let (Some(object), None) = (&command.object, &command.after)
        && version::latest(&cx.txn, id, object)?.is_none()
    {
        return Err(Reason::missing_object(object, Which::Current).into());
    }
    let (batch, next) = pick(cx, command)?;
    let (versions, markers) = batch.remove(cx, (id, &mut container), command.delete_grace)?;
    if versions + markers > 0 {
        container.modified = cx.latest_date(&container);
        container::save(cx, id, &container)?;
    }
    Ok(CommandResponse::Purged { versions, markers, next })
}

/// Selects the revisions to remove, and returns the cursor for the next command.
fn pick(
    cx: &ApplyContext,
    command: &Purge,
) -> Result<(RemovalBatch, Option<PurgeCursor>), ApplyError> {
    let (id, limit) = (&command.container, limit_of(command.limit));
    let base = match &command.object {
        Some(object) => version::versions(id, object.as_str()),
        None => version::all(id),
    };
    let from = base.clone().into_bytes().max(resume_key(id, command.after.as_ref()));
    let end = base.successor();
    let mut batch = RemovalBatch::default();
    let mut cursor = command.after.clone();
    // An object that was selected entirely, and whose remaining records must be skipped.
    let mut selected: Option<ObjectName> = None;
    let pairs = cx.txn.range(Bound::Included(&from), Bound::Excluded(&end), false);
    for (step, pair) in pairs.enumerate() {
        if step >= MAX_VISITED || batch.is_full(limit) {
            return Ok((batch, cursor));
        }
        let (key, value) = pair?;
        let object: ObjectName =
            version::name(&key)?.parse().map_err(|_| kv::malformed_key(&key))?;
        if selected.as_ref() == Some(&object) {
            continue;
        }
        let (version, record) =
            (version::split(&key)?.1, kv::decode::<VersionRecord>(&key, &value)?);
        let before =
            cursor.take().filter(|cursor| cursor.object == object && cursor.version.is_some());
        let deleted = match record.current() {
            Some(current) => current.version.is_none().then_some(current.since),
            None => record.is_marker().then_some(record.created),
        };
        if before.is_none()
            && deleted.zip(command.markers_before).is_some_and(|(since, end)| since < end)
        {
            if !pick_all(cx, id, &object, limit, &mut batch)? {
                return Ok((batch, Some(PurgeCursor { object, version: None, kept: 0 })));
            }
            // Resume after all versions of the object.
            cursor =
                Some(PurgeCursor { object: object.clone(), version: Some(Version(0)), kept: 0 });
            selected = Some(object);
            continue;
        }
        let mut kept = before.map_or(0, |cursor| cursor.kept);
        if cx.has_links() && record.pointer().is_some() {
            // A pointer is not a version, and the version that it references stays current without it.
            batch.push(&object, (version, record));
        } else if !record.is_marker() {
            if kept < command.keep.max(1)
                || cx.is_locked(&record)
                || is_current(cx, id, &object, version)?
            {
                kept = kept.saturating_add(1);
            } else {
                batch.push(&object, (version, record));
            }
        }
        cursor = Some(PurgeCursor { object, version: Some(version), kept });
    }
    Ok((batch, None))
}

/// Whether the newest revision marks this version as current.
fn is_current(
    cx: &ApplyContext,
    id: &ContainerId,
    object: &ObjectName,
    version: Version,
) -> Result<bool, Fatal> {
    if !cx.has_links() {
        return Ok(false);
    }
    let newest = version::latest(&cx.txn, id, object)?;
    let current = newest.and_then(|(_, newest)| newest.current().or(newest.pointer()));
    Ok(current.is_some_and(|current| current.version == Some(version)))
}

/// The first key that a purge has not visited.
fn resume_key(id: &ContainerId, after: Option<&PurgeCursor>) -> Vec<u8> {
    match after {
        None => Vec::new(),
        Some(PurgeCursor { object, version: None, .. }) => {
            version::versions(id, object.as_str()).into_bytes()
        }
        Some(PurgeCursor { object, version: Some(version), .. }) => {
            version::key(id, object.as_str(), *version).u8(0).into_bytes()
        }
    }
}

/// Selects all revisions of an object, oldest first. Returns false if the batch filled up. A locked version is kept,
/// and so are the newer ones.
fn pick_all(
    cx: &ApplyContext,
    id: &ContainerId,
    object: &ObjectName,
    limit: usize,
    batch: &mut RemovalBatch,
) -> Result<bool, Fatal> {
    for versioned in oldest_first(cx, &version::versions(id, object.as_str()), None) {
        let (object, versioned) = versioned?;
        if cx.is_locked(&versioned.1) {
            return Ok(true);
        }
        if batch.is_full(limit) {
            return Ok(false);
        }
        batch.push(&object, versioned);
    }
    Ok(true)
}

/// The revisions under a key prefix in reverse key order, so each object's oldest comes first. With `after`, starts
/// after that key.
pub(crate) fn oldest_first<'a>(
    cx: &'a ApplyContext,
    base: &RecordKey,
    after: Option<RecordKey>,
) -> impl Iterator<Item = Result<(ObjectName, StoredRevision), Fatal>> + use<'a> {
    let end = after.map_or_else(|| base.clone().successor(), RecordKey::into_bytes);
    let range = (Bound::Included(base.as_bytes()), Bound::Excluded(&end[..]));
    cx.txn.range(range.0, range.1, true).map(|pair| {
        let (key, value) = pair?;
        let object = version::name(&key)?.parse().map_err(|_| kv::malformed_key(&key))?;
        Ok((object, (version::split(&key)?.1, kv::decode(&key, &value)?)))
    })
}

/// How many versions a command may remove.
pub(crate) fn limit_of(requested: u32) -> usize {
    requested.clamp(1, MAX_REMOVED) as usize
}
