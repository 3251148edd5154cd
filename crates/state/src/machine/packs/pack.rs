//! Packs: blobs that hold the data of many small objects. A pack exists exactly as long as a version record references
//! it.
//!
//! An object *moves* into a pack from its inline record or from another pack. A `Rating` tells whether a move lowers
//! the redundancy. A pack's *utilization* (`PackUse`) counts the objects and bytes that are still referenced.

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
    micros,
    reason::Reason,
};
use model::{BlobId, ContainerId, Method, ObjectName, PolicyName};
use std::time::Duration;

/// What one command has moved into a pack.
#[derive(Default)]
struct MovedCounts {
    objects: u32,
    bytes: u64,
}

/// Moves small objects into a pack. The first command for a pack creates it, and further ones may move more objects.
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
    let MovedCounts { objects, bytes } = move_all(cx, &pack, command, rating)?;
    let used = PackUse { objects: before.objects + objects, bytes: before.bytes + bytes, ..before };
    if used.objects == 0 {
        return Err(Reason::PackUnused { pack: *id }.into());
    }
    if used.objects > MAX_PACK_CONTENTS {
        return Err(Reason::PackTooFull { pack: *id }.into());
    }
    // The live objects are a part of the pack's content, which is a part of its blob.
    if used.bytes > used.content_bytes || used.content_bytes > pack.extent.bytes {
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
    // Every blob needs an owner. That of a pack is an object with the pack's id as name, in a pseudo-container.
    let container = ContainerId::of_packs(id.slot());
    let object: ObjectName =
        id.to_string().parse().map_err(|_| kv::malformed_key(pack::key(&id).as_bytes()))?;
    let owner = VersionRef { container: &container, object: &object, version: NO_VERSION };
    let extent = [command.extent.clone().into()];
    let added = extents::check_within(cx, &container, &extent, MAX_PACK_METACHUNKS)?;
    let mut written = extents::write(cx, owner, &[], &added)?;
    let record = PackRecord { created: cx.log_time(), extent: written.remove(0), reserved: None };
    kv::put(&mut cx.txn, pack::key(&id), &record)?;
    cx.partition.small.packs += 1;
    cx.partition.small.pack_bytes += record.extent.bytes;
    Ok((record, PackUse { content_bytes: command.content_bytes, ..PackUse::default() }))
}

/// Moves the listed objects, and records them in the pack's index. Skips those that may no longer move.
fn move_all(
    cx: &mut ApplyContext,
    pack: &PackRecord,
    command: &StorePack,
    rating: Rating,
) -> Result<MovedCounts, ApplyError> {
    let id = pack.extent.blob;
    let mut page = pack_index::PackIndexPage::default();
    let mut moved = MovedCounts::default();
    let mut previous_end = 0;
    for next in &command.moves {
        let target = VersionRef::from(&next.from);
        let Some(mut record) = version::read_if_unmoved(&cx.txn, &next.from)? else { continue };
        if !lock_permits_move(cx, target, &record, pack, rating)? {
            continue;
        }
        // With `relabel`, the move also gives the objects the pack's policy.
        if !command.relabel.is_empty() {
            let gets_pack_policy = accept_relabel(cx, target, &record, &command.relabel)?;
            if !gets_pack_policy {
                continue;
            }
            record.policy = pack.extent.policy.clone();
        }
        previous_end = check_move(pack, next, &record, previous_end)?;

        moved.objects += 1;
        moved.bytes += record.size;
        let leaves_other_pack = matches!(record.body, VersionBody::Packed { .. });
        if leaves_other_pack {
            cx.partition.small.moved_bytes += record.size;
        }
        inline::move_out(cx, &record, command.delete_grace)?;
        record.body = VersionBody::Packed { pack: id, offset: next.offset };
        extents::write_version(cx, target, &record)?;
        page.push(next);
    }
    // An empty page has no key.
    if let Some(key) = page.key(&id) {
        if cx.has(key.as_bytes())? {
            return Err(Reason::DuplicatePackOffset { pack: id }.into());
        }
        kv::put(&mut cx.txn, key, &page)?;
    }
    Ok(moved)
}

/// A locked version must not move into a pack with less redundancy.
fn lock_permits_move(
    cx: &ApplyContext,
    target: VersionRef,
    record: &VersionRecord,
    pack: &PackRecord,
    rating: Rating,
) -> Result<bool, Fatal> {
    if record.lock.is_empty() {
        return Ok(true);
    }
    let weakens = weakens(cx, record, pack.extent.method, rating)?;
    let policy = &pack.extent.policy;
    Ok(lock::permit_conversion(cx, target.object, target.version, record, policy, weakens).is_ok())
}

