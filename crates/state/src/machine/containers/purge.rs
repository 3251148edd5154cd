//! Removes old versions of a container in bounded steps.
//!
//! No overwritten or deleted version may become visible between two steps. So when all versions of an object are
//! removed, the oldest is removed first.
//!
//! A *revision* is a version or a delete marker. An object's newest revision may have a link that names the current
//! version. Release 0.1 wrote a *pointer* for that: a revision of its own that only names the current version.

use super::container;
use crate::{
    CommandResponse, Date, Fatal, MAX_REMOVED, Purge, PurgeCursor,
    error::ApplyError,
    kv::{
        self,
        containers::container::ContainerRecord,
        key::RecordKey,
        objects::version::{self, VersionRecord},
    },
    machine::{
        ApplyContext,
        chunks::remove,
        objects::{
            event,
            revisions::{self, NextCurrent, ObjectAddress},
        },
    },
    reason::Reason,
};
use kvstore::{Read, gaps::KeyRange};
use model::{ContainerId, ObjectName, Recency, Version, Which, level};
use std::ops::Bound;

/// Maximum number of revisions that one purge or flush command visits.
pub(crate) const MAX_VISITED: usize = 10_000;

/// Where the scan of a purge resumes. The scan visits the revisions of each object newest first.
enum Position {
    /// At the newest revision of an object.
    Before(ObjectName),
    /// After one revision of an object, of which `kept` versions have been kept so far.
    Within { object: ObjectName, version: Version, kept: u32 },
    /// After all revisions of an object.
    After(ObjectName),
}

/// No revision is older than this number, so a cursor with it is past all revisions of its object.
const OLDEST: Version = Version(0);

impl Position {
    fn from_cursor(cursor: PurgeCursor) -> Self {
        let PurgeCursor { object, version, kept } = cursor;
        match version {
            None => Self::Before(object),
            Some(version) if version == OLDEST => Self::After(object),
            Some(version) => Self::Within { object, version, kept },
        }
    }

    fn into_cursor(self) -> PurgeCursor {
        match self {
            Self::Before(object) => PurgeCursor { object, version: None, kept: 0 },
            Self::Within { object, version, kept } => {
                PurgeCursor { object, version: Some(version), kept }
            }
            Self::After(object) => PurgeCursor { object, version: Some(OLDEST), kept: 0 },
        }
    }

    /// The first key that the scan has not visited.
    fn next_key(&self, id: &ContainerId) -> Vec<u8> {
        // Appending a zero byte gives the smallest key after a revision's own.
        let key = match self {
            Self::Before(object) => version::versions(id, object.as_str()),
            Self::Within { object, version, .. } => {
                version::key(id, object.as_str(), *version).u8(0)
            }
            Self::After(object) => version::key(id, object.as_str(), OLDEST).u8(0),
        };
        key.into_bytes()
    }
}

/// The revisions that one command removes.
pub(crate) struct RemovalBatch {
    revisions: Vec<(ObjectName, Version)>,
    /// Maximum number of revisions.
    limit: usize,
    markers: u32,
    /// The work of the removals, in metachunks.
    cost: u64,
}

/// How many revisions of each kind a batch has removed.
pub(crate) struct RemovalCounts {
    pub(crate) versions: u32,
    pub(crate) markers: u32,
}

impl RemovalBatch {
    pub(crate) fn new(requested_limit: u32) -> Self {
        let limit = requested_limit.clamp(1, MAX_REMOVED) as usize;
        Self { revisions: Vec::new(), limit, markers: 0, cost: 0 }
    }

    pub(crate) fn push(&mut self, object: &ObjectName, version: Version, record: &VersionRecord) {
        self.cost += remove::removal_cost(record);
        if record.is_marker() {
            self.markers += 1;
        }
        self.revisions.push((object.clone(), version));
    }

    pub(crate) fn is_full(&self) -> bool {
        self.revisions.len() >= self.limit || self.cost > remove::MAX_REMOVED_METACHUNKS
    }

