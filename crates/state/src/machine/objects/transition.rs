//! Begins and ends the transition of a version to another policy. In between, `reencode` replaces its extents.

use super::{
    condition,
    lock::{self, Rating},
    revisions::{self, ObjectAddress},
};
use crate::{
    CommandResponse, FinishTransition, MAX_EXTENTS, QueueTransition,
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
use model::{Rules, Which};
use std::collections::BTreeSet;

pub(crate) fn queue(
    cx: &mut ApplyContext,
    QueueTransition { at, conditions, policy, weakens }: &QueueTransition,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &at.container, name: &at.object };
    let (version, record) = revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check(cx, revisions, Which::Number(at.version), conditions)?;
        revisions.unexpired(cx, Which::Number(at.version))
    })?;
    if record.is_drained() {
        return Err(Reason::ObjectDrained { object: at.object.clone() }.into());
    }
    if transition::requested(&cx.txn, at)?.as_ref() == Some(policy) {
        return Ok(CommandResponse::Changed(false));
    }
    if *weakens && cx.is_locked(&record) {
        let (object, policy) = (at.object.clone(), policy.clone());
        return Err(Reason::WeakensLockedVersion { object, version, policy }.into());
    }
    transitions::put(cx, at, policy)?;
    Ok(CommandResponse::Changed(true))
}

pub(crate) fn finish(
    cx: &mut ApplyContext,
    command: &FinishTransition,
    rating: Rating,
) -> Result<CommandResponse, ApplyError> {
    let FinishTransition { at, request, policy, .. } = command;
    let queued = transition::requested(&cx.txn, at)?;
    if queued.as_ref() != Some(request) {
        return Ok(CommandResponse::Changed(queued.is_none()));
    }
    let mut is_complete = true;
    let record = version::exact(&cx.txn, &at.container, &at.object, at.version)?;
    if let Some(mut record) = record.filter(|record| !record.is_drained()) {
        let weakens = rating.weakens_inline() && matches!(record.body, VersionBody::Waiting { .. });
        lock::permit_conversion(cx, (&at.object, at.version), &record, policy, weakens)?;
        is_complete = rename_data(cx, &mut record, command)?;
        if is_complete {
            record.policy = policy.clone();
        }
        extents::write_version(cx, at.into(), &record)?;
    }
    if is_complete {
        transitions::remove(cx, at)?;
    }
    Ok(CommandResponse::Changed(is_complete))
}

/// Returns whether all data of the version has the new policy afterwards. The caller writes the version record.
fn rename_data(
    cx: &mut ApplyContext,
    record: &mut VersionRecord,
    FinishTransition { at, policy, rename, .. }: &FinishTransition,
) -> Result<bool, ApplyError> {
    let rename: BTreeSet<_> = rename.iter().take(MAX_EXTENTS).collect();
    match record.body {
        VersionBody::Packed { .. } => return Ok(record.policy == *policy),
        // The packer groups sequence numbers by policy, so the data needs a new number.
        VersionBody::Waiting { number } if record.policy != *policy => {
            let missing = || kv::missing(&kv::packs::inline::key(number));
            let data = kv::packs::inline::read(&cx.txn, number)?.ok_or_else(missing)?;
            inline::release(cx, record, 0)?;
            record.body = inline::write(cx, at.into(), &data.bytes)?;
        }
        VersionBody::Extents(ref mut extents) => {
            let listed = extents.iter_mut().filter(|extent| rename.contains(&extent.blob));
            listed.for_each(|extent| extent.policy = policy.clone());
        }
        VersionBody::Parts { .. } => {
            for blob in rename {
                let id = read::blob_owner(&cx.txn, blob)?.and_then(|owner| owner.part);
                let Some(id) = id.filter(|id| id.upload.0 == record.blob.0) else { continue };
                let mut part: PartRecord = kv::required(&cx.txn, &part::key(id))?;
                part.extent.iter_mut().for_each(|extent| extent.policy = policy.clone());
                kv::put(&mut cx.txn, part::key(id), &part)?;
            }
        }
        _ => {}
    }
    Ok(read::extents_of(&cx.txn, record)?.iter().all(|extent| extent.policy == *policy))
}
