//! Removes orphan parts: those of aborted multipart uploads and deleted versions, and those that a completion omitted.
//!
//! Uploads with orphan parts wait in a queue, ordered by the time at which the parts are due for removal. The chunks of
//! removed parts enter the deletion queue.

use super::{IDLE, PartitionLeader, deletion::SHORT_GRACE, internal_error};
use model::{BlobId, Error};
use state::{Command, LogTime, RemoveParts, read};
use work::{BackgroundTask, NextStep, WorkMeter};

/// Queue entries per step, not counting those that wait for readers.
const BATCH: usize = 250;

pub(super) struct PartsWorker {
    leader: PartitionLeader,
    /// No entry is due before this log time, so a scan need not step over the tombstones of removed entries.
    scan_from: LogTime,
}

impl PartsWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self { leader, scan_from: LogTime::MIN }
    }
}

impl BackgroundTask for PartsWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let view = partition.local_view();
        let log_time = read::status(&*view).map_err(internal_error)?.log_time;
        let first_due =
            read::earliest_orphan_due(&*view, self.scan_from).map_err(internal_error)?;
        drop(view);
        // The next scan must also find the entries that are queued from now on, which are due at `log_time` or later.
        self.scan_from = first_due.unwrap_or(log_time).min(log_time);
        let Some(first_due) = first_due else { return Ok(IDLE) };

        let mut upto = self.leader.log_time().max(log_time);
        // While storage is full, free space matters more than reads in progress. Parts are then removed before they
        // are due, so that their grace period shrinks to `SHORT_GRACE`, and no download delays them.
        let is_storage_full = node.is_full();
        if is_storage_full {
            upto = upto + node.config.delete_grace.saturating_sub(SHORT_GRACE);
        }
        let waits_for_reader = |id: &BlobId| !is_storage_full && node.downloads.delays_deletion(id);
        let span =
            next_removable_span(&*partition.local_view(), first_due, upto, waits_for_reader)?;
        let Some(command) = span else { return Ok(IDLE) };
        self.leader.propose(Command::RemoveParts(command)).await?;
        Ok(NextStep::More)
    }
}

/// The command for the first span of due times between `from` and `upto` in which no upload waits for a reader.
///
/// A command selects entries by their due time, so uploads with the same due time are removed together or not at all.
fn next_removable_span(
    view: &dyn kvstore::Read,
    from: LogTime,
    upto: LogTime,
    waits_for_reader: impl Fn(&BlobId) -> bool,
) -> Result<Option<RemoveParts>, Error> {
    // The due time of each upload in the span.
    let mut span = Vec::new();
    // The due time of the last upload that waits for a reader.
    let mut blocked_time = None;
    for entry in read::orphan_parts(view, from) {
        let (due, upload) = entry.map_err(internal_error)?;
        let begins_next_batch = span.len() >= BATCH && span.last() != Some(&due);
        if due > upto || begins_next_batch {
            break;
        }
        if waits_for_reader(&BlobId(upload.0)) {
            blocked_time = Some(due);
            span.retain(|time| *time != due);
            // A span has no gaps, so it either ends before the blocked time or begins after it.
            if !span.is_empty() {
                break;
            }
        } else if blocked_time != Some(due) {
            span.push(due);
        }
    }
    let (Some(&first), Some(&last)) = (span.first(), span.last()) else { return Ok(None) };
    Ok(Some(RemoveParts { from: first, upto: last }))
}
