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
use model::{Administrative, Class, Policy, VolumeKind};

pub(crate) fn open_volume(
    cx: &mut ApplyContext,
    command: &OpenVolume,
    kind: &VolumeKind,
) -> Result<CommandResponse, ApplyError> {
    if kind.remote && kind.class.is_none() {
        return Err(Reason::RemoteVolumeWithoutClass.into());
    }
    let mut others =
        read::cluster_map(&cx.txn)?.map(|map| map.volumes).unwrap_or_default().into_iter();
    let conflicts = |other: &model::Volume| {
        other.administrative != Administrative::Out
            && other.class() == kind.class.as_ref()
            && other.is_remote() != kind.remote
    };
    if let (Some(other), Some(class)) = (others.find(conflicts), &kind.class) {
        let (volume, class) = (other.id, class.clone());
        return Err(match other.is_remote() {
            true => Reason::ClassHasRemoteVolumes { volume, class }.into(),
            false => Reason::ClassHasDisks { volume, class }.into(),
        });
    }
    let response = volume::register(cx, &command.volume, &command.starts, command.drive.as_ref())?;
    if let CommandResponse::Volume { id } = response {
        let record = kind.class.is_some().then(|| class::VolumeClassRecord(id, kind.clone()));
        set(cx, class::volumes().u32(id.0), record)?;
    }
    Ok(response)
}

pub(crate) fn set_policy(
    cx: &mut ApplyContext,
    policy: &Policy,
    requested_class: Option<&Class>,
    make_default: bool,
) -> Result<CommandResponse, ApplyError> {
    let map = read::cluster_map(&cx.txn)?;
    if let Some(class) = requested_class.filter(|_| {
        map.is_none_or(|map| !map.pool(requested_class).iter().any(model::Volume::exists))
    }) {
        return Err(Reason::EmptyClass { class: class.clone() }.into());
    }
    let record =
        requested_class.map(|class| class::PolicyClassRecord(policy.name.clone(), class.clone()));
    set(cx, class::policies().name(policy.name.as_str()), record)?;
    cluster::set_policy(cx, policy, make_default)
}

fn set<R: Record + PartialEq>(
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
    let record = cluster::existing(cx)?;
    cluster::save_changed(cx, record)
}
