//! The scenario of replica sets: a second set joins, and a partition moves to it while a client works. One node loses
//! power at one step of the move. The seed's [`Variant`] adds one further event.

mod answers;
mod incidents;
mod moves;

use super::{DoneCounter, RunPhase, SETUP_CLIENT, ScenarioRunner};
use crate::{
    cluster::Cluster,
    invariant::{Invariant, moves_end},
    sets::{SET_SIZE, SetsPlan, Variant, tracker::GroupTracker},
    workload::sets::{Witness, pick_busy_partition},
};
use model::{PartitionId, SetId};
use operator::SetOrder;
use std::time::Duration;

const SECOND_SET: SetId = SetId(1);

/// How long any one step may take, including elections and the detection of broken connections.
const STEP_TIMEOUT: Duration = Duration::from_secs(90);

/// The client works in rounds of two PUTs and one random operation, until the moves are over.
const ROUND_OPERATIONS: u32 = 3;
const MAX_ROUNDS: u32 = 6;

struct SetsRunner<'r, 'a, 'b> {
    runner: &'r mut ScenarioRunner<'a, 'b>,
    plan: SetsPlan,
    /// The partition that moves.
    partition: PartitionId,
    witnesses: Vec<Witness>,
}

impl ScenarioRunner<'_, '_> {
    pub(super) fn move_between_sets(&mut self, plan: SetsPlan) -> Result<(), String> {
        self.cluster.context.observer.note(format_args!("{plan:?}"));
        let partition = pick_busy_partition(plan.partitions(), &mut self.rng)
            .map_err(|error| error.to_string())?;
        let witnesses = Witness::of_each(plan.partitions()).map_err(|error| error.to_string())?;
        let mut sets = SetsRunner { runner: self, plan, partition, witnesses };
        sets.run().map_err(|error| format!("{error}\n    {}", sets.describe().join("\n    ")))
    }
}

