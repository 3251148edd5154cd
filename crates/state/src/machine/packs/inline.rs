//! The data of small objects: storing it inline, releasing it, and moving it into chunks of its own.
//!
//! *Inline* data is kept in the metadata, in records that are numbered in the order of writing. The data is *waiting*,
//! or *unpacked*, until the packer moves it into a *pack*, a blob that many small objects share. Its *weight* is its
//! size, but at least `MIN_WEIGHT`.

use super::pack;
use crate::{
    CommandResponse, Fatal, Unpack,
    error::ApplyError,
    kv::{
        self,
        objects::version::{self, VersionBody, VersionRecord},
        packs::inline::{self, InlineRecord, MIN_WEIGHT},
    },
    machine::{
        ApplyContext,
        chunks::extents::{self, VersionRef},
        objects::lock::{self, Rating},
    },
    reason::Reason,
};
use model::{MAX_SMALL_BYTES, SmallBytes, SmallPlace};

/// Stores the inline data of a new version, and returns the body for its record. Empty data needs no record.
pub(crate) fn write(
    cx: &mut ApplyContext,
    target: VersionRef,
    bytes: &SmallBytes,
) -> Result<VersionBody, ApplyError> {
    let size = bytes.len() as u64;
    if size > MAX_SMALL_BYTES {
        return Err(Reason::InlineDataTooLarge { size }.into());
    }
    if size == 0 {
        return Ok(VersionBody::Extents(Vec::new()));
    }
    let number = cx.partition.sequence();
    let record = InlineRecord {
        container: *target.container,
        object: target.object.clone(),
        version: target.version,
        since: cx.log_time(),
        reserved: None,
        size: bytes.len(),
        bytes: bytes.clone(),
    };
    kv::put(&mut cx.txn, inline::key(number), &record)?;
    let counters = &mut cx.partition.small;
    if counters.unpacked == 0 {
        counters.lowest_unpacked = number;
    }
    counters.unpacked += 1;
    counters.unpacked_bytes += size;
    counters.unpacked_weight += size.max(MIN_WEIGHT);
    Ok(VersionBody::Waiting { number })
}

/// Frees the inline or packed data of a version, if it has any. The caller changes or removes the version record.
pub(crate) fn release(
    cx: &mut ApplyContext,
    record: &VersionRecord,
    grace: u64,
) -> Result<(), ApplyError> {
    match record.small_location() {
        None => {}
        Some(SmallPlace::Packed { pack, .. }) => pack::release(cx, &pack, record.size, grace)?,
        Some(SmallPlace::Waiting { number }) => {
            cx.txn.delete(inline::key(number).into_bytes());
            let counters = &mut cx.partition.small;
            cx.txn.decrease("partition.small.unpacked", &mut counters.unpacked, 1);
            cx.txn.decrease(
                "partition.small.unpacked_bytes",
                &mut counters.unpacked_bytes,
                record.size,
            );
            cx.txn.decrease(
                "partition.small.unpacked_weight",
                &mut counters.unpacked_weight,
                record.size.max(MIN_WEIGHT),
            );
        }
    }
    Ok(())
}

/// As [`release`], for data that moves elsewhere. Metadata backups still reference its old pack, which is therefore
/// kept for `grace`.
pub(crate) fn move_out(
    cx: &mut ApplyContext,
    record: &VersionRecord,
    grace: u64,
) -> Result<(), ApplyError> {
    if let VersionBody::Packed { pack, .. } = &record.body {
        pack::keep(cx, pack, grace)?;
    }
    release(cx, record, grace)
}

/// Records the lowest number of unpacked data, so that later scans skip the removed records.
pub(crate) fn update_lowest_number(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let first = inline::after(&cx.txn, &cx.partition.small, 0).next();
    if let Some(entry) = first {
        let (number, _) = entry?;
        cx.partition.small.lowest_unpacked = number;
    }
    Ok(())
}

/// Gives a small object chunks of its own, in place of its inline or packed data. `rating` tells whether that lowers
/// the redundancy, which a locked version forbids.
pub(crate) fn unpack(
    cx: &mut ApplyContext,
    command: &Unpack,
    rating: Rating,
) -> Result<CommandResponse, ApplyError> {
    let target = VersionRef::from(&command.from);
    let blob = command.extent.blob;
    let Some(record) = version::read_if_unmoved(&cx.txn, &command.from)? else {
        return Err(Reason::SmallObjectMoved { object: target.object.clone() }.into());
    };
    let weakens = pack::weakens(cx, &record, command.extent.method, rating)?;
    let policy = &command.extent.policy;
    lock::permit_conversion(cx, target.object, target.version, &record, policy, weakens)?;
    let extent = [command.extent.clone().into()];
    let added = extents::check_data(cx, target.container, &blob, &extent, record.size)?;
    move_out(cx, &record, command.delete_grace)?;
    let body = VersionBody::Extents(extents::write(cx, target, &[], &added)?);
    extents::write_version(cx, target, &VersionRecord { blob, body, ..record })?;
    Ok(CommandResponse::Done)
}
