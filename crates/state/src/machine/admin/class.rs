//! The classes of volumes and policies. Each is set in the same command as the rest: a new bucket without its class
//! would attract nearly every chunk.

use super::{Context, cluster, volume};
use crate::{
    Answer, Failure, OpenVolume,
    kv::{self, Record, class, key::Key},
    read,
};
use model::{Administrative, Class, Error, ErrorKind, Policy, Subject, VolumeKind};

pub(super) fn open_volume(
    cx: &mut Context,
    it: &OpenVolume,
    kind: &VolumeKind,
) -> Result<Answer, Failure> {
    if kind.remote && kind.class.is_none() {
        return Err(Error::invalid("a bucket needs a class").into());
    }
    let mut others =
        read::cluster_map(&cx.txn)?.map(|map| map.volumes).unwrap_or_default().into_iter();
    let clashes = |other: &model::Volume| {
        other.administrative != Administrative::Out
            && other.class() == kind.class.as_ref()
            && other.is_remote() != kind.remote
    };
    if let (Some(other), Some(class)) = (others.find(clashes), &kind.class) {
        let (id, sort) = (other.id, if other.is_remote() { "a bucket" } else { "a disk" });
        let why = format!(
            "a class has disks or buckets, and volume {id} of class {class} is {sort}: name another class"
        );
        return Err(Error::new(ErrorKind::Conflict, Subject::Volume, why).into());
    }
    let answer = volume::register(cx, &it.volume, &it.starts, it.drive.as_ref())?;
    if let Answer::Volume { id } = answer {
        let record = kind.class.is_some().then(|| class::OfVolume(id, kind.clone()));
        set(cx, class::volumes().u32(id.0), record)?;
    }
    Ok(answer)
}

pub(super) fn set_policy(
    cx: &mut Context,
    policy: &Policy,
    of: Option<&Class>,
    make_default: bool,
) -> Result<Answer, Failure> {
    let map = read::cluster_map(&cx.txn)?;
    if let Some(class) =
        of.filter(|_| map.is_none_or(|map| !map.pool(of).iter().any(model::Volume::exists)))
    {
        let why = format!(
            "no volume has the class {class}: give it to volumes in the settings of their servers first"
        );
        return Err(Error::new(ErrorKind::Invalid, Subject::Policy, why).into());
    }
    let record = of.map(|class| class::OfPolicy(policy.name.clone(), class.clone()));
    set(cx, class::policies().name(policy.name.as_str()), record)?;
    cluster::set_policy(cx, policy, make_default)
}

fn set<R: Record + PartialEq>(
    cx: &mut Context,
    key: Key,
    record: Option<R>,
) -> Result<(), Failure> {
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
