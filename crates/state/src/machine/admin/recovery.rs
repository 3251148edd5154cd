//! From a restore until an operator lets garbage go.

use super::{Context, chunk, cluster, members, repair, volume};
use crate::{
    Adoption, Answer, BeginRecovery, Failure,
    kv::{self, chunks, head, recovery},
    read::{self, Owner},
};
use model::{Error, ErrorKind, Liveness, Member, Members, Recovery, RecoveryPass, Subject};
use std::collections::BTreeSet;

pub(super) fn begin(cx: &mut Context, command: &BeginRecovery) -> Result<Answer, Failure> {
    let BeginRecovery { era, backup, ref node } = *command;
    cx.partition.fence = cx.partition.fence.max(cx.now() / 1000);
    if let Some(map) = read::cluster_map(&cx.txn)? {
        let mut record = cluster::existing(cx)?;
        record.epoch = record.epoch.max(BeginRecovery::first_number(era));
        cluster::save_changed(cx, record)?;
        let nodes = vec![Member { id: node.id, address: node.address.clone(), leaving: false }];
        members::write(cx, &Members { nodes, voters: [node.id].into(), size: 1 })?;
        members::drop_tokens(cx, u64::MAX)?;
        for volume in map.volumes.iter().filter(|it| it.exists()) {
            volume::set_liveness(cx, volume.id, Liveness::Down)?;
        }
    }
    let began = cx.now();
    save(cx, &Recovery { era, backup, began, ..Recovery::default() })
}

pub(super) fn adopt(cx: &mut Context, adoptions: &[Adoption]) -> Result<Answer, Failure> {
    let mut recovery = under_way(cx)?;
    for adoption in adoptions {
        let Some(owner) = read::blob_owner(&cx.txn, &adoption.blob)? else { continue };
        let gone = || Error::internal(format!("the owner of blob {} is gone", adoption.blob));
        chunk::change_extent(cx, &owner, &adoption.blob, gone, |cx, extent| {
            let Some(extent) = extent else { return Ok(()) };
            recovery.adopted += adopt_in(cx, &owner, extent, adoption)?;
            Ok(())
        })?;
    }
    save(cx, &recovery)
}

/// Answers how many chunks are named anew.
fn adopt_in(
    cx: &mut Context,
    owner: &Owner,
    extent: &mut head::Extent,
    adoption: &Adoption,
) -> Result<u64, Failure> {
    let Adoption { blob, metachunk, ref old, ref new } = *adoption;
    if chunks::row(&cx.txn, extent, metachunk)?.as_ref() != Some(old) {
        return Ok(0);
    }
    let volumes: BTreeSet<_> = new.volumes.iter().flatten().collect();
    if (new.length, new.volumes.len(), new.durable())
        != (old.length, old.volumes.len(), volumes.len())
    {
        return Err(Error::invalid(
            "an adopted row keeps its shape, and has one chunk on a volume",
        )
        .into());
    }
    chunks::replace(&mut cx.txn, extent, metachunk, new.clone())?;
    let (data, mut adopted) = (extent.method.data(), 0);
    for (position, (volume, before)) in (0u8..).zip(new.volumes.iter().zip(&old.volumes)) {
        if volume.is_some() && (volume, new.write_of(position)) != (before, old.write_of(position))
        {
            repair::repaired(cx, &blob, metachunk, new, data, position)?;
            adopted += 1;
        }
    }
    let lost = repair::missing(new) | repair::on_lost_volumes(cx, new);
    if lost != 0 {
        let Owner { container, object, version, .. } = owner.clone();
        repair::queue(
            cx,
            repair::Place { container, object, version, blob, metachunk },
            new,
            data,
            lost,
        )?;
    }
    Ok(adopted)
}

pub(super) fn record(cx: &mut Context, pass: &RecoveryPass) -> Result<Answer, Failure> {
    let recovery = Recovery { pass: Some(pass.clone()), ..under_way(cx)? };
    save(cx, &recovery)
}

pub(super) fn finish(cx: &mut Context) -> Result<Answer, Failure> {
    let Some(mut recovery) = read::recovery(&cx.txn)? else { return Ok(Answer::Done) };
    recovery.finished.get_or_insert(cx.now());
    save(cx, &recovery)
}

fn under_way(cx: &Context) -> Result<Recovery, Failure> {
    let over = || Error::new(ErrorKind::Conflict, Subject::Request, "no recovery is under way");
    Ok(read::recovery(&cx.txn)?.filter(|it| it.finished.is_none()).ok_or_else(over)?)
}

fn save(cx: &mut Context, record: &Recovery) -> Result<Answer, Failure> {
    kv::put(&mut cx.txn, recovery::key(), record)?;
    Ok(Answer::Done)
}
