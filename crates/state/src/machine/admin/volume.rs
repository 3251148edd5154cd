//! Volumes in the cluster map.

use super::{
    Context,
    cluster::{self, check_address},
};
use crate::{
    Answer, Failure, Mark, RegisterVolume,
    kv::{
        self,
        volume::{self, Past, VolumeRecord},
    },
    read,
};
use model::{
    Administrative, Drive, Error, ErrorKind, Liveness, Standing, Subject, Volume, VolumeId,
};

/// The longest identity, in bytes.
const MAX_IDENTITY_BYTES: usize = 128;

/// Gives a new volume its number, or notes where a known one is now.
pub(super) fn register(
    cx: &mut Context,
    command: &RegisterVolume,
    starts: &[u64],
    drive: Option<&Drive>,
) -> Result<Answer, Failure> {
    drive.map_or(Ok(()), Drive::check)?;
    check_address(&command.address)?;
    if !(1..=MAX_IDENTITY_BYTES).contains(&command.identity.len()) {
        return Err(Error::invalid("the identity of a volume has 1 to 128 bytes").into());
    }
    let key = volume::identity_key(&command.identity);
    match kv::get::<volume::Number>(&cx.txn, key.as_bytes())? {
        Some(number) => register_again(cx, number.0, command, starts, drive),
        None => {
            let standing = Standing { drive: drive.cloned(), ..Standing::default() };
            register_new(cx, command, Past { start: starts.last().copied(), standing })
        }
    }
}

fn register_new(cx: &mut Context, command: &RegisterVolume, past: Past) -> Result<Answer, Failure> {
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
        past,
    };
    kv::put(&mut cx.txn, volume::identity_key(&command.identity), &volume::Number(id))?;
    kv::put(&mut cx.txn, volume::key(id), &record)?;
    cluster::save_changed(cx, cluster)?;
    Ok(Answer::Volume { id })
}

fn register_again(
    cx: &mut Context,
    id: VolumeId,
    command: &RegisterVolume,
    starts: &[u64],
    drive: Option<&Drive>,
) -> Result<Answer, Failure> {
    let record = not_removed(cx, id)?;
    let elsewhere = record.address != command.address && record.liveness == Liveness::Up;
    if elsewhere && !command.take_over {
        let (identity, address) = (&record.identity, &record.address);
        let message = format!(
            "volume {id} with identity {identity} is up at {address}: two volumes must not have \
             the same identity"
        );
        return Err(Error::new(ErrorKind::Conflict, Subject::Volume, message).into());
    }
    let epoch = cluster::existing(cx)?.epoch + 1;
    change(cx, id, |record| {
        let Past { start, standing } = &mut record.past;
        // A server of an older release registers without numbers, and proves nothing.
        if start.is_some_and(|last| !starts.is_empty() && !starts.contains(&last)) {
            standing.reverted = epoch;
        }
        *start = starts.last().copied();
        standing.drive = drive.cloned();
        record.address.clone_from(&command.address);
        record.location.clone_from(&command.location);
        record.capacity = command.capacity;
        record.free = command.free;
        record.liveness = Liveness::Up;
    })?;
    Ok(Answer::Volume { id })
}

/// Notes whether a volume answers. A removed one stays down.
pub(super) fn set_liveness(
    cx: &mut Context,
    id: VolumeId,
    liveness: Liveness,
) -> Result<Answer, Failure> {
    not_removed(cx, id)?;
    change(cx, id, |record| record.liveness = liveness)
}

pub(super) fn set_administrative(
    cx: &mut Context,
    id: VolumeId,
    administrative: Administrative,
) -> Result<Answer, Failure> {
    if administrative != Administrative::Out {
        not_removed(cx, id)?;
    }
    change(cx, id, |record| record.administrative = administrative)
}

pub(super) fn mark(cx: &mut Context, id: VolumeId, mark: Mark) -> Result<Answer, Failure> {
    let mut marked = not_removed(cx, id)?;
    let standing = &mut marked.past.standing;
    match mark {
        Mark::Pause(seconds) if seconds > Volume::MAX_PAUSE_SECONDS => {
            let message = "a host pauses for 24 hours at most: renew the pause, or drain the host";
            return Err(Error::invalid(message).into());
        }
        Mark::Pause(seconds) => standing.paused_until = cx.end_of_pause(seconds),
        Mark::AllowGarbage => standing.garbage_allowed = cluster::existing(cx)?.epoch + 1,
        Mark::Remove { down_since } if standing.down_since == Some(down_since) => {
            standing.removed = Some(cx.now());
            marked.administrative = Administrative::Out;
        }
        Mark::Remove { .. } => {
            let message = format!("volume {id} has answered meanwhile");
            return Err(Error::new(ErrorKind::Conflict, Subject::Volume, message).into());
        }
    }
    change(cx, id, |record| *record = marked)
}

/// Dates the volumes that went down before the directory recorded the time of that.
pub(super) fn date_all(cx: &mut Context) -> Result<(), Failure> {
    for volume in read::cluster_map(&cx.txn)?.map(|map| map.volumes).unwrap_or_default() {
        change(cx, volume.id, |_| {})?;
    }
    Ok(())
}

/// Changes a volume; the map's epoch grows if that changes anything.
fn change(
    cx: &mut Context,
    id: VolumeId,
    edit: impl FnOnce(&mut VolumeRecord),
) -> Result<Answer, Failure> {
    let before = existing(cx, id)?;
    let mut record = before.clone();
    edit(&mut record);
    if cx.has_upkeep() {
        let since = &mut record.past.standing.down_since;
        *since = (record.liveness == Liveness::Down).then_some(since.unwrap_or(cx.passed()));
    }
    if record != before {
        kv::put(&mut cx.txn, volume::key(id), &record)?;
        let cluster = cluster::existing(cx)?;
        cluster::save_changed(cx, cluster)?;
    }
    Ok(Answer::Done)
}

fn existing(cx: &Context, id: VolumeId) -> Result<VolumeRecord, Failure> {
    let missing = || Error::not_found(Subject::Volume, format!("there is no volume {id}"));
    Ok(kv::get(&cx.txn, volume::key(id).as_bytes())?.ok_or_else(missing)?)
}

fn not_removed(cx: &Context, id: VolumeId) -> Result<VolumeRecord, Failure> {
    let record = existing(cx, id)?;
    if record.past.standing.removed.is_none() {
        return Ok(record);
    }
    let message = format!(
        "volume {id} was removed, and nothing on it is needed: `cairn volume wipe PATH` on its \
         machine makes a new volume of its disk"
    );
    Err(Error::new(ErrorKind::Precondition, Subject::Volume, message).into())
}