impl SetsRunner<'_, '_, '_> {
    fn run(&mut self) -> Result<(), String> {
        self.form_sets()?;
        match self.plan.variant {
            Variant::Plain => self.under_load(Self::move_with_power_cut),
            Variant::StaleSource => self.under_load(Self::return_to_stale_source),
            Variant::Founder => self.under_load(Self::return_to_founder),
            Variant::Cancel => self.under_load(Self::cancel_and_move),
            Variant::Drain => self.under_load(Self::drain_and_remove),
            Variant::Replace => self.under_load(Self::replace_during_move),
            Variant::Rollback => self.under_load(Self::roll_back_target),
            Variant::Balance => self.under_load(Self::balance),
            Variant::OnePartition => self.under_load(Self::balance_one_partition),
            Variant::Restore => self.back_up_and_restore(),
            Variant::Quota => self.fill_quota(),
            Variant::LostChunks => self.lose_chunks_of_both_sets(),
            Variant::SilentSet => self.ask_without_a_set(),
            Variant::MayStop => self.ask_what_may_fail(),
        }?;
        self.runner.hook(RunPhase::Done);
        self.await_end_of_moves()?;
        self.runner.read_finally()?;
        self.runner.converge(&[])?;
        self.count(&format!("variant {:?}", self.plan.variant));
        Ok(())
    }

    fn form_sets(&mut self) -> Result<(), String> {
        let volumes = self.runner.cluster.volumes();
        self.runner.run_operator_task("the cluster to start", |worker| async move {
            worker.await_volumes(volumes).await;
            worker.order(SetOrder::Paused(true)).await
        })?;
        let prepared = DoneCounter::default();
        let witnesses = self.witnesses.clone();
        let purges_logs = self.plan.purges_logs;
        self.runner.spawn_client(SETUP_CLIENT, &prepared, |worker| async move {
            worker.prepare(volumes).await?;
            if purges_logs {
                worker.fill_logs(&witnesses).await;
            }
            Ok(())
        })?;
        if self.plan.variant == Variant::Founder {
            self.await_task("the containers", &prepared)?;
            for _ in 1..SET_SIZE {
                self.add_node(SetId::FIRST);
            }
            let grown = self.runner.spawn_operator_task(|worker, context| async move {
                worker.await_members(&context, SET_SIZE, SET_SIZE).await
            })?;
            self.await_task("the first set to grow", &grown)?;
        }
        for _ in 0..SET_SIZE {
            self.add_node(SECOND_SET);
        }
        self.await_groups("the second set to form", |tracker| {
            tracker
                .layout
                .sets
                .get(&SECOND_SET)
                .is_some_and(|set| set.members.voters.len() == SET_SIZE)
        })?;
        self.await_task("the containers", &prepared)?;
        self.runner.hook(RunPhase::Up);
        Ok(())
    }

    fn add_node(&mut self, set: SetId) {
        self.runner.cluster.add_meta_to(set, &self.runner.rng, None);
    }

    /// Runs `events` while a client works, as a user or with the daemons' key.
    fn under_load(&mut self, events: fn(&mut Self) -> Result<(), String>) -> Result<(), String> {
        let done = DoneCounter::default();
        let events_done = DoneCounter::default();
        let stop_flag = events_done.clone();
        let name = format!("client-{}", self.runner.rng.below(2));
        self.runner.spawn_client(&name, &done, |worker| async move {
            for _ in (0..MAX_ROUNDS).take_while(|_| *stop_flag.lock() == 0) {
                worker.work(ROUND_OPERATIONS).await;
            }
            Ok(())
        })?;
        events(self)?;
        *events_done.lock() = 1;
        self.await_task("the client to finish", &done)
    }

    fn await_end_of_moves(&mut self) -> Result<(), String> {
        let find_pending = |cluster: &Cluster<'_>| {
            let observer = &cluster.context.observer;
            let metas = cluster.metas();
            observer.with_groups(|tracker| moves_end::find_pending(&metas, tracker)).or_else(|| {
                let layout = observer.with_groups(|tracker| tracker.layout.clone());
                metas.iter().find_map(|machine| moves_end::find_remains(machine, &layout))
            })
        };
        let ended = self.runner.run_until("the moves to end", STEP_TIMEOUT, &mut None, |cluster| {
            find_pending(cluster).is_none()
        });
        let cluster = &*self.runner.cluster;
        if ended.is_err() && cluster.context.observer.violations().is_empty() {
            self.report(Invariant::MovesEnd, find_pending(cluster));
        }
        ended
    }

    fn await_task(&mut self, task: &str, done: &DoneCounter) -> Result<(), String> {
        self.runner.run_until(task, STEP_TIMEOUT, &mut None, |_| *done.lock() == 1)
    }

    fn await_groups(
        &mut self,
        goal: &str,
        condition: impl Fn(&GroupTracker) -> bool,
    ) -> Result<(), String> {
        self.runner.run_until(goal, STEP_TIMEOUT, &mut None, |cluster| {
            cluster.context.observer.with_groups(|tracker| condition(tracker))
        })?;
        self.runner.cluster.context.observer.note(format_args!("done waiting for {goal}"));
        Ok(())
    }

    fn groups<T>(&self, access: impl FnOnce(&mut GroupTracker) -> T) -> T {
        self.runner.cluster.context.observer.with_groups(access)
    }

    fn count(&self, event: &str) {
        self.runner.cluster.context.observer.count(event);
    }

    fn report(&self, invariant: Invariant, fault: Option<String>) {
        self.runner.cluster.context.observer.report(invariant, fault);
    }

    /// The state of a failed run, one fact a line.
    fn describe(&mut self) -> Vec<String> {
        let mut off = self.runner.names_of_metas();
        off.retain(|name| !self.runner.cluster.sim.is_host_running(name.as_str()));
        let mut lines = vec![format!("{:?}; p{} moves; off: {off:?}", self.plan, self.partition)];
        lines.extend(self.groups(|tracker| tracker.describe()));
        // This fails after a violation, at which the simulation stops.
        let report = self.runner.ask_operator("the report of the sets", async |worker| {
            Ok(worker.describe_sets().await)
        });
        lines.extend(report.unwrap_or_default());
        lines
    }
}
