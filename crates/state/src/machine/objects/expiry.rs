//! Removes expired versions.

use super::{
    event,
    revisions::{NextCurrent, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, Expire, MAX_EXPIRED,
    error::ApplyError,
    kv::objects::version::StoredRevision,
    machine::{ApplyContext, chunks::remove, containers::container},
    reason::Reason,
};
use model::Version;

/// Removes the listed versions that have expired, within the work limit of one command.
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
    let (mut versions, mut looked_at, mut cost) = (0, 0, 0);
    for (name, version) in &command.versions {
        if cost > remove::MAX_REMOVED_METACHUNKS {
            break;
        }
        looked_at += 1;
        let object = ObjectAddress { container: id, name };
        let mut revisions = ObjectRevisions::open(cx, &mut container, object)?;
        // Opening the revisions may have moved the expiry time of a release 0.1 pointer to the revision below it.
        let is_lapsed = revisions
            .newest()
            .is_some_and(|(_, record)| record.has_current_lapsed(cx.expiry_clock()));
        if is_lapsed {
            revisions.make_current(cx, None, None)?;
            event::record_deletion(cx, &revisions, (None, None), event::AUTOMATIC)?;
        }
        postpone_if_retained(cx, &mut revisions, *version)?;
        let expired = revisions
            .find(cx, *version)?
            .filter(|(_, record)| record.is_expired(cx.expiry_clock()))
            .filter(|(_, record)| record.is_expired(cx.undoubted_clock(record)));
        versions += u32::from(is_lapsed || expired.is_some() || revisions.pointer.is_some());
        if let Some(expired) = expired {
            cost += remove::removal_cost(&expired.1);
            remove_one(cx, &mut revisions, expired, command.delete_grace)?;
        }
    }
    if versions > 0 {
        container.modified = cx.latest_date(&container);
        container::save(cx, id, &container)?;
    }
    Ok(CommandResponse::Expired { versions, looked_at })
}

/// Stores a version's later retention once that has begun, which moves its entry in the expiry index.
fn postpone_if_retained(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    version: Version,
) -> Result<(), ApplyError> {
    let Some((_, mut record)) = revisions.find(cx, version)? else { return Ok(()) };
    let lock = record.lock_at(cx.expiry_clock());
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
    let (expired_at, numbered) = (record.delete_at, !record.is_null(*version));
    let was_current = revisions.marked_current(cx)?.is_some_and(|(current, _)| current == *version);
    event::record_removal(cx, revisions, &expired, event::AUTOMATIC)?;
    revisions.remove(cx, expired, NextCurrent::Newest, grace)?;
    let exposed = revisions.newest().filter(|(_, older)| was_current && !older.is_marker());
    if let Some(policy) = exposed.map(|(_, older)| older.policy.clone()) {
        revisions.add_marker(cx, numbered, policy, expired_at)?;
    }
    Ok(())
}
