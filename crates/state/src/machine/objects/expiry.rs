//! Removes expired versions, and handles the other times that fall due for an object.
//!
//! A version *expires* at its `delete_at`, and is then removed. A version that was made current only until a given time
//! *lapses* then: it is kept, but its object has no current version any more.

use super::{
    event::{self, Deletion},
    revisions::{self, NextCurrent, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, Expire, MAX_EXPIRED,
    error::ApplyError,
    kv::objects::version::StoredRevision,
    machine::{ApplyContext, chunks::remove, containers::container},
    reason::Reason,
};
use model::Version;

/// Removes the listed versions that have expired, within the work limit of one command. The response counts the entries
/// that it looked at, and those for which something was removed or has lapsed.
pub(crate) fn expire(
    cx: &mut ApplyContext,
    command: &Expire,
) -> Result<CommandResponse, ApplyError> {
    if command.versions.len() > MAX_EXPIRED {
        let count = command.versions.len();
        return Err(Reason::TooManyExpired { versions: count }.into());
    }
    let id = &command.container;
    let mut container = container::writable(cx, id)?;
    let mut versions = 0;
    let mut looked_at = 0;
    let mut cost = 0;
    for (name, version) in &command.versions {
        if cost > remove::MAX_REMOVED_METACHUNKS {
            break;
        }
        looked_at += 1;
        let object = ObjectAddress { container: id, name };
        revisions::with(cx, &mut container, object, |cx, revisions| {
            let has_lapsed = clear_current_if_lapsed(cx, revisions)?;
            postpone_if_retained(cx, revisions, *version)?;
            let expired = find_expired(cx, revisions, *version)?;
            // A pointer is an empty version with which release 0.1 made an older one current. Opening removes it.
            let has_removed_pointer = revisions.pointer.is_some();
            if has_lapsed || has_removed_pointer || expired.is_some() {
                versions += 1;
            }
            let Some(expired) = expired else { return Ok(()) };
            let (_, record) = &expired;
            cost += remove::removal_cost(record);
            remove_one(cx, revisions, expired, command.delete_grace)
        })?;
    }
    if versions > 0 {
        container.modified = cx.latest_date(&container);
        container::save(cx, id, &container)?;
    }
    Ok(CommandResponse::Expired { versions, looked_at })
}

/// Leaves the object without a current version if that version's time limit has passed. Returns true in that case.
///
/// The limit is read from the newest revision, which need not be the listed one: opening the revisions moves the limit
/// of a release 0.1 pointer to the revision below the pointer.
fn clear_current_if_lapsed(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
) -> Result<bool, ApplyError> {
    let Some((_, newest)) = revisions.newest() else { return Ok(false) };
    let has_lapsed = newest.has_current_lapsed(cx.clock());
    if has_lapsed {
        revisions.clear_current(cx)?;
        event::record_deletion(cx, revisions, Deletion::default(), event::AUTOMATIC)?;
    }
    Ok(has_lapsed)
}

/// The version, if it has expired by the clock, and also by the time that it would be if the clock's unconfirmed jumps
/// were mistakes. So a wrong jump forward removes nothing.
fn find_expired(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    version: Version,
) -> Result<Option<StoredRevision>, ApplyError> {
    let Some((_, record)) = revisions.find(cx, version)? else { return Ok(None) };
    let is_expired =
        record.is_expired(cx.clock()) && record.is_expired(cx.lock_clock(&record).undoubted());
    if is_expired { Ok(Some((version, record))) } else { Ok(None) }
}

/// Postpones the expiry of a version whose `later_retention` has begun. That is its default retention as counted from
/// the log time of the write, which was ahead of the clock. Once the clock reaches that time, it may have been behind
/// at the write, so the later end binds too. Storing that end in the lock moves the version's entry in the expiry
/// index.
fn postpone_if_retained(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    version: Version,
) -> Result<(), ApplyError> {
    let Some((_, mut record)) = revisions.find(cx, version)? else { return Ok(()) };
    let lock = record.lock_at(cx.clock());
    if lock != record.lock {
        record.lock = lock;
        record.later_retention = None;
        revisions.change(cx, (version, record), None)?;
    }
    Ok(())
}

/// Removes a version permanently. If that would expose an older version, a delete marker replaces it.
fn remove_one(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    expired: StoredRevision,
    grace: u64,
) -> Result<(), ApplyError> {
    let (version, record) = &expired;
    let expired_at = record.delete_at;
    let numbered = !record.is_null(*version);
    let was_current = revisions.marked_current(cx)?.is_some_and(|(current, _)| current == *version);
    event::record_removal(cx, revisions, &expired, event::AUTOMATIC)?;
    revisions.remove(cx, expired, NextCurrent::Newest, grace)?;
    let Some((_, newest)) = revisions.newest() else { return Ok(()) };
    let exposes_version = was_current && !newest.is_marker();
    if exposes_version {
        let policy = newest.policy.clone();
        revisions.add_marker(cx, numbered, policy, expired_at)?;
    }
    Ok(())
}
