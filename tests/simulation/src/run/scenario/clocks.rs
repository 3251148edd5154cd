//! The scenario of clocks: those of all metadata nodes are wrong for a moment, and then right again.

use super::{START_TIMEOUT, ScenarioRunner};
use crate::{cluster::ClusterSize, random::Rng};
use std::time::Duration;

const HOUR: u64 = 3600 * 1_000_000;

pub(super) fn cluster_size(rng: &mut Rng) -> ClusterSize {
    let metas = if rng.one_in(4) { 3 } else { 1 };
    ClusterSize { metas, volumes: vec![4], gateways: 0 }
}

impl ScenarioRunner<'_, '_> {
    pub(super) fn set_clocks_wrong_and_right(&mut self) -> Result<(), String> {
        let observer = self.cluster.context.observer.clone();
        let witness = observer.clone();
        self.run_operator_task("the first writes", |worker| async move {
            worker.create_dated_containers().await?;
            worker.write_with_right_clocks(&witness).await
        })?;

        let error = match self.rng.below(3) {
            0 => 8 * HOUR,
            1 => 10 * 365 * 24 * HOUR,
            _ => self.rng.within(HOUR..1000 * HOUR),
        };
        let is_behind = self.rng.one_in(3);
        self.set_clocks(if is_behind { -(error as i64) } else { error as i64 })?;
        let witness = observer.clone();
        self.run_operator_task("writes with wrong clocks", |worker| async move {
            worker.write_with_wrong_clocks(&witness).await
        })?;

        // The dates must also stay right after another restart.
        for _ in 0..2 {
            self.set_clocks(0)?;
            let witness = observer.clone();
            self.run_operator_task("writes with corrected clocks", |worker| async move {
                worker.write_with_right_clocks(&witness).await
            })?;
        }
        Ok(())
    }

    /// Sets the clocks of all metadata nodes, while they run or in a restart, and lets a moment pass.
    fn set_clocks(&mut self, micros_ahead: i64) -> Result<(), String> {
        let observer = self.cluster.context.observer.clone();
        observer.note(format_args!("all metadata clocks are ahead by {micros_ahead} µs"));
        observer.clock_jumped(micros_ahead);
        let restarts = self.rng.one_in(2);
        for machine in self.cluster.metas() {
            machine.clock().set_ahead(micros_ahead);
            if restarts {
                self.cluster.crash(machine.name(), self.rng.one_in(2));
                self.cluster.start(machine.name());
            }
        }
        let end = self.cluster.elapsed() + Duration::from_millis(self.rng.below(1500));
        self.run_until("a moment", START_TIMEOUT, &mut None, |cluster| cluster.elapsed() >= end)
    }
}
