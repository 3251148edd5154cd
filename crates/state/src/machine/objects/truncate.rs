//! Cutting versions short.

use super::{
    Context,
    commit::without_extents,
    event,
    extents::{self, Checked},
    revisions::{self, Object, Revisions},
};
use crate::{
    Answer, Failure, Truncate,
    kv::{
        chunks,
        head::{self, Body, Head},
    },
};
use model::{Error, ErrorKind, EventKind, Rules, Subject, Version};

/// Drops the content behind the cut. The rest of the metachunk that is cut comes rewritten.
pub(super) fn truncate(cx: &mut Context, command: &Truncate) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| cut(cx, revisions, command))
}

fn cut(cx: &mut Context, revisions: &mut Revisions, command: &Truncate) -> Result<Answer, Failure> {
    let (id, name) = (&command.container, &command.object);
    revisions.container.check_incarnation(command.incarnation)?;
    let mut found = revisions.version(cx, command.version.into())?;
    revisions.check_resizable(cx, &found)?;
    let (version, head) = &found;
    let Body::Extents(before) = &head.body else { return Err(without_extents(name, head).into()) };
    if command.size > head.size {
        let (size, wanted) = (head.size, command.size);
        let message = format!("object {name} has {size} bytes and cannot be cut to {wanted}");
        return Err(Error::new(ErrorKind::Invalid, Subject::Object, message).into());
    }
    let same = head.size == command.expected_size
        && before.iter().map(|extent| extent.blob).eq(command.expected_blobs.iter().copied());
    if !same {
        let message = format!("object {name} was changed meanwhile");
        return Err(Error::new(ErrorKind::Conflict, Subject::Object, message).into());
    }
    let tail = extents::check(cx, id, command.tail.as_slice())?;
    let kept = kept_bytes(cx, before, command)?;
    if kept.checked_add(tail.bytes()) != Some(command.size) {
        let (tail, size) = (tail.bytes(), command.size);
        let message = format!("{kept} bytes kept and {tail} written anew are not {size}");
        return Err(Error::invalid(message).into());
    }
    if command.size == head.size && command.tail.is_none() {
        return Ok(committed(*version, head, &tail));
    }
    let kept = (command.keep_extents as usize, command.keep_rows);
    revisions.cut(cx, &mut found, kept, command.delete_grace)?;
    let (version, head) = &mut found;
    if let Body::Extents(extents) = &mut head.body {
        extents.extend(extents::write(cx, revisions.object.at(*version), extents, &tail)?);
    }
    head.size = command.size;
    (head.hash, head.md5, head.checksum) = (None, None, None);
    head.modified = cx.now();
    let answer = committed(*version, head, &tail);
    let version = *version;
    revisions.change(cx, found, None)?;
    event::stored(cx, revisions, EventKind::Stored, version, None)?;
    revisions.modifies = true;
    Ok(answer)
}

fn committed(version: Version, head: &Head, tail: &Checked) -> Answer {
    let (tolerance, dropped) = (tail.tolerance(), tail.dropped());
    Answer::Committed { version, content: head.content, size: head.size, tolerance, dropped }
}

/// Bytes of content in what is kept.
fn kept_bytes(cx: &Context, extents: &[head::Extent], command: &Truncate) -> Result<u64, Failure> {
    let keep = extents.get(..command.keep_extents as usize);
    let sound = match keep {
        Some([.., last]) => (1..=last.rows).contains(&command.keep_rows),
        Some([]) => command.keep_rows == 0,
        None => false,
    };
    let Some(keep) = keep.filter(|_| sound) else {
        let (extents, rows) = (command.keep_extents, command.keep_rows);
        let message = format!("there are no {rows} metachunks in extent {extents} to keep");
        return Err(Error::invalid(message).into());
    };
    let Some((last, whole)) = keep.split_last() else { return Ok(0) };
    let whole = whole.iter().fold(0u64, |sum, extent| sum.saturating_add(extent.bytes));
    Ok(whole.saturating_add(chunks::bytes(&cx.txn, last, command.keep_rows)?))
}
