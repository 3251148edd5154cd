//! Comparisons of a whole source container with its replication target, which queue the names that differ.
//!
//! A gateway compares one range of names after another. In the source's record, `comparison` is the running comparison
//! and `compared` the last finished one. `reset` is when the target's contents last became unknown.
//!
//! Normally the target lacks only the changes made since a name was queued. That does not hold for a name queued at
//! `unproven` or earlier. While such a name waits, no time is reported up to which the target has every change.

use crate::{
    Fatal, LogTime,
    kv::replication::{queue, source::SourceRecord},
    machine::ApplyContext,
};
use model::{ComparedRange, Comparison, ContainerId};

/// Maximum number of differing names that a comparison keeps.
const MAX_LISTED_NAMES: usize = 20;

/// Starts an *initial* comparison: nothing is known about the target's contents until it ends.
pub(super) fn start_initial(cx: &ApplyContext, record: &mut SourceRecord) {
    record.reset = cx.log_time();
    record.compared = None;
    let mut comparison = new_comparison(cx);
    comparison.initial = true;
    record.comparison = Some(comparison);
}

/// Starts a comparison, in place of a running one. If that one is initial, so is the new one.
pub(super) fn start(cx: &ApplyContext, record: &mut SourceRecord) {
    let mut comparison = new_comparison(cx);
    comparison.initial = record.initial().is_some();
    record.comparison = Some(comparison);
}

fn new_comparison(cx: &ApplyContext) -> Comparison {
    Comparison { number: cx.index, started: cx.log_time().as_micros(), ..Default::default() }
}

/// Queues the differing names of a range, and adds the range to the running comparison.
pub(super) fn record_range(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &mut SourceRecord,
    range: &ComparedRange,
) -> Result<(), Fatal> {
    let now = cx.log_time();
    let features = cx.features();
    for name in &range.differing {
        queue::push(&mut cx.txn, (id, name), None, now, cx.index, features)?;
        // The name is queued only now, but the target may lack much older changes.
        record.unproven = now;
    }
    let Some(comparison) = &mut record.comparison else { return Ok(()) };
    comparison.differing += range.differing.len() as u64;
    comparison.names.extend_from_slice(&range.differing);
    comparison.names.truncate(MAX_LISTED_NAMES);

    // If the range is from an earlier comparison, which this one has replaced, only its differing names count.
    if comparison.number != range.number {
        return Ok(());
    }
    comparison.versions = comparison.versions.saturating_add(range.versions);
    comparison.skipped = comparison.skipped.saturating_add(range.skipped);
    comparison.extra = comparison.extra.saturating_add(range.extra);
    if range.cursor.is_some() {
        comparison.cursor.clone_from(&range.cursor);
    }
    if range.ended {
        finish(record, now);
    }
    Ok(())
}

/// Ends the running comparison, and with it an operator's permission to discard the target's data.
fn finish(record: &mut SourceRecord, now: LogTime) {
    let Some(mut comparison) = record.comparison.take() else { return };
    if comparison.initial {
        // The target may lack older versions of the queued names, which the comparison left out.
        record.unproven = now;
    }
    comparison.ended = Some(now.as_micros());
    comparison.cursor = None;
    record.compared = Some(comparison);
    record.discard = false;
}
