//! Packs. A pack exists exactly while a head names it.

use super::{
    Context,
    extents::{self, Place},
    remove, revisions, small,
};
use crate::{
    Answer, Failure, Fatal, MAX_MOVES, MAX_PACK_CONTENTS, MAX_PACK_ROWS, Move, StorePack,
    kv::{
        self, Present,
        head::{self, Body, Head},
        owner::NO_VERSION,
        pack::{self, Pack, PackUse},
        roster,
    },
};
use model::{BlobId, ContainerId, Error, ErrorKind, Subject};

pub(super) fn store(cx: &mut Context, command: &StorePack) -> Result<Answer, Failure> {
    let id = &command.extent.blob;
    if command.moves.len() > MAX_MOVES {
        return Err(misfit(id, format!("a command moves at most {MAX_MOVES} contents")).into());
    }
    // The table of a stored pack may have been repaired since: the command's must not replace it.
    let (pack, before) = match pack::read(&cx.txn, id)? {
        Some(pack) => (pack, kv::required(&cx.txn, &pack::use_key(id))?),
        None => create(cx, command)?,
    };
    let (contents, bytes) = move_all(cx, &pack, command)?;
    let used =
        PackUse { contents: before.contents + contents, bytes: before.bytes + bytes, ..before };
    if used.contents == 0 {
        let message = format!("pack {id} is not stored: these contents have left their places");
        return Err(Error::new(ErrorKind::Conflict, Subject::Object, message).into());
    }
    if used.contents > MAX_PACK_CONTENTS {
        return Err(misfit(id, format!("it has more than {MAX_PACK_CONTENTS} contents")).into());
    }
    if !(used.bytes..=pack.extent.bytes).contains(&used.content_bytes) {
        return Err(
            misfit(id, format!("its contents cannot have {} bytes", used.content_bytes)).into()
        );
    }
    cx.partition.small.packed += u64::from(contents);
    cx.partition.small.packed_bytes += bytes;
    save_use(cx, id, before, used)?;
    small::note_lowest(cx)?;
    Ok(Answer::Moved { contents, bytes })
}

/// Writes a pack with its owner and repairs. The caller writes its use.
fn create(cx: &mut Context, command: &StorePack) -> Result<(Pack, PackUse), Failure> {
    let id = command.extent.blob;
    let (container, object) = (&ContainerId::of_packs(id.slot()), &id.to_string().parse()?);
    let extent = [command.extent.clone().into()];
    let added = extents::check_within(cx, container, &extent, MAX_PACK_ROWS)?;
    let mut written =
        extents::write(cx, Place { container, object, version: NO_VERSION }, &[], &added)?;
    let record = Pack { created: cx.now(), extent: written.remove(0), reserved: None };
    kv::put(&mut cx.txn, pack::key(&id), &record)?;
    cx.partition.small.packs += 1;
    cx.partition.small.pack_bytes += record.extent.bytes;
    Ok((record, PackUse { content_bytes: command.content_bytes, ..PackUse::default() }))
}

/// Moves the contents that are still at their places. Returns their number and their bytes.
fn move_all(cx: &mut Context, pack: &Pack, command: &StorePack) -> Result<(u32, u64), Failure> {
    let id = pack.extent.blob;
    let (mut page, mut contents, mut bytes, mut end) = (roster::Page::default(), 0, 0, 0);
    for next in &command.moves {
        let Some(head) = head::at_place(&cx.txn, &next.from)? else { continue };
        end = check_move(pack, next, &head, end)?;
        (contents, bytes) = (contents + 1, bytes + head.size);
        if let Body::Packed { .. } = head.body {
            cx.partition.small.moved_bytes += head.size;
        }
        small::move_out(cx, &head, command.delete_grace)?;
        let body = Body::Packed { pack: id, offset: next.offset };
        revisions::rewrite(cx, Place::from(&next.from), &Head { body, ..head })?;
        page.push(next);
    }
    if let Some(key) = page.key(&id) {
        if cx.has(key.as_bytes())? {
            return Err(misfit(&id, "two contents have the same offset".into()).into());
        }
        kv::put(&mut cx.txn, key, &page)?;
    }
    Ok((contents, bytes))
}

