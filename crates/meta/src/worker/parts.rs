//! Removes the parts of aborted uploads and of versions that are gone, and those that a completion
//! left out. Their chunks enter the deletion queue.

use super::deletion::SHORT_GRACE;
use crate::{
    node::Node,
    partition::{Partition, Refusal},
};
use model::Error;
use state::{Command, RemoveParts, read};
use std::time::Duration;

/// How often the queue is looked at.
const EVERY: Duration = Duration::from_secs(1);

pub async fn run(node: Node, partition: Partition) {
    // No entry is due before this log time: the store need not step over those that were removed.
    let mut from = 0;
    loop {
        tokio::time::sleep(EVERY).await;
        while partition.leads() {
            match round(&node, &partition, &mut from).await {
                Ok(true) => {}
                Ok(false) => break,
                Err(refusal) => {
                    tracing::debug!(partition = %partition.id(), ?refusal, "removal of parts waits");
                    break;
                }
            }
        }
    }
}

/// Proposes one command; false if nothing is due.
async fn round(node: &Node, partition: &Partition, from: &mut u64) -> Result<bool, Refusal> {
    let (log_time, first) = {
        let view = partition.local();
        let failed = |failure: state::Failure| Error::internal(failure.to_string());
        let log_time = read::status(&*view).map_err(failed)?.log_time;
        (log_time, read::first_leftover(&*view, *from).map_err(failed)?)
    };
    // Later entries are due at log time or after it.
    *from = first.unwrap_or(log_time).min(log_time);
    let Some(first) = first else { return Ok(false) };
    let mut upto = partition.time(node.now()).max(log_time);
    if node.is_full() {
        upto += node.0.config.delete_grace.saturating_sub(SHORT_GRACE).as_micros() as u64;
    }
    if first > upto {
        return Ok(false);
    }
    let command = Command::RemoveParts(RemoveParts { from: first, upto });
    partition.propose(node.now(), None, command).await?;
    Ok(true)
}
