//! Removes the parts of aborted uploads and of versions that are gone, and those that a completion
//! left out. Their chunks enter the deletion queue.

use super::{IDLE, Lead, deletion::SHORT_GRACE, failed};
use model::Error;
use state::{Command, RemoveParts, read};
use work::{Meter, Next, Work};

pub(super) struct Parts {
    lead: Lead,
    /// No entry is due before this log time: the store need not step over those that were removed.
    from: u64,
}

impl Parts {
    pub(super) fn new(lead: Lead) -> Self {
        Self { lead, from: 0 }
    }
}

impl Work for Parts {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        let Lead { node, partition } = &self.lead;
        let (log_time, first) = {
            let view = partition.local();
            let log_time = read::status(&*view).map_err(failed)?.log_time;
            (log_time, read::first_leftover(&*view, self.from).map_err(failed)?)
        };
        // Later entries are due at log time or after it.
        self.from = first.unwrap_or(log_time).min(log_time);
        let Some(first) = first else { return Ok(IDLE) };
        let mut upto = self.lead.log_time().max(log_time);
        if node.is_full() {
            upto += node.0.config.delete_grace.saturating_sub(SHORT_GRACE).as_micros() as u64;
        }
        if first > upto {
            return Ok(IDLE);
        }
        self.lead.propose(Command::RemoveParts(RemoveParts { from: first, upto })).await?;
        Ok(Next::More)
    }
}
