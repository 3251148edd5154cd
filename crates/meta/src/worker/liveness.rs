//! Records in the directory when a volume goes down or comes up.

use super::PartitionLeader;
use futures::future::join_all;
use model::Error;
use state::Command;
use std::time::Duration;
use transport::load::Stopwatch;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Interval between checks of the heartbeats.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct LivenessWorker {
    leader: PartitionLeader,
    leading_since: Stopwatch,
}

impl LivenessWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self { leader, leading_since: Stopwatch::start() }
    }
}

impl BackgroundTask for LivenessWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let leader = &self.leader;
        let changes = leader.node.registry.liveness_changes(self.leading_since)?;
        // Propose all changes together, for one log sync. Proposed one by one on a slow disk, the last would be
        // outdated.
        let proposals = changes.into_iter().map(|(volume, liveness)| {
            match liveness {
                model::Liveness::Down => {
                    tracing::warn!(%volume, "a volume stopped responding and is marked down");
                }
                model::Liveness::Up => {
                    tracing::info!(%volume, "a volume responds again and is marked up")
                }
            }
            leader.propose(Command::SetLiveness { volume, liveness })
        });
        for outcome in join_all(proposals).await {
            outcome?;
        }
        leader.node.pause(CHECK_INTERVAL).await;
        Ok(NextStep::Wait(Duration::ZERO))
    }
}