/// Refuses a move that no sound packer proposes. `free` is the end of the content before it. Returns the
/// end of this one.
fn check_move(pack: &Pack, next: &Move, head: &Head, free: u64) -> Result<u64, Error> {
    let (id, end) = (&pack.extent.blob, next.offset.saturating_add(head.size));
    let fault = if next.offset < free {
        "overlaps the one before"
    } else if end > pack.extent.bytes {
        "ends behind the pack"
    } else if head.policy != pack.extent.policy {
        "has another policy"
    } else if matches!(head.body, Body::Packed { pack, .. } if pack == *id) {
        "is in this pack already"
    } else {
        return Ok(end);
    };
    Err(misfit(id, format!("the content at offset {} {fault}", next.offset)))
}

fn misfit(id: &BlobId, reason: String) -> Error {
    Error::invalid(format!("pack {id} cannot be stored: {reason}"))
}

/// Keeps the chunks of a pack for `grace` at least, however its last content leaves.
pub(super) fn keep(cx: &mut Context, id: &BlobId, grace: u64) -> Result<(), Fatal> {
    let (key, keep_until) = (pack::use_key(id), cx.now().saturating_add(grace));
    let used: PackUse = kv::required(&cx.txn, &key)?;
    if keep_until > used.keep_until {
        kv::put(&mut cx.txn, key, &PackUse { keep_until, ..used })?;
    }
    Ok(())
}

/// Takes a content of `size` bytes off the use of a pack. The last one removes the pack, whose chunks are
/// kept for `grace` at least.
pub(super) fn release(cx: &mut Context, id: &BlobId, size: u64, grace: u64) -> Result<(), Failure> {
    let key = pack::use_key(id);
    let before: PackUse = kv::required(&cx.txn, &key)?;
    let counters = &mut cx.partition.small;
    counters.packed = counters.packed.saturating_sub(1);
    counters.packed_bytes = counters.packed_bytes.saturating_sub(size);
    match (before.contents.checked_sub(1), before.bytes.checked_sub(size)) {
        (Some(0), Some(0)) => {
            discard(cx, id, grace.max(before.keep_until.saturating_sub(cx.now())))
        }
        (Some(contents @ 1..), Some(bytes @ 1..)) => {
            Ok(save_use(cx, id, before, PackUse { contents, bytes, ..before })?)
        }
        // To go on could delete chunks that other heads name.
        _ => Err(kv::unreadable(key.as_bytes(), "its counters do not fit the heads".into()).into()),
    }
}

fn save_use(cx: &mut Context, id: &BlobId, before: PackUse, used: PackUse) -> Result<(), Fatal> {
    let used = used.dated(cx.now());
    match (before.contents > 0 && before.is_worn(), used.is_worn()) {
        (false, true) => kv::put(&mut cx.txn, pack::worn_key(id), &Present)?,
        (true, false) => cx.txn.delete(pack::worn_key(id).into_bytes()),
        _ => {}
    }
    kv::put(&mut cx.txn, pack::use_key(id), &used)
}

/// Removes a pack, and bars its blob against late commands.
fn discard(cx: &mut Context, id: &BlobId, grace: u64) -> Result<(), Failure> {
    let Pack { extent, .. } = kv::required(&cx.txn, &pack::key(id))?;
    let pages = kv::scan(&cx.txn, &roster::all(id)).map(|pair| pair.map(|(key, _)| key));
    for key in pages.collect::<Result<Vec<_>, _>>()? {
        cx.txn.delete(key);
    }
    for key in [pack::key(id), pack::use_key(id), pack::worn_key(id)] {
        cx.txn.delete(key.into_bytes());
    }
    let counters = &mut cx.partition.small;
    counters.packs = counters.packs.saturating_sub(1);
    counters.pack_bytes = counters.pack_bytes.saturating_sub(extent.bytes);
    remove::extent(cx, &extent, grace)?;
    remove::disown(cx, id)
}
