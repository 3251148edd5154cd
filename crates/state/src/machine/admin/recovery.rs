//! The recovery after a restore, which lasts until an operator allows garbage collection again.

use super::{cluster, members, volume};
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
use model::{Liveness, Member, Members, Recovery, RecoveryPass};
use std::collections::BTreeSet;

pub(crate) fn begin(
    cx: &mut ApplyContext,
    command: &BeginRecovery,
) -> Result<CommandResponse, ApplyError> {
    let BeginRecovery { generation, backup_time: backup, ref node } = *command;
    cx.partition.gc_watermark = cx.partition.gc_watermark.max(cx.now() / 1000);
    if let Some(map) = read::cluster_map(&cx.txn)? {
        let mut record = cluster::existing(cx)?;
        record.epoch = record.epoch.max(BeginRecovery::first_number(generation));
        cluster::save_changed(cx, record)?;
        let nodes = vec![Member { id: node.id, address: node.address.clone(), leaving: false }];
        members::write(cx, &Members { nodes, voters: [node.id].into(), size: 1 })?;
        members::drop_tokens(cx, u64::MAX)?;
        for volume in map.volumes.iter().filter(|volume| volume.exists()) {
            volume::set_liveness(cx, volume.id, Liveness::Down)?;
        }
    }
    let began = cx.now();
    save(cx, &Recovery { era: generation, backup, began, ..Recovery::default() })
}

pub(crate) fn adopt(
    cx: &mut ApplyContext,
    adoptions: &[Adoption],
) -> Result<CommandResponse, ApplyError> {
    let mut recovery = in_progress(cx)?;
    for adoption in adoptions {
        let Some(owner) = read::blob_owner(&cx.txn, &adoption.blob)? else { continue };
        let missing = || Reason::OwnerMissing { blob: adoption.blob };
        replace::change_extent(cx, &owner, &adoption.blob, missing, |cx, extent| {
            let Some(extent) = extent else { return Ok(()) };
            recovery.adopted += adopt_in(cx, &owner, extent, adoption)?;
            Ok(())
        })?;
    }
    save(cx, &recovery)
}

/// Returns the number of chunks that are newly referenced.
fn adopt_in(
    cx: &mut ApplyContext,
    owner: &BlobOwner,
    extent: &mut version::ExtentRecord,
    adoption: &Adoption,
) -> Result<u64, ApplyError> {
    let Adoption { blob, metachunk, ref old, ref new } = *adoption;
    if chunk_map::read_metachunk(&cx.txn, extent, metachunk)?.as_ref() != Some(old) {
        return Ok(0);
    }
    let volumes: BTreeSet<_> = new.volumes.iter().flatten().collect();
    if (new.length, new.volumes.len(), new.durable())
        != (old.length, old.volumes.len(), volumes.len())
    {
        return Err(Reason::InvalidAdoption.into());
    }
    chunk_map::replace(&mut cx.txn, extent, metachunk, new.clone())?;
    let (data, mut adopted) = (extent.method.data(), 0);
    for (position, (volume, before)) in (0u8..).zip(new.volumes.iter().zip(&old.volumes)) {
        if volume.is_some() && (volume, new.write_of(position)) != (before, old.write_of(position))
        {
            repair::mark_repaired(cx, &blob, metachunk, new, data, position)?;
            adopted += 1;
        }
    }
    let lost = repair::missing_positions(new) | repair::on_lost_volumes(cx, new);
    if lost != 0 {
        let BlobOwner { container, object, version, .. } = owner.clone();
        repair::queue(
            cx,
            repair::MetachunkRef { container, object, version, blob, metachunk },
            new,
            data,
            lost,
        )?;
    }
    Ok(adopted)
}

/// Counts the chunks of an adopted blob. Rejected outside a recovery.
pub(crate) fn count_adopted(cx: &mut ApplyContext, chunks: u64) -> Result<(), ApplyError> {
    let mut recovery = in_progress(cx)?;
    recovery.adopted += chunks;
    save(cx, &recovery).map(drop)
}

pub(crate) fn record(
    cx: &mut ApplyContext,
    pass: &RecoveryPass,
) -> Result<CommandResponse, ApplyError> {
    let recovery = Recovery { pass: Some(pass.clone()), ..in_progress(cx)? };
    save(cx, &recovery)
}

pub(crate) fn finish(cx: &mut ApplyContext) -> Result<CommandResponse, ApplyError> {
    let Some(mut recovery) = read::recovery(&cx.txn)? else { return Ok(CommandResponse::Done) };
    recovery.finished.get_or_insert(cx.date());
    save(cx, &recovery)
}

fn in_progress(cx: &ApplyContext) -> Result<Recovery, ApplyError> {
    let no_recovery = || Reason::NoRecovery;
    Ok(read::recovery(&cx.txn)?
        .filter(|recovery| recovery.finished.is_none())
        .ok_or_else(no_recovery)?)
}

fn save(cx: &mut ApplyContext, record: &Recovery) -> Result<CommandResponse, ApplyError> {
    kv::put(&mut cx.txn, recovery::key(), record)?;
    Ok(CommandResponse::Done)
}
