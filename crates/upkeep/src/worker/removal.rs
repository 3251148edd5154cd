//! Removes permanently lost volumes from the cluster, once no chunk map references them.

use meta::{Node, upkeep::PartitionLeader};
use model::{Administrative, Error, Volume, Worker, clock::is_future};
use state::{Command, Date, VolumeMark};
use std::time::Duration;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Interval between checks of the volumes.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A volume that is marked out is removed once it has been down for this long, or for the worker's period if that is
/// shorter. The wait keeps a restart of its server from removing the volume.
const OUT_PERIOD: Duration = Duration::from_hours(1);

pub(super) struct RemovalWorker {
    pub(super) leader: PartitionLeader,
}

impl BackgroundTask for RemovalWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let node = &self.leader.node;
        self.correct_future_dates().await?;
        // Wait after any jump of the clock, even of a trusted clock: the jump may be a downtime of the cluster, and the
        // volumes then need time to come back.
        if self.leader.partition.recent_clock_jump(node.now()).is_some() {
            return Ok(NextStep::Wait(CHECK_INTERVAL));
        }
        let period = node.worker_period(Worker::Removal);
        let is_overdue = |volume: &Volume| overdue_down_since(node, volume, period).is_some();
        if !node.registry.logged_map()?.volumes.iter().any(is_overdue) {
            return Ok(NextStep::Wait(CHECK_INTERVAL));
        }
        let survey = node.survey().await?;
        let removable = survey.map.volumes.iter().find_map(|volume| {
            let down_since = overdue_down_since(node, volume, period)?;
            survey.may_forget(volume.id).then_some((volume.id, down_since))
        });
        // One at a time: each removal leaves fewer volumes for the policies.
        let Some((volume, down_since)) = removable else {
            return Ok(NextStep::Wait(CHECK_INTERVAL));
        };
        self.leader
            .propose(Command::MarkVolume { volume, mark: VolumeMark::Remove { down_since } })
            .await?;
        tracing::info!(%volume, "removed a lost volume that no object references");
        Ok(NextStep::More)
    }
}

impl RemovalWorker {
    /// Corrects the volumes that are recorded as down since a time in the future.
    async fn correct_future_dates(&self) -> Result<(), Error> {
        let node = &self.leader.node;
        for volume in &node.registry.logged_map()?.volumes {
            let is_ahead = volume.standing.down_since.is_some_and(|at| is_future(at, node.now()));
            if is_ahead && volume.exists() && !volume.is_paused(node.time()) {
                // Any change of a volume corrects its `down_since`, and an empty pause has no other effect.
                let mark = VolumeMark::Pause(0);
                self.leader.propose(Command::MarkVolume { volume: volume.id, mark }).await?;
            }
        }
        Ok(())
    }
}

/// The time at which a volume went down. `None` unless it has been down long enough to be removed, and is not paused.
fn overdue_down_since(node: &Node, volume: &Volume, period: Duration) -> Option<u64> {
    if !volume.exists() || volume.is_paused(node.time()) {
        return None;
    }
    let down_since = volume.standing.down_since?;
    let is_out = volume.administrative == Administrative::Out;
    let wait = if is_out { period.min(OUT_PERIOD) } else { period };
    let is_overdue = Date::from_micros(node.time()) >= Date::from_micros(down_since) + wait;
    is_overdue.then_some(down_since)
}
