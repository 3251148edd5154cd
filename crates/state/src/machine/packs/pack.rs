//! Packs. A pack exists exactly as long as a version record references it.

use super::inline;
use crate::{
    CommandResponse, Fatal, MAX_MOVES, MAX_PACK_CONTENTS, MAX_PACK_METACHUNKS, PackMove, StorePack,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        chunks::owner::NO_VERSION,
        objects::{
            transition,
            version::{self, VersionBody, VersionRecord},
        },
        packs::{
            pack::{self, PackRecord, PackUse},
            pack_index,
        },
    },
    machine::{
        ApplyContext,
        chunks::{
            extents::{self, VersionRef},
            remove, transitions,
        },
        objects::lock::{self, Rating},
    },
    reason::Reason,
};
use model::{BlobId, ContainerId, Method};

pub(crate) fn store(
    cx: &mut ApplyContext,
    command: &StorePack,
    rating: Rating,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.extent.blob;
    if command.moves.len() > MAX_MOVES {
        return Err(Reason::TooManyMoves { pack: *id }.into());
    }
    // The chunk map of a stored pack may have been repaired since, so the one in the command must not replace it.
    let (pack, before) = match pack::read(&cx.txn, id)? {
        Some(pack) => (pack, kv::required(&cx.txn, &pack::use_key(id))?),
        None => create(cx, command)?,
    };
    let (objects, bytes) = move_all(cx, &pack, command, rating)?;
    let used = PackUse { objects: before.objects + objects, bytes: before.bytes + bytes, ..before };
    if used.objects == 0 {
        return Err(Reason::PackUnused { pack: *id }.into());
    }
    if used.objects > MAX_PACK_CONTENTS {
        return Err(Reason::PackTooFull { pack: *id }.into());
    }
    if !(used.bytes..=pack.extent.bytes).contains(&used.content_bytes) {
        return Err(Reason::PackSizeMismatch { pack: *id, bytes: used.content_bytes }.into());
    }
    cx.partition.small.packed += u64::from(objects);
    cx.partition.small.packed_bytes += bytes;
    save_use(cx, id, before, used)?;
    inline::update_lowest_number(cx)?;
    Ok(CommandResponse::Moved { contents: objects, bytes })
}

/// Writes a pack with its owner and its repair entries. The caller writes its utilization.
fn create(cx: &mut ApplyContext, command: &StorePack) -> Result<(PackRecord, PackUse), ApplyError> {
    let id = command.extent.blob;
    let container = &ContainerId::of_packs(id.slot());
    let object =
        &id.to_string().parse().map_err(|_| kv::malformed_key(pack::key(&id).as_bytes()))?;
    let extent = [command.extent.clone().into()];
    let added = extents::check_within(cx, container, &extent, MAX_PACK_METACHUNKS)?;
    let mut written =
        extents::write(cx, VersionRef { container, object, version: NO_VERSION }, &[], &added)?;
    let record = PackRecord { created: cx.now(), extent: written.remove(0), reserved: None };
    kv::put(&mut cx.txn, pack::key(&id), &record)?;
    cx.partition.small.packs += 1;
    cx.partition.small.pack_bytes += record.extent.bytes;
    Ok((record, PackUse { content_bytes: command.content_bytes, ..PackUse::default() }))
}

/// Moves the objects whose location has not changed, and whose lock permits it. Returns their number and their bytes.
fn move_all(
    cx: &mut ApplyContext,
    pack: &PackRecord,
    command: &StorePack,
    rating: Rating,
) -> Result<(u32, u64), ApplyError> {
    let id = pack.extent.blob;
    let (mut page, mut objects, mut bytes, mut end) =
        (pack_index::PackIndexPage::default(), 0, 0, 0);
    for next in &command.moves {
        let Some(mut record) = version::read_if_unmoved(&cx.txn, &next.from)? else { continue };
        let weakens = !record.lock.is_empty() && weakens(cx, &record, pack.extent.method, rating)?;
        let at = (&next.from.object, next.from.version);
        if lock::permit_conversion(cx, at, &record, &pack.extent.policy, weakens).is_err() {
            continue;
        }
        if !command.relabel.is_empty() {
            let at = VersionRef::from(&next.from).key();
            match transition::requested(&cx.txn, &at)? {
                Some(request) if command.relabel.contains(&request) => {
                    transitions::remove(cx, &at)?
                }
                _ if command.relabel.contains(&record.policy) => {}
                _ => continue,
            }
            record.policy = pack.extent.policy.clone();
        }
        end = check_move(pack, next, &record, end)?;
        (objects, bytes) = (objects + 1, bytes + record.size);
        if let VersionBody::Packed { .. } = record.body {
            cx.partition.small.moved_bytes += record.size;
        }
        inline::move_out(cx, &record, command.delete_grace)?;
        let body = VersionBody::Packed { pack: id, offset: next.offset };
        extents::write_version(
            cx,
            VersionRef::from(&next.from),
            &VersionRecord { body, ..record },
        )?;
        page.push(next);
    }
    if let Some(key) = page.key(&id) {
        if cx.has(key.as_bytes())? {
            return Err(Reason::DuplicatePackOffset { pack: id }.into());
        }
        kv::put(&mut cx.txn, key, &page)?;
    }
    Ok((objects, bytes))
}

