//! Small contents: they begin to wait, leave their places, or get chunks of their own.

use super::{
    Context,
    extents::{self, Place},
    pack, revisions,
};
use crate::{
    Answer, Failure, Fatal, Unpack,
    kv::{
        self,
        head::{self, Body, Head},
        waiting::{self, MIN_WEIGHT, Waiting},
    },
};
use model::{Error, ErrorKind, MAX_SMALL_BYTES, SmallBytes, SmallPlace, Subject};

/// Keeps the bytes of a new version, and returns the body of its head. An empty content does not wait.
pub(super) fn write(cx: &mut Context, place: Place, bytes: &SmallBytes) -> Result<Body, Failure> {
    let size = bytes.len() as u64;
    if size > MAX_SMALL_BYTES {
        let message = format!(
            "a small content has at most {MAX_SMALL_BYTES} bytes, not {size}: store it as chunks"
        );
        return Err(Error::invalid(message).into());
    }
    if size == 0 {
        return Ok(Body::Extents(Vec::new()));
    }
    let number = cx.partition.sequence();
    let record = Waiting {
        container: *place.container,
        object: place.object.clone(),
        version: place.version,
        since: cx.now(),
        reserved: None,
        size: bytes.len(),
        bytes: bytes.clone(),
    };
    kv::put(&mut cx.txn, waiting::key(number), &record)?;
    let counters = &mut cx.partition.small;
    if counters.waiting == 0 {
        counters.lowest_waiting = number;
    }
    counters.waiting += 1;
    counters.waiting_bytes += size;
    counters.waiting_weight += size.max(MIN_WEIGHT);
    Ok(Body::Waiting { number })
}

/// Takes the content of a head out of its place, if it is small. The caller changes or removes the head.
pub(super) fn release(cx: &mut Context, head: &Head, grace: u64) -> Result<(), Failure> {
    match head.small_place() {
        None => {}
        Some(SmallPlace::Packed { pack, .. }) => pack::release(cx, &pack, head.size, grace)?,
        Some(SmallPlace::Waiting { number }) => {
            cx.txn.delete(waiting::key(number).into_bytes());
            let counters = &mut cx.partition.small;
            counters.waiting = counters.waiting.saturating_sub(1);
            counters.waiting_bytes = counters.waiting_bytes.saturating_sub(head.size);
            counters.waiting_weight =
                counters.waiting_weight.saturating_sub(head.size.max(MIN_WEIGHT));
        }
    }
    Ok(())
}

/// As [`release`], for a content that lives on. Backups of the metadata still name its old pack.
pub(super) fn move_out(cx: &mut Context, head: &Head, grace: u64) -> Result<(), Failure> {
    if let Body::Packed { pack, .. } = &head.body {
        pack::keep(cx, pack, grace)?;
    }
    release(cx, head, grace)
}

/// Notes the lowest number that waits, so that later scans begin behind the removed records.
pub(super) fn note_lowest(cx: &mut Context) -> Result<(), Fatal> {
    let first = waiting::after(&cx.txn, &cx.partition.small, 0).next().transpose()?;
    if let Some((number, _)) = first {
        cx.partition.small.lowest_waiting = number;
    }
    Ok(())
}

pub(super) fn unpack(cx: &mut Context, command: &Unpack) -> Result<Answer, Failure> {
    let (place, blob) = (Place::from(&command.from), command.extent.blob);
    let Some(head) = head::at_place(&cx.txn, &command.from)? else {
        let message =
            format!("the content of object {} was moved or removed meanwhile", place.object);
        return Err(Error::new(ErrorKind::Conflict, Subject::Object, message).into());
    };
    let extent = [command.extent.clone().into()];
    let added = extents::check_content(cx, place.container, &blob, &extent, head.size)?;
    move_out(cx, &head, command.delete_grace)?;
    let body = Body::Extents(extents::write(cx, place, &[], &added)?);
    revisions::rewrite(cx, place, &Head { blob, body, ..head })?;
    Ok(Answer::Done)
}
