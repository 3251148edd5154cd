//! The second half of a rename: the commit of a new version also deletes the object that it copies.
//!
//! The result is that of a copy and a deletion, in this order and at one instant. A rejection undoes both.

use super::{
    commit, object,
    revisions::{self, ObjectAddress},
};
use crate::{
    RemoveObject, StoreObject, StoredVersion, UnixSeconds,
    error::ApplyError,
    kv::{containers::container as containers, replication::renames},
    machine::ApplyContext,
    reason::Reason,
};
use model::{Description, MovedFrom, Rules, Which};

/// Deletes the source, if the command that has just stored a version is a rename.
pub(crate) fn remove_source(
    cx: &mut ApplyContext,
    command: &StoreObject,
    stored: &StoredVersion,
) -> Result<(), ApplyError> {
    let Some(source) = &command.extras.moved_from else { return Ok(()) };
    check_source(cx, command, source, stored.size)?;
    let removal = RemoveObject {
        container: command.container,
        object: source.object.clone(),
        conditions: Vec::new(),
        rules: Rules::S3,
        which: Which::Current,
        marker_policy_if_missing: None,
        bypass: false,
        delete_grace: command.delete_grace,
        cause: command.extras.cause.clone(),
    };
    object::remove(cx, &removal)?;
    renames::record(&mut cx.txn, &command.container, &source.object, &command.object)?;

    let before = containers::existing(cx.txn.unchanged(), &command.container)?;
    let after = containers::existing(&cx.txn, &command.container)?;
    Ok(commit::check_quota(&after, 0, commit::quota_bytes(&before))?)
}

/// Rejects the rename if the source has anything that the new version, of `size` bytes, lacks.
///
/// An append keeps the version's number, a change of tags keeps its date too, and two changes can have the same date.
/// A rename onto itself is rejected as well, because the write has replaced its source.
fn check_source(
    cx: &mut ApplyContext,
    command: &StoreObject,
    source: &MovedFrom,
    size: u64,
) -> Result<(), ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &source.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        let Some(live) = revisions.live(cx)? else {
            return Err(Reason::missing_object(&source.object, Which::Current).into());
        };
        let description = revisions.description(cx, &live)?;
        let (version, record) = live;
        let expiry = revisions.current_until().or(record.delete_at);
        let is_unchanged = version == source.version
            && record.modified.as_micros() == source.modified
            && record.clear_size() == size
            && expiry == command.delete_at.map(UnixSeconds::from_secs)
            && has_same_metadata(&description, &command.description);
        if !is_unchanged {
            return Err(Reason::RenameSourceChanged { object: source.object.clone() }.into());
        }
        Ok(())
    })
}

/// The checksum and the listing attributes are left out: they differ if the data was stored again without its parts.
fn has_same_metadata(source: &Description, target: &Description) -> bool {
    source.media_type == target.media_type
        && source.headers == target.headers
        && source.properties == target.properties
        && source.tags == target.tags
}
