//! Lets the membership workers wait for a change of the layout (the replica sets and the partitions assigned to them),
//! and log each reason for a wait only once.

use crate::node::Node;
use model::SetLayout;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout_at};
use work::NextStep;

impl Node {
    /// Waits until the layout meets a condition. Sets no timer, so a node at rest does not wake up.
    pub(crate) async fn wait_until_layout(&self, is_met: fn(&SetLayout) -> bool) {
        let mut applied = self.directory().watch_applied();
        while !self.registry.layout().is_ok_and(|layout| is_met(&layout)) {
            if applied.changed().await.is_err() {
                // The node is closing, and ends its workers.
                std::future::pending::<()>().await;
            }
        }
    }

    /// Waits until the layout's epoch differs from `epoch`, but at most for `limit`.
    pub(super) async fn wait_for_layout(&self, epoch: u64, limit: Duration) -> NextStep {
        let deadline = Instant::now() + limit;
        let mut applied = self.directory().watch_applied();
        while self.registry.layout().is_ok_and(|layout| layout.epoch == epoch) {
            let has_applied = matches!(timeout_at(deadline, applied.changed()).await, Ok(Ok(())));
            if !has_applied {
                // If the replica has closed, `changed` fails at once, and the caller must not spin.
                sleep_until(deadline).await;
                break;
            }
        }
        NextStep::Wait(Duration::ZERO)
    }
}

/// What a worker last logged that it waits for.
#[derive(Default)]
pub(super) struct LoggedReason(Option<String>);

impl LoggedReason {
    /// Records a reason, and returns whether it differs from the previous one.
    pub(super) fn update(&mut self, reason: &str) -> bool {
        let previous = self.0.replace(reason.to_owned());
        previous.as_deref() != Some(reason)
    }
}
