//! Volumes in the cluster map.
//!
//! A volume registers at each start, and sends the numbers of its recent starts. Such a *start number* has a random
//! part, and a count of the earlier starts whose registration was acknowledged. The cluster records the last number,
//! and so detects two kinds of rollback:
//!
//! - The volume does not know the recorded start: the volume was *rolled back*.
//! - The volume counts registrations that the cluster lacks: the volume is *newer* than the metadata, so chunks that
//!   look like garbage may be data.

use super::cluster::{self, check_address};
use crate::{
    CommandResponse, Date, RegisterVolume, VolumeMark,
    error::ApplyError,
    kv::{
        self,
        admin::volume::{self, VolumeHistory, VolumeRecord},
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{
    Administrative, Drive, Liveness, Standing, Volume, VolumeId, volume_start::registered_between,
};

/// The longest identity, in bytes.
const MAX_IDENTITY_BYTES: usize = 128;

/// Assigns a number to a new volume, or updates the registration of a known one. `starts` has the volume's recent start
/// numbers, the newest last.
pub(crate) fn register(
    cx: &mut ApplyContext,
    command: &RegisterVolume,
    starts: &[u64],
    drive: Option<&Drive>,
) -> Result<CommandResponse, ApplyError> {
    if let Some(drive) = drive {
        drive.check().map_err(|_| Reason::DriveNameTooLong)?;
    }
    check_address(&command.address)?;
    check_identity(&command.identity)?;
    let key = volume::identity_key(&command.identity);
    match kv::get::<volume::VolumeNumber>(&cx.txn, key.as_bytes())? {
        Some(number) => register_again(cx, number.0, command, starts, drive),
        None => {
            let status = Standing { drive: drive.cloned(), ..Standing::default() };
            let history = VolumeHistory { last_start: starts.last().copied(), status };
            let id = register_new(cx, command, history)?;
            // The cluster has no record of this volume, so it lacks every registration that the volume counts.
            let has_registered_before =
                starts.iter().any(|earlier| registered_since(*earlier, starts) > 0);
            if has_registered_before {
                mark_newer(cx, id)?;
            }
            Ok(CommandResponse::Volume { id })
        }
    }
}

fn check_identity(identity: &str) -> Result<(), Reason> {
    if !(1..=MAX_IDENTITY_BYTES).contains(&identity.len()) {
        return Err(Reason::InvalidVolumeIdentity);
    }
    Ok(())
}

fn register_new(
    cx: &mut ApplyContext,
    command: &RegisterVolume,
    history: VolumeHistory,
) -> Result<VolumeId, ApplyError> {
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
    Ok(id)
}

fn register_again(
    cx: &mut ApplyContext,
    id: VolumeId,
    command: &RegisterVolume,
    starts: &[u64],
    drive: Option<&Drive>,
) -> Result<CommandResponse, ApplyError> {
    let mut record = not_removed(cx, id)?;
    let is_up_elsewhere = record.address != command.address && record.liveness == Liveness::Up;
    if is_up_elsewhere && !command.take_over {
        let VolumeRecord { identity, address, .. } = record;
        return Err(Reason::DuplicateVolume { volume: id, identity, address }.into());
    }
    let epoch = next_epoch(cx)?;
    if is_rolled_back(&record.history, starts) {
        record.history.status.reverted = epoch;
    }
    // The count includes the recorded start, whose registration the cluster has. So, unlike for an unknown volume, only
    // a count above 1 shows a registration that the cluster lacks.
    if record.history.last_start.is_some_and(|recorded| registered_since(recorded, starts) > 1) {
        mark_newer(cx, id)?;
    }
    record.history.last_start = starts.last().copied();
    record.history.status.drive = drive.cloned();
    record.address.clone_from(&command.address);
    record.location.clone_from(&command.location);
    record.capacity = command.capacity;
    record.free = command.free;
    record.liveness = Liveness::Up;
    save(cx, record)?;
    Ok(CommandResponse::Volume { id })
}

/// Whether a volume is an outdated copy, which does not know the last start that the cluster has recorded.
fn is_rolled_back(history: &VolumeHistory, starts: &[u64]) -> bool {
    let Some(last_start) = history.last_start else { return false };
    // A chunk server of an older release sends no start numbers, so their absence proves nothing.
    !starts.is_empty() && !starts.contains(&last_start)
}

/// The number of a volume's acknowledged starts, from `earlier` inclusive to its present start exclusive.
fn registered_since(earlier: u64, starts: &[u64]) -> u64 {
    starts.last().map_or(0, |present| registered_between(earlier, *present))
}

/// Records that a volume remembers a registration which the metadata lacks. Does nothing during the recovery after a
/// restore: newer volumes are expected then, and no garbage is deleted.
fn mark_newer(cx: &mut ApplyContext, id: VolumeId) -> Result<(), ApplyError> {
    if !cx.features().has_newer_volumes() {
        return Ok(());
    }
    let is_recovering = read::recovery(&cx.txn)?.is_some_and(|last| last.finished.is_none());
    if !is_recovering {
        kv::put(&mut cx.txn, volume::newer_key(id), &volume::VolumeNumber(id))?;
    }
    Ok(())
}

/// Undoes [`mark_newer`].
pub(super) fn unmark_newer(cx: &mut ApplyContext, id: VolumeId) -> Result<(), ApplyError> {
    let key = volume::newer_key(id);
    if cx.has(key.as_bytes())? {
        cx.txn.delete(key.as_bytes().to_vec());
    }
    Ok(())
}

/// Marks a volume up or down. A removed volume stays down.
pub(crate) fn set_liveness(
    cx: &mut ApplyContext,
    id: VolumeId,
    liveness: Liveness,
) -> Result<CommandResponse, ApplyError> {
    let mut record = not_removed(cx, id)?;
    record.liveness = liveness;
    save(cx, record)
}

/// Sets the state that an operator has chosen for a volume. A removed volume stays out.
pub(crate) fn set_administrative(
    cx: &mut ApplyContext,
    id: VolumeId,
    administrative: Administrative,
) -> Result<CommandResponse, ApplyError> {
    let mut record = match administrative {
        Administrative::Out => existing(cx, id)?,
        _ => not_removed(cx, id)?,
    };
    record.administrative = administrative;
    save(cx, record)
}

/// Pauses the repair of a volume, allows the deletion of its garbage, removes the volume, or identifies a placeholder.
pub(crate) fn mark(
    cx: &mut ApplyContext,
    id: VolumeId,
    mark: &VolumeMark,
) -> Result<CommandResponse, ApplyError> {
    let mut record = not_removed(cx, id)?;
    let status = &mut record.history.status;
    match *mark {
        VolumeMark::Pause(seconds) => {
            if seconds > Volume::MAX_PAUSE_SECONDS {
                return Err(Reason::PauseTooLong.into());
            }
            status.paused_until = cx.end_of_pause(seconds).map(Date::as_micros);
        }
        VolumeMark::AllowGarbage => {
            status.garbage_allowed = next_epoch(cx)?;
            unmark_newer(cx, id)?;
        }
        VolumeMark::Remove { down_since } => {
            if status.down_since != Some(down_since) {
                return Err(Reason::VolumeCameBack { volume: id }.into());
            }
            status.removed = Some(cx.date().as_micros());
            record.administrative = Administrative::Out;
            unmark_newer(cx, id)?;
        }
        VolumeMark::Identify(ref identity) => {
            // A placeholder is a record that has a volume's number, but no identity.
            check_identity(identity)?;
            let key = volume::identity_key(identity);
            if record.identity.is_empty() && !cx.has(key.as_bytes())? {
                kv::put(&mut cx.txn, key, &volume::VolumeNumber(id))?;
                record.identity.clone_from(identity);
            }
        }
    }
    save(cx, record)
}

/// Sets `down_since` for the volumes that went down before the directory recorded that time.
pub(crate) fn backfill_down_since(cx: &mut ApplyContext) -> Result<(), ApplyError> {
    for volume in all(cx)? {
        // Saving a record fills in the time.
        let record = existing(cx, volume.id)?;
        save(cx, record)?;
    }
    Ok(())
}

/// Updates the `down_since` of an existing volume. If the record then differs from the stored one, writes it and
/// advances the epoch of the cluster map.
fn save(cx: &mut ApplyContext, mut record: VolumeRecord) -> Result<CommandResponse, ApplyError> {
    if cx.features().has_volume_status() {
        record.history.status.down_since = down_since(cx, &record);
    }
    if record != existing(cx, record.id)? {
        kv::put(&mut cx.txn, volume::key(record.id), &record)?;
        cluster::advance_epoch(cx)?;
    }
    Ok(CommandResponse::Done)
}

/// When a volume went down: at the recorded time, or else now. `None` if the volume is up.
fn down_since(cx: &ApplyContext, record: &VolumeRecord) -> Option<u64> {
    if record.liveness != Liveness::Down {
        return None;
    }
    let recorded = record.history.status.down_since.map(Date::from_micros);
    // A recorded time in the future comes from a clock that was ahead, and is replaced. The time stays if the present
    // clock is in doubt, because that clock may be the wrong one.
    let is_clock_trusted = cx.features().has_dates() && cx.partition.clock.doubt.is_none();
    let since = match recorded {
        Some(recorded) if is_clock_trusted && recorded.is_future(cx.date()) => cx.clock(),
        Some(recorded) => recorded,
        None => cx.clock(),
    };
    Some(since.as_micros())
}

/// The epoch that the cluster map has after this change.
fn next_epoch(cx: &ApplyContext) -> Result<u64, ApplyError> {
    Ok(cluster::existing(cx)?.epoch + 1)
}

/// The volumes in the cluster map; none before the bootstrap.
pub(super) fn all(cx: &ApplyContext) -> Result<Vec<Volume>, ApplyError> {
    let Some(map) = read::cluster_map(&cx.txn)? else { return Ok(Vec::new()) };
    Ok(map.volumes)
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
