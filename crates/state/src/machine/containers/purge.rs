//! Removing many versions of a container, some with each command.
//!
//! Between two commands no overwritten or deleted version may become visible. So if all versions of
//! an object are removed, the oldest goes first.

use super::{
    Context, container, event, remove,
    revisions::{Next, Object, Revisions},
};
use crate::{
    Answer, Failure, Fatal, MAX_REMOVED, Purge, PurgeCursor,
    kv::{
        self,
        container::Container,
        head::{self, Head, Versioned},
        key::Key,
    },
    read::missing_object,
};
use model::{ContainerId, ObjectName, Version, Which};
use std::ops::Bound;
use store::Read;

/// Versions that one purge or flush looks at, at most.
pub(super) const STEPS_AT_ONCE: usize = 10_000;

/// The revisions that one command removes.
#[derive(Default)]
pub(super) struct Batch {
    doomed: Vec<(ObjectName, Version)>,
    markers: u32,
    rows: u64,
}

impl Batch {
    pub(super) fn push(&mut self, object: &ObjectName, (version, head): Versioned) {
        self.rows += remove::rows_of(&head);
        self.markers += u32::from(head.is_marker());
        self.doomed.push((object.clone(), version));
    }

    pub(super) fn is_full(&self, limit: usize) -> bool {
        self.doomed.len() >= limit || self.rows > remove::ROWS_AT_ONCE
    }

    /// Removes them, and tells how many versions and how many markers they were. The container is
    /// changed, not written.
    pub(super) fn remove(
        self,
        cx: &mut Context,
        (id, container): (&ContainerId, &mut Container),
        grace: u64,
    ) -> Result<(u32, u32), Failure> {
        for (name, version) in &self.doomed {
            let mut revisions = Revisions::open(cx, container, Object { container: id, name })?;
            // A pointer of the first release is gone as soon as it is on top.
            if let Some(found) = revisions.find(cx, *version)? {
                event::removed(cx, &revisions, &found, None)?;
                revisions.take(cx, found, Next::None, grace)?;
            }
        }
        Ok((self.doomed.len() as u32 - self.markers, self.markers))
    }
}

/// Removes versions beyond so many of each object.
pub(super) fn purge(cx: &mut Context, command: &Purge) -> Result<Answer, Failure> {
    let id = &command.container;
    let mut container = container::writable(cx, id)?;
    if let (Some(object), None) = (&command.object, &command.after)
        && head::latest(&cx.txn, id, object)?.is_none()
    {
        return Err(missing_object(object, Which::Current).into());
    }
    let (batch, next) = pick(cx, command)?;
    let (versions, markers) = batch.remove(cx, (id, &mut container), command.delete_grace)?;
    if versions + markers > 0 {
        container.modified = cx.now();
        container::save(cx, id, &container)?;
    }
    Ok(Answer::Purged { versions, markers, next })
}

