//! Removes orphan parts: those of aborted multipart uploads and deleted versions, and those that a completion omitted.
//! Their chunks enter the deletion queue.

use super::{IDLE, PartitionLeader, deletion::SHORT_GRACE, internal_error};
use model::{BlobId, Error};
use state::{Command, LogTime, RemoveParts, read};
use work::{BackgroundTask, NextStep, WorkMeter};

/// Queue entries per step, not counting those that wait for readers.
const BATCH: usize = 250;

pub(super) struct PartsWorker {
    leader: PartitionLeader,
    /// No entry is due before this log time, so a scan need not step over the tombstones of removed entries.
    from: LogTime,
}

impl PartsWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self { leader, from: LogTime::MIN }
    }
}

impl BackgroundTask for PartsWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let (log_time, first) = {
            let view = partition.local_view();
            let log_time = read::status(&*view).map_err(internal_error)?.log_time;
            (log_time, read::earliest_orphan_due(&*view, self.from).map_err(internal_error)?)
        };
        // Later entries are due at log time or after it.
        self.from = first.unwrap_or(log_time).min(log_time);
        let Some(first) = first else { return Ok(IDLE) };
        let mut upto = self.leader.log_time().max(log_time);
        let is_full = node.is_full();
        if is_full {
            upto = upto + node.config.delete_grace.saturating_sub(SHORT_GRACE);
        }
        let is_being_read = |id: &BlobId| !is_full && node.downloads.delays_deletion(id);
        let Some(command) =
            next_removable_span(&*partition.local_view(), first, upto, is_being_read)?
        else {
            return Ok(IDLE);
        };
        self.leader.propose(Command::RemoveParts(command)).await?;
        Ok(NextStep::More)
    }
}

/// The first span of the queue between `from` and `upto` in which no upload is being read. A command selects entries by
/// time, so uploads with the same due time wait together.
fn next_removable_span(
    view: &dyn kvstore::Read,
    from: LogTime,
    upto: LogTime,
    is_being_read: impl Fn(&BlobId) -> bool,
) -> Result<Option<RemoveParts>, Error> {
    let (mut times, mut last_read) = (Vec::new(), None);
    for entry in read::orphan_parts(view, from) {
        let (due, upload) = entry.map_err(internal_error)?;
        if due > upto || (times.len() >= BATCH && times.last() != Some(&due)) {
            break;
        }
        if is_being_read(&BlobId(upload.0)) {
            last_read = Some(due);
            times.retain(|time| *time != due);
            if !times.is_empty() {
                break;
            }
        } else if last_read != Some(due) {
            times.push(due);
        }
    }
    Ok(times.first().zip(times.last()).map(|(&from, &upto)| RemoveParts { from, upto }))
}
