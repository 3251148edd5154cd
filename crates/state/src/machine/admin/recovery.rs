//! The recovery after a restore, which lasts until an operator allows garbage collection again.
//!
//! Chunks may have been repaired or moved since the backup. To *adopt* such chunks is to point a chunk map at them.

use super::{cluster, members, sets, volume};
use crate::{
    Adoption, BeginRecovery, CommandResponse,
    error::ApplyError,
    kv::{self, admin::recovery, chunks::chunk_map, objects::version},
    machine::{
        ApplyContext,
        chunks::{repair, replace},
    },
    read::{self, BlobOwner},
    reason::Reason,
};
use model::{ClusterMap, Liveness, Member, Members, Metachunk, Recovery, RecoveryPass};
use std::collections::BTreeSet;

/// Starts the recovery of a restored partition.
pub(crate) fn begin(
    cx: &mut ApplyContext,
    command: &BeginRecovery,
) -> Result<CommandResponse, ApplyError> {
    // Uploads that began before the restore can no longer commit.
    let now_millis = cx.log_time().as_millis();
    cx.partition.gc_watermark = cx.partition.gc_watermark.max(now_millis);
    // Only the directory has a cluster map.
    if let Some(map) = read::cluster_map(&cx.txn)? {
        reset_directory(cx, command, &map)?;
    }
    let recovery = Recovery {
        era: command.generation,
        backup: command.backup_time,
        began: cx.log_time().as_micros(),
        ..Recovery::default()
    };
    save(cx, &recovery)
}

/// Makes the restored node the only member, drops all tokens, and marks all volumes down.
fn reset_directory(
    cx: &mut ApplyContext,
    command: &BeginRecovery,
    map: &ClusterMap,
) -> Result<(), ApplyError> {
    // Clients keep the map with the highest epoch, and may have one from after the backup.
    let mut record = cluster::existing(cx)?;
    record.epoch = record.epoch.max(BeginRecovery::first_number(command.generation));
    cluster::save_changed(cx, record)?;

    // Dropping the replica sets leaves every node in set 0, whose members are then replaced by the restored node.
    sets::drop_all(cx)?;
    let node = &command.node;
    let nodes = vec![Member { id: node.id, address: node.address.clone(), leaving: false }];
    members::write(cx, &Members { nodes, voters: [node.id].into(), size: 1 })?;
    members::drop_all_tokens(cx)?;
    for volume in map.volumes.iter().filter(|volume| volume.exists()) {
        volume::set_liveness(cx, volume.id, Liveness::Down)?;
        // A volume that is marked as newer than the metadata keeps its garbage. The recovery makes that mark needless:
        // all garbage stays until the operator ends the recovery.
        volume::unmark_newer(cx, volume.id)?;
    }
    Ok(())
}

/// Adopts the chunks that the recovery found. Skips the blobs that have been removed meanwhile.
pub(crate) fn adopt(
    cx: &mut ApplyContext,
    adoptions: &[Adoption],
) -> Result<CommandResponse, ApplyError> {
    let mut recovery = in_progress(cx)?;
    for adoption in adoptions {
        let Some(owner) = read::blob_owner(&cx.txn, &adoption.blob)? else { continue };
        // An owner entry must lead to a record, but that record need not have the extent any more.
        let dangling_owner = || Reason::OwnerMissing { blob: adoption.blob };
        replace::change_extent(cx, &owner, &adoption.blob, dangling_owner, |cx, extent| {
            if let Some(extent) = extent {
                recovery.adopted += adopt_in(cx, &owner, extent, adoption)?;
            }
            Ok(())
        })?;
    }
    save(cx, &recovery)
}

/// Replaces the chunk locations of one metachunk, unless they have changed since the recovery read them, and updates
/// the repair queue. Returns the number of adopted chunks.
fn adopt_in(
    cx: &mut ApplyContext,
    owner: &BlobOwner,
    extent: &mut version::ExtentRecord,
    adoption: &Adoption,
) -> Result<u64, ApplyError> {
    let Adoption { blob, metachunk, ref old, ref new } = *adoption;
    let stored = chunk_map::read_metachunk(&cx.txn, extent, metachunk)?;
    if stored.as_ref() != Some(old) {
        return Ok(0);
    }
    check_adoption(old, new)?;
    chunk_map::replace(&mut cx.txn, extent, metachunk, new.clone())?;

    let data_chunks = extent.method.data();
    let mut adopted = 0;
    for (position, volume) in (0u8..).zip(&new.volumes) {
        let is_changed = replace::chunk_at(new, position) != replace::chunk_at(old, position);
        if volume.is_some() && is_changed {
            repair::mark_repaired(cx, &blob, metachunk, new, data_chunks, position)?;
            adopted += 1;
        }
    }

    let lost = repair::lost_positions(cx, new);
    if lost != 0 {
        let BlobOwner { container, object, version, .. } = owner.clone();
        let target = repair::MetachunkRef { container, object, version, blob, metachunk };
        repair::queue(cx, target, new, data_chunks, lost)?;
    }
    Ok(adopted)
}

fn check_adoption(old: &Metachunk, new: &Metachunk) -> Result<(), Reason> {
    let has_same_shape = new.length == old.length
        && new.stored_length() == old.stored_length()
        && new.volumes.len() == old.volumes.len();
    let distinct_volumes: BTreeSet<_> = new.volumes.iter().flatten().collect();
    let repeats_volume = distinct_volumes.len() != new.durable();
    if !has_same_shape || repeats_volume {
        return Err(Reason::InvalidAdoption);
    }
    Ok(())
}

/// Counts the chunks of an adopted blob. Rejected outside a recovery.
pub(crate) fn count_adopted(cx: &mut ApplyContext, chunks: u64) -> Result<(), ApplyError> {
    let mut recovery = in_progress(cx)?;
    recovery.adopted += chunks;
    save(cx, &recovery)?;
    Ok(())
}

/// Stores the result of the latest pass of the recovery.
pub(crate) fn record(
    cx: &mut ApplyContext,
    pass: &RecoveryPass,
) -> Result<CommandResponse, ApplyError> {
    let recovery = Recovery { pass: Some(pass.clone()), ..in_progress(cx)? };
    save(cx, &recovery)
}

pub(crate) fn note(
    cx: &mut ApplyContext,
    note: &model::RecoveryNote,
) -> Result<CommandResponse, ApplyError> {
    kv::put(&mut cx.txn, recovery::note_key(), note)?;
    Ok(CommandResponse::Done)
}

pub(crate) fn finish(cx: &mut ApplyContext) -> Result<CommandResponse, ApplyError> {
    let Some(mut recovery) = read::recovery(&cx.txn)? else { return Ok(CommandResponse::Done) };
    if recovery.finished.is_none() {
        recovery.finished = Some(cx.date().as_micros());
    }
    save(cx, &recovery)
}

fn in_progress(cx: &ApplyContext) -> Result<Recovery, ApplyError> {
    match read::recovery(&cx.txn)? {
        Some(recovery) if recovery.finished.is_none() => Ok(recovery),
        _ => Err(Reason::NoRecovery.into()),
    }
}

fn save(cx: &mut ApplyContext, record: &Recovery) -> Result<CommandResponse, ApplyError> {
    kv::put(&mut cx.txn, recovery::key(), record)?;
    Ok(CommandResponse::Done)
}