    /// Removes the revisions. The caller writes the changed container.
    pub(crate) fn remove(
        self,
        cx: &mut ApplyContext,
        id: &ContainerId,
        container: &mut ContainerRecord,
        grace: u64,
    ) -> Result<RemovalCounts, ApplyError> {
        for (name, version) in &self.revisions {
            let object = ObjectAddress { container: id, name };
            revisions::with(cx, container, object, |cx, revisions| {
                // A release 0.1 pointer may be gone already: it is removed as soon as it becomes the newest revision.
                let Some(revision) = revisions.find(cx, *version)? else { return Ok(()) };
                event::record_removal(cx, revisions, &revision, None)?;
                revisions.remove(cx, revision, NextCurrent::None, grace)
            })?;
        }
        let versions = self.revisions.len() as u32 - self.markers;
        Ok(RemovalCounts { versions, markers: self.markers })
    }
}

/// Removes all but the newest `keep` versions of each object, and all revisions of the objects that were deleted before
/// `markers_before`.
pub(crate) fn purge(cx: &mut ApplyContext, command: &Purge) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = container::writable(cx, id)?;
    // In a later step, the purge itself may have removed the object.
    let is_first_step = command.after.is_none();
    if is_first_step
        && let Some(object) = &command.object
        && version::latest(&cx.txn, id, object)?.is_none()
    {
        return Err(Reason::missing_object(object, Which::Current).into());
    }
    let mut batch = RemovalBatch::new(command.limit);
    let next = scan(cx, command, &mut batch)?.map(Position::into_cursor);
    let RemovalCounts { versions, markers } =
        batch.remove(cx, id, &mut container, command.delete_grace)?;
    if versions + markers > 0 {
        container.modified = cx.latest_date(&container);
        container::save(cx, id, &container)?;
    }
    Ok(CommandResponse::Purged { versions, markers, next })
}

/// Visits revisions, and adds those to remove to the batch. Returns where the next command resumes; `None` at the end.
fn scan(
    cx: &ApplyContext,
    command: &Purge,
    batch: &mut RemovalBatch,
) -> Result<Option<Position>, Fatal> {
    let mut position = command.after.clone().map(Position::from_cursor);
    let keys = unvisited_keys(command);
    let mut newest_versions = NewestVersions { command, last_kept: None };
    let records = cx.txn.range(Bound::Included(&keys.start), Bound::Excluded(&keys.end), false);
    for (visited, pair) in records.enumerate() {
        if visited >= MAX_VISITED || batch.is_full() {
            return Ok(position);
        }
        let (key, value) = pair?;
        let (_, object, version) = version::parse(&key)?;
        let next = match &position {
            // The object was selected as a whole.
            Some(Position::After(previous)) if *previous == object => continue,
            Some(Position::Within { object: previous, kept, .. }) if *previous == object => {
                let record: VersionRecord = kv::decode(&key, &value)?;
                visit_revision(cx, &mut newest_versions, batch, object, version, &record, *kept)?
            }
            // The next object begins, with its newest revision.
            _ => {
                let newest: VersionRecord = kv::decode(&key, &value)?;
                if is_deleted_long_enough(command, &newest) {
                    select_whole_object(cx, &command.container, batch, object)?
                } else if newest.current().or(newest.pointer()).is_none() {
                    // The newest revision is current, so it stays without a look at the others.
                    Position::Within { object, version, kept: u32::from(!newest.is_marker()) }
                } else {
                    visit_revision(cx, &mut newest_versions, batch, object, version, &newest, 0)?
                }
            }
        };
        let must_repeat_object = matches!(next, Position::Before(_));
        position = Some(next);
        if must_repeat_object {
            return Ok(position);
        }
    }
    Ok(None)
}

/// The keys of the version records of the purged container or object, from the command's cursor on.
pub(super) fn unvisited_keys(command: &Purge) -> KeyRange {
    let id = &command.container;
    let prefix = match &command.object {
        Some(object) => version::versions(id, object.as_str()),
        None => version::all(id),
    };
    let mut from = prefix.clone().into_bytes();
    if let Some(cursor) = &command.after {
        from = from.max(Position::from_cursor(cursor.clone()).next_key(id));
    }
    from..prefix.successor()
}

/// Whether the object with this newest revision has had no current version since before `markers_before`.
fn is_deleted_long_enough(command: &Purge, newest: &VersionRecord) -> bool {
    let Some(cutoff) = command.markers_before.map(Date::from_micros) else { return false };
    match newest.current() {
        Some(link) => link.version.is_none() && link.since < cutoff,
        None => {
            let returned = newest.timeline.last_turn().map(|turn| Date::from_micros(turn.date));
            newest.is_marker() && returned.unwrap_or(newest.created) < cutoff
        }
    }
}