/// Returns whether a version may get the pack's policy: either a transition to that policy is requested, or the version
/// has the policy already, perhaps under another name. Removes such a request, because the move fulfils it.
///
/// `pack_policy_names` are all the names that resolve to the pack's policy.
fn accept_relabel(
    cx: &mut ApplyContext,
    target: VersionRef,
    record: &VersionRecord,
    pack_policy_names: &[PolicyName],
) -> Result<bool, Fatal> {
    let version_key = target.key();
    let requested_policy = transition::requested(&cx.txn, &version_key)?;
    if requested_policy.is_some_and(|policy| pack_policy_names.contains(&policy)) {
        transitions::remove(cx, &version_key)?;
        return Ok(true);
    }
    Ok(pack_policy_names.contains(&record.policy))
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

/// Rejects a move that no correct packer proposes. Returns the offset at which the object ends in the pack.
fn check_move(
    pack: &PackRecord,
    next: &PackMove,
    record: &VersionRecord,
    previous_end: u64,
) -> Result<u64, Reason> {
    let id = pack.extent.blob;
    let offset = next.offset;
    let end = offset.saturating_add(record.size);
    if offset < previous_end {
        return Err(Reason::MoveOverlaps { pack: id, offset });
    }
    if end > pack.extent.bytes {
        return Err(Reason::MoveBeyondPack { pack: id, offset });
    }
    if record.policy != pack.extent.policy {
        return Err(Reason::MoveChangesPolicy { pack: id, offset });
    }
    if matches!(record.body, VersionBody::Packed { pack: old_pack, .. } if old_pack == id) {
        return Err(Reason::MoveWithinPack { pack: id, offset });
    }
    Ok(end)
}

/// Keeps the chunks of a pack for at least `grace`, however its last object is removed.
pub(crate) fn keep(cx: &mut ApplyContext, id: &BlobId, grace: u64) -> Result<(), Fatal> {
    let key = pack::use_key(id);
    let keep_until = cx.log_time() + Duration::from_micros(grace);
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
    cx.txn.decrease("partition.small.packed", &mut counters.packed, 1);
    cx.txn.decrease("partition.small.packed_bytes", &mut counters.packed_bytes, size);
    let is_last = before.objects == 1 && before.bytes == size;
    let others_remain = before.objects > 1 && before.bytes > size;
    if is_last {
        let promised_grace = micros(before.keep_until.since(cx.log_time()));
        discard(cx, id, grace.max(promised_grace))
    } else if others_remain {
        let used = PackUse { objects: before.objects - 1, bytes: before.bytes - size, ..before };
        Ok(save_use(cx, id, before, used)?)
    } else {
        // Continuing could delete chunks that other versions reference.
        let reason = "its counters do not match the version records";
        Err(kv::unreadable(key.as_bytes(), reason.into()).into())
    }
}

/// Writes a pack's utilization, and updates the index of fragmented packs.
fn save_use(
    cx: &mut ApplyContext,
    id: &BlobId,
    before: PackUse,
    used: PackUse,
) -> Result<(), Fatal> {
    let used = used.with_timestamps(cx.log_time());
    // A new pack has no objects and no index entry yet.
    let is_indexed = before.objects > 0 && before.is_fragmented();
    if used.is_fragmented() && !is_indexed {
        kv::put(&mut cx.txn, pack::fragmented_key(id), &IndexEntry)?;
    } else if !used.is_fragmented() && is_indexed {
        cx.txn.delete(pack::fragmented_key(id).into_bytes());
    }
    kv::put(&mut cx.txn, pack::use_key(id), &used)
}

/// Removes a pack, and writes a tombstone that rejects delayed commands for it.
fn discard(cx: &mut ApplyContext, id: &BlobId, grace: u64) -> Result<(), ApplyError> {
    let PackRecord { extent, .. } = kv::required(&cx.txn, &pack::key(id))?;
    let mut page_keys = Vec::new();
    for pair in kv::scan(&cx.txn, &pack_index::all(id)) {
        let (key, _) = pair?;
        page_keys.push(key);
    }
    for key in page_keys {
        cx.txn.delete(key);
    }
    for key in [pack::key(id), pack::use_key(id), pack::fragmented_key(id)] {
        cx.txn.delete(key.into_bytes());
    }
    let counters = &mut cx.partition.small;
    cx.txn.decrease("partition.small.packs", &mut counters.packs, 1);
    cx.txn.decrease("partition.small.pack_bytes", &mut counters.pack_bytes, extent.bytes);
    remove::extent(cx, &extent, grace)?;
    remove::disown(cx, id)
}
