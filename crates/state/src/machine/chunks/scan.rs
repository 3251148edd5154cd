//! Scans for the chunks of a volume.

use super::{Context, chunk};
use crate::{
    Answer, Damage, Failure, Fatal, PackCursor, PartCursor, RecordScan, ScanCursor, ScanStep,
    kv::{
        self, pack, part,
        scan::{self, VolumeScan},
    },
};
use model::{ContainerId, Error, ErrorKind, ObjectName, Subject, Version, VolumeId};
use std::cmp::Reverse;

pub(super) fn record(cx: &mut Context, command: &RecordScan) -> Result<Answer, Failure> {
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
            Ok(Answer::Done)
        }
    }
}

fn start(
    cx: &mut Context,
    volume: VolumeId,
    before: Option<VolumeScan>,
) -> Result<Answer, Failure> {
    if before.is_some_and(|scan| scan.finished.is_none()) {
        return Ok(Answer::Done);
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
    Ok(Answer::Done)
}

/// A place in the order in which versions are scanned: the newest version of an object first.
fn place(at: &ScanCursor) -> (ContainerId, &ObjectName, Reverse<Version>, u32, u32) {
    (at.container, &at.object, Reverse(at.version), at.extent, at.row)
}

fn advance(
    cx: &mut Context,
    volume: VolumeId,
    before: Option<VolumeScan>,
    from: &Option<ScanCursor>,
    to: &Option<ScanCursor>,
    versions: u64,
    found: &[Damage],
) -> Result<Answer, Failure> {
    let is_there = |it: &VolumeScan| {
        it.finished.is_none() && it.parts.is_none() && it.packs.is_none() && it.cursor == *from
    };
    let mut scan = before.filter(is_there).ok_or_else(|| elsewhere(volume))?;
    if let (Some(from), Some(to)) = (from, to)
        && place(to) <= place(from)
    {
        return Err(backwards().into());
    }
    scan.versions = scan.versions.saturating_add(versions);
    scan.cursor.clone_from(to);
    if to.is_none()
        && let Some((first, _)) = kv::scan(&cx.txn, &part::all()).next().transpose()?
    {
        scan.parts = Some(PartCursor { part: part::parse(&first)?, row: 0 });
    }
    if to.is_none() && scan.parts.is_none() {
        scan.packs = first_pack(cx)?;
    }
    save(cx, scan, found)
}

fn advance_parts(
    cx: &mut Context,
    volume: VolumeId,
    before: Option<VolumeScan>,
    (from, to): (PartCursor, Option<PartCursor>),
    found: &[Damage],
) -> Result<Answer, Failure> {
    let scan = before.filter(|scan| scan.parts == Some(from)).ok_or_else(|| elsewhere(volume))?;
    if to.is_some_and(|to| to <= from) {
        return Err(backwards().into());
    }
    let packs = if to.is_none() { first_pack(cx)? } else { None };
    save(cx, VolumeScan { parts: to, packs, ..scan }, found)
}

fn first_pack(cx: &Context) -> Result<Option<PackCursor>, Fatal> {
    let first = kv::scan(&cx.txn, &pack::all()).next().transpose()?;
    first.map(|(key, _)| Ok(PackCursor { pack: pack::parse(&key)?, row: 0 })).transpose()
}

fn advance_packs(
    cx: &mut Context,
    volume: VolumeId,
    before: Option<VolumeScan>,
    (from, to): (PackCursor, Option<PackCursor>),
    found: &[Damage],
) -> Result<Answer, Failure> {
    let scan = before.filter(|scan| scan.packs == Some(from)).ok_or_else(|| elsewhere(volume))?;
    if to.is_some_and(|to| to <= from) {
        return Err(backwards().into());
    }
    save(cx, VolumeScan { packs: to, ..scan }, found)
}

/// Queues the chunks of a step, and writes the scan, which is finished if it has no cursor left.
fn save(cx: &mut Context, mut scan: VolumeScan, found: &[Damage]) -> Result<Answer, Failure> {
    scan.found = scan.found.saturating_add(chunk::queue_damages(cx, found)?);
    scan.finished =
        (scan.cursor.is_none() && scan.parts.is_none() && scan.packs.is_none()).then_some(cx.now());
    kv::put(&mut cx.txn, scan::key(scan.volume), &scan)?;
    Ok(Answer::Done)
}

fn elsewhere(volume: VolumeId) -> Error {
    let message = format!("the scan for volume {volume} is not where this step begins");
    Error::new(ErrorKind::Conflict, Subject::Volume, message)
}

fn backwards() -> Error {
    Error::invalid("a scan goes forward")
}
