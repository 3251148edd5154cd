//! Records the progress of a worker's scan for the chunks of a volume, and queues the found chunks for repair.
//!
//! A scan visits the versions, then the parts, then the packs, and has a cursor for each: `cursor`, `parts` and
//! `packs`. A step moves one cursor. After the last record that cursor becomes `None`, and the next phase that has
//! records begins. A step must begin at the stored cursor, so that two leaders do not count the same chunks twice.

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
    let stored: Option<VolumeScan> = kv::get(&cx.txn, scan::key(volume).as_bytes())?;
    match &command.step {
        ScanStep::Start => {
            let is_running = stored.is_some_and(|scan| scan.finished.is_none());
            if !is_running {
                start(cx, volume)?;
            }
        }
        ScanStep::Advance { from, to, versions, found } => {
            let mut scan = stored.ok_or(Reason::StaleScanStep { volume })?;
            advance_versions(cx, &mut scan, from.as_ref(), to.as_ref())?;
            scan.versions = scan.versions.saturating_add(*versions);
            save(cx, scan, found)?;
        }
        ScanStep::AdvanceParts { from, to, found } => {
            let mut scan = stored.ok_or(Reason::StaleScanStep { volume })?;
            advance_parts(cx, &mut scan, *from, *to)?;
            save(cx, scan, found)?;
        }
        ScanStep::AdvancePacks { from, to, found } => {
            let mut scan = stored.ok_or(Reason::StaleScanStep { volume })?;
            advance_packs(&mut scan, *from, *to)?;
            save(cx, scan, found)?;
        }
        ScanStep::Forget => cx.txn.delete(scan::key(volume).into_bytes()),
    }
    Ok(CommandResponse::Done)
}

fn start(cx: &mut ApplyContext, volume: VolumeId) -> Result<(), Fatal> {
    let scan = VolumeScan {
        volume,
        cursor: None,
        versions: 0,
        found: 0,
        started: cx.log_time(),
        finished: None,
        parts: None,
        packs: None,
    };
    kv::put(&mut cx.txn, scan::key(volume), &scan)
}

/// The sort key of a cursor in scan order, in which an object's newest version comes first.
fn sort_key(at: &ScanCursor) -> (ContainerId, &ObjectName, Reverse<Version>, u32, u32) {
    (at.container, &at.object, Reverse(at.version), at.extent, at.metachunk)
}

/// Moves the cursor of the versions. `from` is `None` in the first step of a scan, and `to` after the last version.
fn advance_versions(
    cx: &ApplyContext,
    scan: &mut VolumeScan,
    from: Option<&ScanCursor>,
    to: Option<&ScanCursor>,
) -> Result<(), ApplyError> {
    let is_past_versions = scan.parts.is_some() || scan.packs.is_some() || scan.finished.is_some();
    if is_past_versions || scan.cursor.as_ref() != from {
        return Err(Reason::StaleScanStep { volume: scan.volume }.into());
    }
    if let (Some(from), Some(to)) = (from, to)
        && sort_key(to) <= sort_key(from)
    {
        return Err(Reason::ScanGoesBack.into());
    }
    scan.cursor = to.cloned();
    if to.is_none() {
        scan.parts = first_part(cx)?;
        if scan.parts.is_none() {
            scan.packs = first_pack(cx)?;
        }
    }
    Ok(())
}

fn advance_parts(
    cx: &ApplyContext,
    scan: &mut VolumeScan,
    from: PartCursor,
    to: Option<PartCursor>,
) -> Result<(), ApplyError> {
    if scan.parts != Some(from) {
        return Err(Reason::StaleScanStep { volume: scan.volume }.into());
    }
    if to.is_some_and(|to| to <= from) {
        return Err(Reason::ScanGoesBack.into());
    }
    scan.parts = to;
    scan.packs = if to.is_none() { first_pack(cx)? } else { None };
    Ok(())
}

fn advance_packs(
    scan: &mut VolumeScan,
    from: PackCursor,
    to: Option<PackCursor>,
) -> Result<(), Reason> {
    if scan.packs != Some(from) {
        return Err(Reason::StaleScanStep { volume: scan.volume });
    }
    if to.is_some_and(|to| to <= from) {
        return Err(Reason::ScanGoesBack);
    }
    scan.packs = to;
    Ok(())
}

fn first_part(cx: &ApplyContext) -> Result<Option<PartCursor>, Fatal> {
    let Some(first) = kv::scan(&cx.txn, &part::all()).next() else { return Ok(None) };
    let (key, _) = first?;
    Ok(Some(PartCursor { part: part::parse(&key)?, metachunk: 0 }))
}

fn first_pack(cx: &ApplyContext) -> Result<Option<PackCursor>, Fatal> {
    let Some(first) = kv::scan(&cx.txn, &pack::all()).next() else { return Ok(None) };
    let (key, _) = first?;
    Ok(Some(PackCursor { pack: pack::parse(&key)?, metachunk: 0 }))
}

/// Queues the chunks that a step found, and writes the scan. The scan is finished when it has no cursor left.
fn save(cx: &mut ApplyContext, mut scan: VolumeScan, found: &[DamagedChunk]) -> Result<(), Fatal> {
    let queued = replace::queue_referenced(cx, found)?;
    scan.found = scan.found.saturating_add(queued);
    let is_finished = scan.cursor.is_none() && scan.parts.is_none() && scan.packs.is_none();
    scan.finished = if is_finished { Some(cx.log_time()) } else { None };
    kv::put(&mut cx.txn, scan::key(scan.volume), &scan)
}
