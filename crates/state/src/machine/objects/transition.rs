//! Begins and ends the transition of a version to another policy. In between, `reencode` replaces its extents.
//!
//! A transition begins as a queued *request* for a policy. At its end, data that needs no re-encoding is *relabelled*:
//! it only gets the new policy's name. The data of a small object is either inline in the metadata (`Waiting`) or in a
//! pack (`Packed`).

use super::{
    condition,
    lock::{self, Rating},
    revisions::{self, ObjectAddress},
};
use crate::{
    CommandResponse, FinishTransition, MAX_EXTENTS, QueueTransition, VersionKey,
    error::ApplyError,
    kv::{
        self,
        multipart::part::{self, PartRecord},
        objects::{
            transition,
            version::{self, VersionBody, VersionRecord},
        },
    },
    machine::{
        ApplyContext,
        chunks::{extents, transitions},
        packs::inline,
    },
    read,
    reason::Reason,
};
use model::{BlobId, PolicyName, Rules, UploadId, Which};
use std::collections::BTreeSet;

/// Requests a policy for a version. Rejected if the version is locked and the policy `weakens` its redundancy. The
/// response says whether the request is new.
pub(crate) fn queue(
    cx: &mut ApplyContext,
    command: &QueueTransition,
) -> Result<CommandResponse, ApplyError> {
    let QueueTransition { at, conditions, policy, weakens } = command;
    let object = ObjectAddress { container: &at.container, name: &at.object };
    let (version, record) = revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check(cx, revisions, Which::Number(at.version), conditions)?;
        revisions.unexpired(cx, Which::Number(at.version))
    })?;
    if record.is_drained() {
        return Err(Reason::ObjectDrained { object: at.object.clone() }.into());
    }
    let queued = transition::requested(&cx.txn, at)?;
    if queued.as_ref() == Some(policy) {
        return Ok(CommandResponse::Changed(false));
    }
    if *weakens && cx.is_locked(&record) {
        let object = at.object.clone();
        let policy = policy.clone();
        return Err(Reason::WeakensLockedVersion { object, version, policy }.into());
    }
    transitions::put(cx, at, policy)?;
    Ok(CommandResponse::Changed(true))
}

/// Ends a transition if all data of the version has the new policy. The response is true if no request remains.
pub(crate) fn finish(
    cx: &mut ApplyContext,
    command: &FinishTransition,
    rating: Rating,
) -> Result<CommandResponse, ApplyError> {
    let at = &command.at;
    let Some(queued) = transition::requested(&cx.txn, at)? else {
        return Ok(CommandResponse::Changed(true));
    };
    // Another request has replaced the one that the worker carried out.
    if queued != command.request {
        return Ok(CommandResponse::Changed(false));
    }
    let is_complete = match version::exact(&cx.txn, &at.container, &at.object, at.version)? {
        Some(record) if !record.is_drained() => relabel_version(cx, record, command, rating)?,
        // The data is gone, so nothing is left to convert.
        _ => true,
    };
    if is_complete {
        transitions::remove(cx, at)?;
    }
    Ok(CommandResponse::Changed(is_complete))
}

/// Relabels a version's data, and the version itself once all data has the new policy. Returns whether all data has.
fn relabel_version(
    cx: &mut ApplyContext,
    mut record: VersionRecord,
    command: &FinishTransition,
    rating: Rating,
) -> Result<bool, ApplyError> {
    let FinishTransition { at, policy, .. } = command;
    let is_inline = matches!(record.body, VersionBody::Waiting { .. });
    let weakens = is_inline && rating.weakens_inline();
    lock::permit_conversion(cx, &at.object, at.version, &record, policy, weakens)?;
    relabel_data(cx, &mut record, command)?;
    let is_complete = all_data_has_policy(cx, &record, policy)?;
    if is_complete {
        record.policy = policy.clone();
    }
    extents::write_version(cx, at.into(), &record)?;
    Ok(is_complete)
}

/// Gives the new policy to data that needs no re-encoding: inline data, and the extents or parts that the command
/// lists. The caller writes the version record.
fn relabel_data(
    cx: &mut ApplyContext,
    record: &mut VersionRecord,
    command: &FinishTransition,
) -> Result<(), ApplyError> {
    let policy = &command.policy;
    let listed: BTreeSet<&BlobId> = command.rename.iter().take(MAX_EXTENTS).collect();
    match record.body {
        VersionBody::Waiting { number } if record.policy != *policy => {
            renumber_inline_data(cx, &command.at, record, number)?;
        }
        VersionBody::Extents(ref mut extents) => {
            for extent in extents {
                if listed.contains(&extent.blob) {
                    extent.policy = policy.clone();
                }
            }
        }
        VersionBody::Parts { .. } => {
            let upload = UploadId(record.blob.0);
            for blob in listed {
                relabel_part(cx, upload, blob, policy)?;
            }
        }
        _ => {}
    }
    Ok(())
}

/// Stores inline data again under a new sequence number, because the packer groups the numbers by policy.
fn renumber_inline_data(
    cx: &mut ApplyContext,
    at: &VersionKey,
    record: &mut VersionRecord,
    number: u64,
) -> Result<(), ApplyError> {
    let Some(data) = kv::packs::inline::read(&cx.txn, number)? else {
        return Err(kv::missing(&kv::packs::inline::key(number)).into());
    };
    inline::release(cx, record, 0)?;
    record.body = inline::write(cx, at.into(), &data.bytes)?;
    Ok(())
}

/// Sets the policy of the part that owns a blob. Ignores a blob that belongs to no part of this upload.
fn relabel_part(
    cx: &mut ApplyContext,
    upload: UploadId,
    blob: &BlobId,
    policy: &PolicyName,
) -> Result<(), ApplyError> {
    let Some(owner) = read::blob_owner(&cx.txn, blob)? else { return Ok(()) };
    let Some(id) = owner.part else { return Ok(()) };
    if id.upload != upload {
        return Ok(());
    }
    let mut part: PartRecord = kv::required(&cx.txn, &part::key(id))?;
    if let Some(extent) = &mut part.extent {
        extent.policy = policy.clone();
    }
    Ok(kv::put(&mut cx.txn, part::key(id), &part)?)
}

fn all_data_has_policy(
    cx: &ApplyContext,
    record: &VersionRecord,
    policy: &PolicyName,
) -> Result<bool, ApplyError> {
    // A packed version gets its new policy when the packer moves it to another pack.
    if matches!(record.body, VersionBody::Packed { .. }) {
        return Ok(record.policy == *policy);
    }
    Ok(read::extents_of(&cx.txn, record)?.iter().all(|extent| extent.policy == *policy))
}