/// Whether the data of a small object loses redundancy in the code `new`.
pub(crate) fn weakens(
    cx: &ApplyContext,
    record: &VersionRecord,
    new: Method,
    rating: Rating,
) -> Result<bool, Fatal> {
    let VersionBody::Packed { pack: id, .. } = &record.body else {
        return Ok(rating.weakens_inline());
    };
    let old: PackRecord = kv::required(&cx.txn, &pack::key(id))?;
    Ok(rating.weakens(id, old.extent.method, new))
}

/// Rejects a move that no correct packer proposes. `free` is the end offset of the previous object. Returns the end
/// offset of this one.
fn check_move(
    pack: &PackRecord,
    next: &PackMove,
    record: &VersionRecord,
    free: u64,
) -> Result<u64, Reason> {
    let (id, offset) = (pack.extent.blob, next.offset);
    let end = offset.saturating_add(record.size);
    let reason = if offset < free {
        Reason::MoveOverlaps { pack: id, offset }
    } else if end > pack.extent.bytes {
        Reason::MoveBeyondPack { pack: id, offset }
    } else if record.policy != pack.extent.policy {
        Reason::MoveChangesPolicy { pack: id, offset }
    } else if matches!(record.body, VersionBody::Packed { pack, .. } if pack == id) {
        Reason::MoveWithinPack { pack: id, offset }
    } else {
        return Ok(end);
    };
    Err(reason)
}

/// Keeps the chunks of a pack for at least `grace`, however its last object is removed.
pub(crate) fn keep(cx: &mut ApplyContext, id: &BlobId, grace: u64) -> Result<(), Fatal> {
    let (key, keep_until) = (pack::use_key(id), cx.now().saturating_add(grace));
    let used: PackUse = kv::required(&cx.txn, &key)?;
    if keep_until > used.keep_until {
        kv::put(&mut cx.txn, key, &PackUse { keep_until, ..used })?;
    }
    Ok(())
}

/// Subtracts an object of `size` bytes from a pack's utilization. Releasing the last object removes the pack, whose
/// chunks are kept for at least `grace`.
pub(crate) fn release(
    cx: &mut ApplyContext,
    id: &BlobId,
    size: u64,
    grace: u64,
) -> Result<(), ApplyError> {
    let key = pack::use_key(id);
    let before: PackUse = kv::required(&cx.txn, &key)?;
    let counters = &mut cx.partition.small;
    counters.packed = counters.packed.saturating_sub(1);
    counters.packed_bytes = counters.packed_bytes.saturating_sub(size);
    match (before.objects.checked_sub(1), before.bytes.checked_sub(size)) {
        (Some(0), Some(0)) => {
            discard(cx, id, grace.max(before.keep_until.saturating_sub(cx.now())))
        }
        (Some(objects @ 1..), Some(bytes @ 1..)) => {
            Ok(save_use(cx, id, before, PackUse { objects, bytes, ..before })?)
        }
        // Continuing could delete chunks that other versions reference.
        _ => Err(kv::unreadable(
            key.as_bytes(),
            "its counters do not match the version records".into(),
        )
        .into()),
    }
}

fn save_use(
    cx: &mut ApplyContext,
    id: &BlobId,
    before: PackUse,
    used: PackUse,
) -> Result<(), Fatal> {
    let used = used.with_timestamps(cx.now());
    match (before.objects > 0 && before.is_fragmented(), used.is_fragmented()) {
        (false, true) => kv::put(&mut cx.txn, pack::fragmented_key(id), &IndexEntry)?,
        (true, false) => cx.txn.delete(pack::fragmented_key(id).into_bytes()),
        _ => {}
    }
    kv::put(&mut cx.txn, pack::use_key(id), &used)
}

/// Removes a pack, and writes a tombstone that rejects delayed commands for it.
fn discard(cx: &mut ApplyContext, id: &BlobId, grace: u64) -> Result<(), ApplyError> {
    let PackRecord { extent, .. } = kv::required(&cx.txn, &pack::key(id))?;
    let pages = kv::scan(&cx.txn, &pack_index::all(id)).map(|pair| pair.map(|(key, _)| key));
    for key in pages.collect::<Result<Vec<_>, _>>()? {
        cx.txn.delete(key);
    }
    for key in [pack::key(id), pack::use_key(id), pack::fragmented_key(id)] {
        cx.txn.delete(key.into_bytes());
    }
    let counters = &mut cx.partition.small;
    counters.packs = counters.packs.saturating_sub(1);
    counters.pack_bytes = counters.pack_bytes.saturating_sub(extent.bytes);
    remove::extent(cx, &extent, grace)?;
    remove::disown(cx, id)
}