/// The versions to remove, and where to go on.
fn pick(cx: &Context, command: &Purge) -> Result<(Batch, Option<PurgeCursor>), Failure> {
    let (id, limit) = (&command.container, limit_of(command.limit));
    let base = match &command.object {
        Some(object) => head::versions(id, object.as_str()),
        None => head::all(id),
    };
    let from = base.clone().into_bytes().max(first_behind(id, command.after.as_ref()));
    let end = base.successor();
    let mut batch = Batch::default();
    let mut at = command.after.clone();
    // The object that was picked whole, whose rows are still ahead.
    let mut whole: Option<ObjectName> = None;
    let pairs = cx.txn.range(Bound::Included(&from), Bound::Excluded(&end), false);
    for (step, pair) in pairs.enumerate() {
        if step >= STEPS_AT_ONCE || batch.is_full(limit) {
            return Ok((batch, at));
        }
        let (key, value) = pair?;
        let object: ObjectName = head::name(&key)?.parse().map_err(|_| kv::misshapen(&key))?;
        if whole.as_ref() == Some(&object) {
            continue;
        }
        let (version, head) = (head::split(&key)?.1, kv::decode::<Head>(&key, &value)?);
        let before = at.take().filter(|at| at.object == object && at.version.is_some());
        let deleted = match head.current() {
            Some(current) => current.version.is_none().then_some(current.since),
            None => head.is_marker().then_some(head.created),
        };
        if before.is_none() && deleted.zip(command.markers_before).is_some_and(|(at, end)| at < end)
        {
            if !pick_all(cx, id, &object, limit, &mut batch)? {
                return Ok((batch, Some(PurgeCursor { object, version: None, kept: 0 })));
            }
            // Behind all its versions.
            at = Some(PurgeCursor { object: object.clone(), version: Some(Version(0)), kept: 0 });
            whole = Some(object);
            continue;
        }
        let mut kept = before.map_or(0, |at| at.kept);
        if cx.has_links() && head.pointer().is_some() {
            // It is no version; the one that it names stays current without it.
            batch.push(&object, (version, head));
        } else if !head.is_marker() {
            if kept < command.keep.max(1)
                || head.is_locked(cx.passed())
                || is_current(cx, id, &object, version)?
            {
                kept = kept.saturating_add(1);
            } else {
                batch.push(&object, (version, head));
            }
        }
        at = Some(PurgeCursor { object, version: Some(version), kept });
    }
    Ok((batch, None))
}

/// Whether the newest revision names this version as current.
fn is_current(
    cx: &Context,
    id: &ContainerId,
    object: &ObjectName,
    version: Version,
) -> Result<bool, Fatal> {
    if !cx.has_links() {
        return Ok(false);
    }
    let newest = head::latest(&cx.txn, id, object)?;
    let current = newest.and_then(|(_, newest)| newest.current().or(newest.pointer()));
    Ok(current.is_some_and(|current| current.version == Some(version)))
}

/// The first key that a purge has not looked at.
fn first_behind(id: &ContainerId, after: Option<&PurgeCursor>) -> Vec<u8> {
    match after {
        None => Vec::new(),
        Some(PurgeCursor { object, version: None, .. }) => {
            head::versions(id, object.as_str()).into_bytes()
        }
        Some(PurgeCursor { object, version: Some(version), .. }) => {
            head::key(id, object.as_str(), *version).u8(0).into_bytes()
        }
    }
}

/// Picks all versions of an object, the oldest first. False if some are left. A version that is
/// locked stays, and so do the newer ones.
fn pick_all(
    cx: &Context,
    id: &ContainerId,
    object: &ObjectName,
    limit: usize,
    batch: &mut Batch,
) -> Result<bool, Fatal> {
    for versioned in oldest_first(cx, &head::versions(id, object.as_str()), None) {
        let (object, versioned) = versioned?;
        if versioned.1.is_locked(cx.passed()) {
            return Ok(true);
        }
        if batch.is_full(limit) {
            return Ok(false);
        }
        batch.push(&object, versioned);
    }
    Ok(true)
}

/// Versions under some prefix of keys, from the last one to the first: of each object the oldest
/// first. With `after`, only those that follow this key in that order.
pub(super) fn oldest_first<'a>(
    cx: &'a Context,
    base: &Key,
    after: Option<Key>,
) -> impl Iterator<Item = Result<(ObjectName, Versioned), Fatal>> + use<'a> {
    let end = after.map_or_else(|| base.clone().successor(), Key::into_bytes);
    let range = (Bound::Included(base.as_bytes()), Bound::Excluded(&end[..]));
    cx.txn.range(range.0, range.1, true).map(|pair| {
        let (key, value) = pair?;
        let object = head::name(&key)?.parse().map_err(|_| kv::misshapen(&key))?;
        Ok((object, (head::split(&key)?.1, kv::decode(&key, &value)?)))
    })
}

/// How many versions a command may remove.
pub(super) fn limit_of(asked: u32) -> usize {
    asked.clamp(1, MAX_REMOVED) as usize
}
