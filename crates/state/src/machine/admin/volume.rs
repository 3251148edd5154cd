//! Volumes in the cluster map.

use super::cluster::{self, check_address};
use crate::{
    CommandResponse, RegisterVolume, VolumeMark,
    error::ApplyError,
    kv::{
        self,
        admin::volume::{self, VolumeHistory, VolumeRecord},
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{Administrative, Drive, Liveness, Standing, Volume, VolumeId, clock::is_future};

/// The longest identity, in bytes.
const MAX_IDENTITY_BYTES: usize = 128;

/// Assigns a number to a new volume, or updates the registration of a known one.
pub(crate) fn register(
    cx: &mut ApplyContext,
    command: &RegisterVolume,
    starts: &[u64],
    drive: Option<&Drive>,
) -> Result<CommandResponse, ApplyError> {
    drive.map_or(Ok(()), Drive::check).map_err(|_| Reason::DriveNameTooLong)?;
    check_address(&command.address)?;
    if !(1..=MAX_IDENTITY_BYTES).contains(&command.identity.len()) {
        return Err(Reason::InvalidVolumeIdentity.into());
    }
    let key = volume::identity_key(&command.identity);
    match kv::get::<volume::VolumeNumber>(&cx.txn, key.as_bytes())? {
        Some(number) => register_again(cx, number.0, command, starts, drive),
        None => {
            let status = Standing { drive: drive.cloned(), ..Standing::default() };
            register_new(cx, command, VolumeHistory { last_start: starts.last().copied(), status })
        }
    }
}

fn register_new(
    cx: &mut ApplyContext,
    command: &RegisterVolume,
    history: VolumeHistory,
) -> Result<CommandResponse, ApplyError> {
    let mut cluster = cluster::existing(cx)?;
    let id = VolumeId(cluster.next_volume);
    cluster.next_volume += 1;
    let record = VolumeRecord {
        id,
        identity: command.identity.clone(),
        address: command.address.clone(),
        location: command.location.clone(),
        capacity: command.capacity,
        free: command.free,
        liveness: Liveness::Up,
        administrative: Administrative::In,
        history,
    };
    kv::put(&mut cx.txn, volume::identity_key(&command.identity), &volume::VolumeNumber(id))?;
    kv::put(&mut cx.txn, volume::key(id), &record)?;
    cluster::save_changed(cx, cluster)?;
    Ok(CommandResponse::Volume { id })
}

fn register_again(
    cx: &mut ApplyContext,
    id: VolumeId,
    command: &RegisterVolume,
    starts: &[u64],
    drive: Option<&Drive>,
) -> Result<CommandResponse, ApplyError> {
    let record = not_removed(cx, id)?;
    let is_up_elsewhere = record.address != command.address && record.liveness == Liveness::Up;
    if is_up_elsewhere && !command.take_over {
        let (identity, address) = (&record.identity, &record.address);
        return Err(Reason::DuplicateVolume {
            volume: id,
            identity: identity.clone(),
            address: address.clone(),
        }
        .into());
    }
    let epoch = cluster::existing(cx)?.epoch + 1;
    change(cx, id, |record| {
        let VolumeHistory { last_start: start, status } = &mut record.history;
        // A chunk server of an older release sends no start numbers, so their absence does not indicate an outdated
        // copy.
        if start.is_some_and(|last| !starts.is_empty() && !starts.contains(&last)) {
            status.reverted = epoch;
        }
        *start = starts.last().copied();
        status.drive = drive.cloned();
        record.address.clone_from(&command.address);
        record.location.clone_from(&command.location);
        record.capacity = command.capacity;
        record.free = command.free;
        record.liveness = Liveness::Up;
    })?;
    Ok(CommandResponse::Volume { id })
}

/// Marks a volume up or down. A removed volume stays down.
pub(crate) fn set_liveness(
    cx: &mut ApplyContext,
    id: VolumeId,
    liveness: Liveness,
) -> Result<CommandResponse, ApplyError> {
    not_removed(cx, id)?;
    change(cx, id, |record| record.liveness = liveness)
}

pub(crate) fn set_administrative(
    cx: &mut ApplyContext,
    id: VolumeId,
    administrative: Administrative,
) -> Result<CommandResponse, ApplyError> {
    if administrative != Administrative::Out {
        not_removed(cx, id)?;
    }
    change(cx, id, |record| record.administrative = administrative)
}

pub(crate) fn mark(
    cx: &mut ApplyContext,
    id: VolumeId,
    mark: VolumeMark,
) -> Result<CommandResponse, ApplyError> {
    let mut marked = not_removed(cx, id)?;
    let status = &mut marked.history.status;
    match mark {
        VolumeMark::Pause(seconds) if seconds > Volume::MAX_PAUSE_SECONDS => {
            return Err(Reason::PauseTooLong.into());
        }
        VolumeMark::Pause(seconds) => status.paused_until = cx.end_of_pause(seconds),
        VolumeMark::AllowGarbage => status.garbage_allowed = cluster::existing(cx)?.epoch + 1,
        VolumeMark::Remove { down_since } if status.down_since == Some(down_since) => {
            status.removed = Some(cx.date());
            marked.administrative = Administrative::Out;
        }
        VolumeMark::Remove { .. } => {
            return Err(Reason::VolumeCameBack { volume: id }.into());
        }
    }
    change(cx, id, |record| *record = marked)
}

/// Sets `down_since` for the volumes that went down before the directory recorded that time.
pub(crate) fn backfill_down_since(cx: &mut ApplyContext) -> Result<(), ApplyError> {
    for volume in read::cluster_map(&cx.txn)?.map(|map| map.volumes).unwrap_or_default() {
        change(cx, volume.id, |_| {})?;
    }
    Ok(())
}

/// Edits a volume, and increments the epoch of the cluster map if anything changed.
fn change(
    cx: &mut ApplyContext,
    id: VolumeId,
    edit: impl FnOnce(&mut VolumeRecord),
) -> Result<CommandResponse, ApplyError> {
    let before = existing(cx, id)?;
    let mut record = before.clone();
    edit(&mut record);
    if cx.has_volume_status() {
        let since = &mut record.history.status.down_since;
        if cx.has_dates() && cx.partition.clock.doubt.is_none() {
            since.take_if(|since| is_future(*since, cx.date()));
        }
        *since = (record.liveness == Liveness::Down).then_some(since.unwrap_or(cx.expiry_clock()));
    }
    if record != before {
        kv::put(&mut cx.txn, volume::key(id), &record)?;
        let cluster = cluster::existing(cx)?;
        cluster::save_changed(cx, cluster)?;
    }
    Ok(CommandResponse::Done)
}

fn existing(cx: &ApplyContext, id: VolumeId) -> Result<VolumeRecord, ApplyError> {
    let missing = || Reason::NoSuchVolume { volume: id };
    Ok(kv::get(&cx.txn, volume::key(id).as_bytes())?.ok_or_else(missing)?)
}

fn not_removed(cx: &ApplyContext, id: VolumeId) -> Result<VolumeRecord, ApplyError> {
    let record = existing(cx, id)?;
    if record.history.status.removed.is_none() {
        return Ok(record);
    }
    Err(Reason::VolumeRemoved { volume: id }.into())
}
