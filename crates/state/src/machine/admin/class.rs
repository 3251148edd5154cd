//! The classes of volumes and policies. A class is set by the command that registers the volume or sets the policy.
//! With a separate command, a new remote volume would briefly have no class, and would attract nearly every chunk.

use super::{cluster, volume};
use crate::{
    CommandResponse, OpenVolume,
    error::ApplyError,
    kv::{self, Record, admin::class, key::RecordKey},
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{Administrative, Class, Policy, Volume, VolumeKind};

/// Registers a volume, and sets or removes its class.
pub(crate) fn open_volume(
    cx: &mut ApplyContext,
    command: &OpenVolume,
    kind: &VolumeKind,
) -> Result<CommandResponse, ApplyError> {
    if kind.remote && kind.class.is_none() {
        return Err(Reason::RemoteVolumeWithoutClass.into());
    }
    check_not_mixed(cx, kind)?;
    let response = volume::register(cx, &command.volume, &command.starts, command.drive.as_ref())?;
    if let CommandResponse::Volume { id } = response {
        let has_class = kind.class.is_some();
        let record =
            if has_class { Some(class::VolumeClassRecord(id, kind.clone())) } else { None };
        put_or_delete(cx, class::volumes().u32(id.0), record)?;
    }
    Ok(response)
}

/// Rejects a disk in a class of remote volumes, and a remote volume in a class of disks. Volumes that are out do not
/// count.
fn check_not_mixed(cx: &ApplyContext, kind: &VolumeKind) -> Result<(), ApplyError> {
    let volumes = volume::all(cx)?;
    let Some(class) = &kind.class else { return Ok(()) };
    let conflicting = volumes.iter().find(|other| {
        other.administrative != Administrative::Out
            && other.class() == Some(class)
            && other.is_remote() != kind.remote
    });
    let Some(other) = conflicting else { return Ok(()) };
    if other.is_remote() {
        Err(Reason::ClassHasRemoteVolumes { volume: other.id, class: class.clone() }.into())
    } else {
        Err(Reason::ClassHasDisks { volume: other.id, class: class.clone() }.into())
    }
}

/// Creates or changes a policy, and sets or removes its class. The class must have a volume.
pub(crate) fn set_policy(
    cx: &mut ApplyContext,
    policy: &Policy,
    requested_class: Option<&Class>,
    make_default: bool,
) -> Result<CommandResponse, ApplyError> {
    let map = read::cluster_map(&cx.txn)?;
    if let Some(class) = requested_class {
        let has_volumes = map.is_some_and(|map| map.pool(Some(class)).iter().any(Volume::exists));
        if !has_volumes {
            return Err(Reason::EmptyClass { class: class.clone() }.into());
        }
    }
    let record =
        requested_class.map(|class| class::PolicyClassRecord(policy.name.clone(), class.clone()));
    put_or_delete(cx, class::policies().name(policy.name.as_str()), record)?;
    cluster::set_policy(cx, policy, make_default)
}

/// Writes the record of a class, or deletes it for `None`. Only a change advances the epoch of the cluster map.
fn put_or_delete<R: Record + PartialEq>(
    cx: &mut ApplyContext,
    key: RecordKey,
    record: Option<R>,
) -> Result<(), ApplyError> {
    if kv::get::<R>(&cx.txn, key.as_bytes())? == record {
        return Ok(());
    }
    match record {
        Some(record) => kv::put(&mut cx.txn, key, &record)?,
        None => cx.txn.delete(key.as_bytes().to_vec()),
    }
    cluster::advance_epoch(cx)
}
