//! Scans for the chunks of a volume.

use super::replace;
use crate::{
    CommandResponse, DamagedChunk, Fatal, PackCursor, PartCursor, RecordScan, ScanCursor, ScanStep,
    error::ApplyError,
    kv::{
        self,
        chunks::scan::{self, VolumeScan},
        multipart::part,
        packs::pack,
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{ContainerId, ObjectName, Version, VolumeId};
use std::cmp::Reverse;

pub(crate) fn record(
    cx: &mut ApplyContext,
    command: &RecordScan,
) -> Result<CommandResponse, ApplyError> {
    let volume = command.volume;
    let before: Option<VolumeScan> = kv::get(&cx.txn, scan::key(volume).as_bytes())?;
    match &command.step {
        ScanStep::Start => start(cx, volume, before),
        ScanStep::Advance { from, to, versions, found } => {
            advance(cx, volume, before, from, to, *versions, found)
        }
        ScanStep::AdvanceParts { from, to, found } => {
            advance_parts(cx, volume, before, (*from, *to), found)
        }
        ScanStep::AdvancePacks { from, to, found } => {
            advance_packs(cx, volume, before, (*from, *to), found)
        }
        ScanStep::Forget => {
            cx.txn.delete(scan::key(volume).into_bytes());
            Ok(CommandResponse::Done)
        }
    }
}

fn start(
    cx: &mut ApplyContext,
    volume: VolumeId,
    before: Option<VolumeScan>,
) -> Result<CommandResponse, ApplyError> {
    if before.is_some_and(|scan| scan.finished.is_none()) {
        return Ok(CommandResponse::Done);
    }
    let started = cx.now();
    let scan = VolumeScan {
        volume,
        cursor: None,
        versions: 0,
        found: 0,
        started,
        finished: None,
        parts: None,
        packs: None,
    };
    kv::put(&mut cx.txn, scan::key(volume), &scan)?;
    Ok(CommandResponse::Done)
}

/// The sort key of a cursor in scan order, in which an object's newest version comes first.
fn sort_key(at: &ScanCursor) -> (ContainerId, &ObjectName, Reverse<Version>, u32, u32) {
    (at.container, &at.object, Reverse(at.version), at.extent, at.metachunk)
}

fn advance(
    cx: &mut ApplyContext,
    volume: VolumeId,
    before: Option<VolumeScan>,
    from: &Option<ScanCursor>,
    to: &Option<ScanCursor>,
    versions: u64,
    found: &[DamagedChunk],
) -> Result<CommandResponse, ApplyError> {
    let is_at_start = |previous: &VolumeScan| {
        previous.finished.is_none()
            && previous.parts.is_none()
            && previous.packs.is_none()
            && previous.cursor == *from
    };
    let mut scan = before.filter(is_at_start).ok_or_else(|| stale_step(volume))?;
    if let (Some(from), Some(to)) = (from, to)
        && sort_key(to) <= sort_key(from)
    {
        return Err(backwards().into());
    }
    scan.versions = scan.versions.saturating_add(versions);
    scan.cursor.clone_from(to);
    if to.is_none()
        && let Some((first, _)) = kv::scan(&cx.txn, &part::all()).next().transpose()?
    {
        scan.parts = Some(PartCursor { part: part::parse(&first)?, metachunk: 0 });
    }
    if to.is_none() && scan.parts.is_none() {
        scan.packs = first_pack(cx)?;
    }
    save(cx, scan, found)
}

fn advance_parts(
    cx: &mut ApplyContext,
    volume: VolumeId,
    before: Option<VolumeScan>,
    (from, to): (PartCursor, Option<PartCursor>),
    found: &[DamagedChunk],
) -> Result<CommandResponse, ApplyError> {
    let scan = before.filter(|scan| scan.parts == Some(from)).ok_or_else(|| stale_step(volume))?;
    if to.is_some_and(|to| to <= from) {
        return Err(backwards().into());
    }
    let packs = if to.is_none() { first_pack(cx)? } else { None };
    save(cx, VolumeScan { parts: to, packs, ..scan }, found)
}

fn first_pack(cx: &ApplyContext) -> Result<Option<PackCursor>, Fatal> {
    let first = kv::scan(&cx.txn, &pack::all()).next().transpose()?;
    first.map(|(key, _)| Ok(PackCursor { pack: pack::parse(&key)?, metachunk: 0 })).transpose()
}

fn advance_packs(
    cx: &mut ApplyContext,
    volume: VolumeId,
    before: Option<VolumeScan>,
    (from, to): (PackCursor, Option<PackCursor>),
    found: &[DamagedChunk],
) -> Result<CommandResponse, ApplyError> {
    let scan = before.filter(|scan| scan.packs == Some(from)).ok_or_else(|| stale_step(volume))?;
    if to.is_some_and(|to| to <= from) {
        return Err(backwards().into());
    }
    save(cx, VolumeScan { packs: to, ..scan }, found)
}

/// Queues the chunks that a step found, and writes the scan. The scan is finished when it has no cursor left.
fn save(
    cx: &mut ApplyContext,
    mut scan: VolumeScan,
    found: &[DamagedChunk],
) -> Result<CommandResponse, ApplyError> {
    scan.found = scan.found.saturating_add(replace::queue_damages(cx, found)?);
    scan.finished =
        (scan.cursor.is_none() && scan.parts.is_none() && scan.packs.is_none()).then_some(cx.now());
    kv::put(&mut cx.txn, scan::key(scan.volume), &scan)?;
    Ok(CommandResponse::Done)
}

fn stale_step(volume: VolumeId) -> Reason {
    Reason::StaleScanStep { volume }
}

fn backwards() -> Reason {
    Reason::ScanGoesBack
}