/// Decides which versions count as the newest of their object: those that were current last.
struct NewestVersions<'a> {
    command: &'a Purge,
    /// The last object that was examined, and the least recent of its newest versions if it has enough.
    last_kept: Option<(ObjectName, Option<Recency>)>,
}

impl NewestVersions<'_> {
    /// `kept` is the number of kept versions with a higher number.
    fn contains(
        &mut self,
        cx: &ApplyContext,
        object: &ObjectName,
        version: Version,
        record: &VersionRecord,
        kept: u32,
    ) -> Result<bool, Fatal> {
        let keep = self.command.keep.max(1);
        if cx.partition.feature_level < level::TIMELINES {
            return Ok(kept < keep);
        }
        if self.last_kept.as_ref().is_none_or(|(examined, _)| examined != object) {
            let mut versions = version::by_recency(&cx.txn, &self.command.container, object)?;
            versions.retain(|(_, record)| !record.is_marker() && record.pointer().is_none());
            let last = versions.get(keep as usize - 1);
            let recency = last.map(|(version, record)| record.timeline.recency(*version));
            self.last_kept = Some((object.clone(), recency));
        }
        let recency = record.timeline.recency(version);
        Ok(match self.last_kept {
            Some((_, Some(last_kept))) => recency >= last_kept,
            // Not all revisions may have been examined, so a version that was current again stays too.
            _ => kept < keep || recency > Recency::of_creation(version),
        })
    }
}

/// Keeps a revision or adds it to the batch, and returns the position after it. `kept` is the number of newer versions
/// that were kept. Delete markers stay, and are not counted.
fn visit_revision(
    cx: &ApplyContext,
    newest_versions: &mut NewestVersions,
    batch: &mut RemovalBatch,
    object: ObjectName,
    version: Version,
    record: &VersionRecord,
    mut kept: u32,
) -> Result<Position, Fatal> {
    if cx.features().has_revision_links() && record.pointer().is_some() {
        // A release 0.1 pointer is not a version, and the version that it references stays current without it.
        batch.push(&object, version, record);
    } else if !record.is_marker() {
        let must_stay = newest_versions.contains(cx, &object, version, record, kept)?
            || cx.is_locked(record)
            || is_current(cx, &newest_versions.command.container, &object, version)?;
        if must_stay {
            kept = kept.saturating_add(1);
        } else {
            batch.push(&object, version, record);
        }
    }
    Ok(Position::Within { object, version, kept })
}

/// Whether the newest revision marks this version as current.
fn is_current(
    cx: &ApplyContext,
    id: &ContainerId,
    object: &ObjectName,
    version: Version,
) -> Result<bool, Fatal> {
    if !cx.features().has_revision_links() {
        return Ok(false);
    }
    let Some((_, newest)) = version::latest(&cx.txn, id, object)? else { return Ok(false) };
    let current = newest.current().or(newest.pointer());
    Ok(current.is_some_and(|current| current.version == Some(version)))
}

/// Adds all revisions of an object to the batch, oldest first. A locked version is kept, and so are the newer ones.
/// Returns the position after the object, or before it if the batch is too small.
fn select_whole_object(
    cx: &ApplyContext,
    id: &ContainerId,
    batch: &mut RemovalBatch,
    object: ObjectName,
) -> Result<Position, Fatal> {
    let prefix = version::versions(id, object.as_str());
    for revision in oldest_first(cx, &prefix, None) {
        let (_, version, record) = revision?;
        if cx.is_locked(&record) {
            break;
        }
        if batch.is_full() {
            return Ok(Position::Before(object));
        }
        batch.push(&object, version, &record);
    }
    Ok(Position::After(object))
}

/// The revisions under a key prefix in reverse key order, so each object's oldest comes first. With `after`, starts
/// after that key.
pub(crate) fn oldest_first<'a>(
    cx: &'a ApplyContext,
    prefix: &RecordKey,
    after: Option<RecordKey>,
) -> impl Iterator<Item = Result<(ObjectName, Version, VersionRecord), Fatal>> + use<'a> {
    let end = match after {
        Some(visited) => visited.into_bytes(),
        None => prefix.clone().successor(),
    };
    let descending = true;
    let pairs = cx.txn.range(Bound::Included(prefix.as_bytes()), Bound::Excluded(&end), descending);
    pairs.map(|pair| {
        let (key, value) = pair?;
        let (_, object, version) = version::parse(&key)?;
        Ok((object, version, kv::decode(&key, &value)?))
    })
}
