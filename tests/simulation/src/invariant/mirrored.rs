//! 26. A replica has everything that its source reports as sent.
//!
//! Checked after every log entry of either site. An object whose status is `COMPLETED` is equal at the replica. If either
//! site reports "complete up to" a time, each version at the replica is as the source had it then or later.

use crate::sites::bucket::{BucketState, Objects, Timeline};

/// Checks a bucket, if it is a replica. `source` is `None` if the source's status cannot be trusted.
pub fn check(
    source: Option<&BucketState>,
    timeline: &Timeline,
    target: &BucketState,
) -> Option<String> {
    // Until the next session, the replica's own time is about the discarded history, whose clock may have been ahead.
    let status = source.and_then(|source| source.source.as_ref());
    if status.is_some_and(|status| status.discard && status.peer.is_none()) {
        return None;
    }
    let source = source.filter(|source| source.is_mirrored_to(target));
    let at_source = source.and_then(|source| source.source.as_ref()?.complete_up_to);
    let time = target.replica.as_ref()?.complete_up_to.max(at_source);
    let incomplete = time.and_then(|time| check_time(time, timeline, &target.objects));
    incomplete.or_else(|| check_names(source?, &target.objects))
}

fn check_names(source: &BucketState, replica: &Objects) -> Option<String> {
    let name = source.completed.iter().find(|name| source.objects[*name] != replica[*name])?;
    let (original, copy) = (&source.objects[name], &replica[name]);
    let on = original.differences(copy).pop_last().flatten();
    let (original, copy) = (original.describe(on), copy.describe(on));
    Some(format!("{name} is COMPLETED with {original}, but the replica has {copy}"))
}

fn check_time(time: u64, timeline: &Timeline, replica: &Objects) -> Option<String> {
    let states = &timeline[timeline.iter().rposition(|(since, _)| *since <= time)?..];
    replica.iter().find_map(|(name, copy)| {
        let then = &states[0].1[name];
        let is_stale = |on: &_| !states.iter().any(|(_, later)| later[name].explains(copy, *on));
        let on = then.differences(copy).into_iter().find(is_stale)?;
        let (then, copy) = (then.describe(on), copy.describe(on));
        Some(format!("complete up to {time}, when {name} had {then}, but the replica has {copy}"))
    })
}
