//! Records this node's clock in the logs of the partitions that it leads.
//!
//! Every log entry carries a date. If the last date is too far from the clock, the leader appends an empty entry. The
//! leader also confirms a step of the clock, if the other nodes agree with the clock or the clock is trusted.
//!
//! A *step* is a jump of the clock. Retentions, lifecycle rules and expiries ignore a step ahead until it is confirmed,
//! so that a wrong clock deletes nothing.

pub(super) mod overdue;

use crate::{
    consensus::partition::{Partition, RequestError},
    node::Node,
};
use state::Command;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub async fn run(node: Node) {
    loop {
        for partition in node.partitions.values() {
            if partition.is_leader()
                && let Err(error) = follow_clock(&node, partition).await
            {
                let error = model::Error::from(error);
                tracing::debug!(%error, partition = %partition.id(), "cannot record the clock");
            }
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn follow_clock(node: &Node, partition: &Partition) -> Result<(), RequestError> {
    if partition.has_outdated_date(node.now()) {
        // This command changes nothing but the date.
        let command = Command::OutboxDelivered { indexes: Vec::new() };
        partition.propose(node.now(), None, command).await?;
    }
    if partition.can_confirm_clock(node.now()) {
        partition.confirm_clock(node.now(), None).await?;
    }
    Ok(())
}
