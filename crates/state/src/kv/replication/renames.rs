//! The order of renamed names in a source's queue: an old name *waits* until its object's new name has been sent.
//! Otherwise the target would lose the object for a while, or for good in a failover.
//!
//! The pointers of both names refer to each other. A name waits for at most one other, and at most one waits for it, so
//! they form *chains*, as when `log` waits for `log.1`, and that for `log.2`. No chain is a cycle.

use super::queue::{self, ChangePointer, Queue};
use crate::{Fatal, txn::Txn};
use kvstore::Read;
use model::{ContainerId, ObjectName, ReplicationFailure};
use serde::{Deserialize, Serialize};

/// Maximum number of names in a chain. Each needs a round of the job.
const MAX_CHAIN: usize = 100;

/// How often a name waits before it has to be sent. A temporary name that is renamed all the time would never be.
const MAX_WAITS: u8 = 3;

/// A queued name's part in renames.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Renames {
    /// The name for which this one waits.
    new_name: Option<ObjectName>,
    /// The name that waits for this one, and the log index of the rename.
    old_name: Option<(ObjectName, u64)>,
    /// How many waits have ended since this name was last sent.
    waits: u8,
}

/// A direction along a chain.
#[derive(Clone, Copy)]
enum Direction {
    /// To the names that are sent earlier.
    Awaited,
    /// To the names that are sent later.
    Waiting,
}

impl Renames {
    fn next(&self, direction: Direction) -> Option<&ObjectName> {
        match direction {
            Direction::Awaited => self.new_name.as_ref(),
            Direction::Waiting => self.old_name.as_ref().map(|(name, _)| name),
        }
    }

    fn previous(&self, direction: Direction) -> Option<&ObjectName> {
        match direction {
            Direction::Awaited => self.next(Direction::Waiting),
            Direction::Waiting => self.next(Direction::Awaited),
        }
    }
}

/// Records a rename whose command has just queued both names. Does nothing in a container without a rule.
pub(crate) fn record(
    txn: &mut Txn,
    id: &ContainerId,
    from: &ObjectName,
    to: &ObjectName,
) -> Result<(), Fatal> {
    let Some(source) = queue::pointer(txn, id, from)? else { return Ok(()) };
    let mut queue = Queue::read(txn, id)?;
    // The rename has replaced the object for which that name waited.
    detach(txn, &mut queue, (id, to))?;
    // A name that waits has not been sent since it lost its object, so the target lacks any later one.
    let may_wait = source.renames.new_name.is_none() && source.renames.waits < MAX_WAITS;
    // If the last rename of the object is unsent too, the target still has it under the name before.
    let old_name = detach(txn, &mut queue, (id, from))?.or(may_wait.then(|| from.clone()));
    if let Some(old_name) = old_name
        && can_join(txn, id, &old_name, to)?
    {
        change(txn, &mut queue, (id, &old_name), |old| old.renames.new_name = Some(to.clone()))?;
        change(txn, &mut queue, (id, to), |new| {
            new.renames.old_name = Some((old_name, source.stamp));
        })?;
    }
    queue.save(txn, id)
}

/// Whether `old_name` can wait for `new_name`. Of two objects that have swapped names, one has to go first.
fn can_join(
    view: &dyn Read,
    id: &ContainerId,
    old_name: &ObjectName,
    new_name: &ObjectName,
) -> Result<bool, Fatal> {
    let ahead = follow(view, id, new_name, Direction::Awaited)?;
    let behind = follow(view, id, old_name, Direction::Waiting)?;
    let is_cycle = old_name == new_name || ahead.contains(old_name);
    Ok(!is_cycle && ahead.len() + behind.len() + 2 <= MAX_CHAIN)
}

/// Notes that a name was sent as the command with log index `stamp` left it, or later. Call it while the name is queued.
pub(crate) fn note_sent(
    txn: &mut Txn,
    queue: &mut Queue,
    (id, name): (&ContainerId, &ObjectName),
    stamp: u64,
) -> Result<(), Fatal> {
    let Some(ChangePointer { renames, .. }) = queue::pointer(txn, id, name)? else { return Ok(()) };
    if renames.waits > 0 {
        change(txn, queue, (id, name), |sent| sent.renames.waits = 0)?;
    }
    let has_sent_rename = renames.old_name.is_some_and(|(_, renamed)| renamed <= stamp);
    if has_sent_rename && let Some(old_name) = detach(txn, queue, (id, name))? {
        change(txn, queue, (id, &old_name), |old| {
            old.renames.waits = old.renames.waits.saturating_add(1);
        })?;
    }
    Ok(())
}

/// Moves the names that wait for a failed one aside with it, so that they hold up no others.
pub(crate) fn note_failure(
    txn: &mut Txn,
    queue: &mut Queue,
    (id, name): (&ContainerId, &ObjectName),
    failure: &ReplicationFailure,
) -> Result<(), Fatal> {
    let message = format!("was renamed, and waits until {name} can be sent");
    let mut shared = ReplicationFailure::new(failure.reason, &message);
    (shared.time, shared.attempts) = (failure.time, failure.attempts);
    for old_name in follow(txn, id, name, Direction::Waiting)? {
        change(txn, queue, (id, &old_name), |old| old.failure = Some(shared.clone()))?;
    }
    Ok(())
}

/// The name that must be sent first, if this one waits.
pub(crate) fn first_to_send(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
) -> Result<Option<ObjectName>, Fatal> {
    Ok(follow(view, id, name, Direction::Awaited)?.pop())
}

/// Ends the wait for a name. Returns the name that has waited, which is pending now.
fn detach(
    txn: &mut Txn,
    queue: &mut Queue,
    (id, name): (&ContainerId, &ObjectName),
) -> Result<Option<ObjectName>, Fatal> {
    let Some(old_name) = follow(txn, id, name, Direction::Waiting)?.into_iter().next() else {
        return Ok(None);
    };
    change(txn, queue, (id, name), |new| new.renames.old_name = None)?;
    change(txn, queue, (id, &old_name), |old| {
        old.renames.new_name = None;
        old.failure = None;
    })?;
    Ok(Some(old_name))
}

/// The names of a chain that follow `name` in one direction. A reference counts only if it is mutual, because a queue
/// that is being cleared loses its names in any order.
fn follow(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    direction: Direction,
) -> Result<Vec<ObjectName>, Fatal> {
    let mut names = Vec::new();
    let Some(mut pointer) = queue::pointer(view, id, name)? else { return Ok(names) };
    while let Some(next_name) = pointer.renames.next(direction).cloned()
        && let Some(next) = queue::pointer(view, id, &next_name)?
        && next.renames.previous(direction) == Some(names.last().unwrap_or(name))
    {
        names.push(next_name);
        pointer = next;
    }
    Ok(names)
}

/// Changes the pointer of a queued name.
fn change(
    txn: &mut Txn,
    queue: &mut Queue,
    at: (&ContainerId, &ObjectName),
    edit: impl FnOnce(&mut ChangePointer),
) -> Result<(), Fatal> {
    let Some(mut pointer) = queue.take(txn, at)? else { return Ok(()) };
    edit(&mut pointer);
    queue.insert(txn, at, &pointer)
}
