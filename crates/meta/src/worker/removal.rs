//! Removes permanently lost volumes from the cluster, once no chunk map references them.

use super::PartitionLeader;
use model::{Administrative, Error, Volume, Worker, clock::is_future, level};
use state::{Command, Date, VolumeMark};
use std::time::Duration;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Interval between checks of the volumes.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// How long a volume that is out must have been down, so that a restart of its server does not remove it.
const OUT_PERIOD: Duration = Duration::from_hours(1);

pub(super) struct RemovalWorker {
    pub(super) leader: PartitionLeader,
}

impl BackgroundTask for RemovalWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let node = &self.leader.node;
        let is_misdated = |volume: &&Volume| {
            let is_ahead = volume.standing.down_since.is_some_and(|at| is_future(at, node.now()));
            is_ahead && volume.exists() && !volume.is_paused(node.time())
        };
        if self.leader.partition.feature_level() >= level::DATES {
            // Any change of a volume corrects the time since when it is down.
            for volume in node.registry.logged_map()?.volumes.iter().filter(is_misdated) {
                let mark = VolumeMark::Pause(0);
                self.leader.propose(Command::MarkVolume { volume: volume.id, mark }).await?;
            }
        }
        // Even by a trusted clock: after a downtime, the volumes need time to come back.
        if self.leader.partition.recent_clock_jump(node.now()).is_some() {
            return Ok(NextStep::Wait(CHECK_INTERVAL));
        }
        let period = node.worker_period(Worker::Removal);
        let removable_since = |volume: &Volume| {
            let is_out = volume.administrative == Administrative::Out;
            let wait = if is_out { period.min(OUT_PERIOD) } else { period };
            let is_overdue =
                |since: &u64| Date::from_micros(node.time()) >= Date::from_micros(*since) + wait;
            let is_removable = volume.exists() && !volume.is_paused(node.time());
            volume.standing.down_since.filter(|since| is_removable && is_overdue(since))
        };
        if !node
            .registry
            .logged_map()?
            .volumes
            .iter()
            .any(|volume| removable_since(volume).is_some())
        {
            return Ok(NextStep::Wait(CHECK_INTERVAL));
        }
        let survey = node.survey().await?;
        let mut removable = survey
            .map
            .volumes
            .iter()
            .filter_map(|volume| Some((volume.id, removable_since(volume)?)));
        // One at a time: each removal leaves fewer volumes for the policies.
        let Some((volume, down_since)) = removable.find(|(id, _)| survey.may_forget(*id)) else {
            return Ok(NextStep::Wait(CHECK_INTERVAL));
        };
        self.leader
            .propose(Command::MarkVolume { volume, mark: VolumeMark::Remove { down_since } })
            .await?;
        tracing::info!(%volume, "removed a lost volume that no object references");
        Ok(NextStep::More)
    }
}
