//! The variants in which more happens to the replicas than one move.

use super::{SECOND_SET, STEP_TIMEOUT, SetsRunner, moves::ELECTION_TIME};
use crate::{
    invariant::{Invariant, convergence::partition_id, moves_end},
    raft_group::Group,
    sets::{MoveStep, tracker::GroupTracker},
};
use kvstore::Store;
use model::{MoveStage, PartitionId, SetId};
use operator::SetOrder;
use std::time::Duration;

/// The first node of a cluster.
const FOUNDER: &str = "meta-0";

/// Long enough for two campaigns of a replica that has lost earlier ones.
const CAMPAIGN_TIME: Duration = Duration::from_secs(8);

/// Long enough for a node's peers to record its progress, by which they detect a rollback.
const RECORDING_TIME: Duration = Duration::from_millis(2500);

/// Long enough for the balance to plan many times.
const PLANNING_TIME: Duration = Duration::from_secs(2);

impl SetsRunner<'_, '_, '_> {
    /// The stale source and one reopened, empty replica are a majority of the old membership.
    pub(super) fn return_to_stale_source(&mut self) -> Result<(), String> {
        let away = self.begin_move(SECOND_SET)?;
        let stale = self.pick_follower(SetId::FIRST)?;
        self.withhold_entries(Some(&stale));
        self.cut_power_at_planned_step(&away)?;
        let partition = self.partition;
        let has_moved =
            |tracker: &GroupTracker| tracker.step(partition, away.to) >= Some(MoveStep::Discard);
        self.await_groups("the move, or the election of the stale node", |tracker| {
            has_moved(tracker) || tracker.leader(partition).as_ref() == Some(&stale)
        })?;
        if !self.groups(|tracker| has_moved(tracker)) {
            // The node had missed no entry of the partition yet. As its leader, it needs the directory's entries.
            self.count("stale sources elected");
            self.withhold_entries(None);
        }
        self.finish_move(&away)?;

        let back = self.begin_move(SetId::FIRST)?;
        let leader = self.groups(|tracker| tracker.leader(PartitionId::DIRECTORY));
        let mut others = self.nodes_of(SetId::FIRST).into_iter();
        let empty = others
            .find(|name| *name != stale && Some(name) != leader.as_ref())
            .ok_or("the first set lacks a node")?;
        let holders = self.nodes_of(SECOND_SET);
        for holder in &holders {
            self.runner.cluster.sim.hold(holder.as_str(), empty.as_str());
        }
        self.runner.run_for(CAMPAIGN_TIME, None)?;
        for holder in &holders {
            self.runner.cluster.sim.release(holder.as_str(), empty.as_str());
        }
        self.withhold_entries(None);
        self.finish_move(&back)
    }

    /// The founder's new replica gets a snapshot from the time when the founder was the only voter.
    pub(super) fn return_to_founder(&mut self) -> Result<(), String> {
        self.move_with_power_cut()?;
        let back = self.begin_move(SetId::FIRST)?;
        let partition = self.partition;
        self.await_groups("the founder's first entries", |tracker| {
            let log = tracker.open_log(FOUNDER, partition);
            log.is_some_and(|log| log.incarnation == back.to.incarnation && log.applied.is_some())
        })?;
        if self.founders_group().is_some_and(|group| group.nodes.len() == 1) {
            self.count("founders restarted as the only voter");
        }
        self.withhold_entries(Some(FOUNDER));
        self.runner.cluster.start(FOUNDER);
        self.runner.run_for(ELECTION_TIME, None)?;
        self.withhold_entries(None);
        self.finish_move(&back)
    }

    fn founders_group(&self) -> Option<Group> {
        let mut stores = self.runner.cluster.machine(FOUNDER).stores()?.all().into_iter();
        let (_, store) = stores.find(|(name, _)| partition_id(name) == self.partition)?;
        Group::of(&*store.snapshot())
    }

    /// One target gets no entries, so the first move cannot pass the step of copying.
    pub(super) fn cancel_and_move(&mut self) -> Result<(), String> {
        let begun = self.begin_move(SECOND_SET)?;
        let lagging = self.pick_follower(SECOND_SET)?;
        self.withhold_entries(Some(&lagging));
        self.await_step(&begun, self.plan.step.min(MoveStep::Copy))?;
        self.await_task("the response to the order", &begun.accepted)?;

        let partition = self.partition;
        let cancelled = self.spawn_order(SetOrder::Move { partition, to: SetId::FIRST })?;
        self.await_groups("the cancellation to begin", |tracker| {
            tracker
                .layout
                .assignment(partition)
                .moving
                .is_none_or(|moving| moving.stage == MoveStage::Cancel)
        })?;
        self.withhold_entries(None);
        if self.runner.rng.one_in(2) {
            self.cut_power(&begun)?;
        }
        self.await_task("the response to the cancellation", &cancelled)?;
        self.await_groups("the cancellation to end", |tracker| {
            tracker.layout.assignment(partition).moving.is_none()
        })?;
        self.move_with_power_cut()
    }

    pub(super) fn drain_and_remove(&mut self) -> Result<(), String> {
        let away = self.begin_move(SECOND_SET)?;
        self.finish_move(&away)?;
        let back = self.begin_by(SetOrder::Drain(SECOND_SET))?;
        self.finish_with_power_cut(&back)?;
        self.await_end_of_moves()?;

        let leavers = self.nodes_of(SECOND_SET);
        // A node that is removed soon after its start is rejected, and exits.
        self.runner.cluster.damaged.extend(leavers.iter().cloned());
        self.groups(|tracker| tracker.may_exit.extend(leavers.iter().cloned()));
        let removed = self.spawn_order(SetOrder::Remove(SECOND_SET))?;
        self.await_task("the response to the removal", &removed)?;
        self.await_groups("the set to leave", |tracker| !tracker.layout.has_sets())?;
        for name in &leavers {
            self.runner.cluster.retire(name);
        }
        Ok(())
    }

    /// A dead target blocks the move, so the move must not block the replacement.
    pub(super) fn replace_during_move(&mut self) -> Result<(), String> {
        let begun = self.begin_move(SECOND_SET)?;
        let set = if self.runner.rng.one_in(2) { SetId::FIRST } else { SECOND_SET };
        let dead = self.pick_follower(set)?;
        self.runner.cluster.retire(&dead);
        self.add_node(set);
        let replaced = self.runner.spawn_operator_task(|worker, context| async move {
            worker.remove_nodes(&context, vec![dead]).await
        })?;
        self.finish_with_power_cut(&begun)?;
        self.await_task("the replacement", &replaced)
    }

    /// The node would open the same incarnation again, without the entries that it has acknowledged.
    pub(super) fn roll_back_target(&mut self) -> Result<(), String> {
        let name = self.pick_follower(SECOND_SET)?;
        let machine = self.runner.cluster.machine(&name).clone();
        let copy = machine.copy();
        self.move_with_power_cut()?;
        self.runner.run_for(RECORDING_TIME, None)?;

        self.runner.cluster.crash(&name, true);
        machine.restore(&copy);
        self.runner.cluster.damaged.insert(name.clone());
        self.groups(|tracker| {
            tracker.rolled_back.insert(name.clone());
            tracker.may_exit.insert(name.clone());
        });
        self.runner.cluster.start(&name);
        let goal = format!("the rejection of {name}, whose disk is rolled back");
        self.runner.run_until(&goal, STEP_TIMEOUT, &mut None, |cluster| {
            cluster.rejected.contains(&name)
        })?;
        self.runner.cluster.retire(&name);
        Ok(())
    }

    pub(super) fn balance(&mut self) -> Result<(), String> {
        let begun = self.begin_by(SetOrder::Paused(false))?;
        self.finish_with_power_cut(&begun)?;
        self.expect_no_further_move()
    }

    pub(super) fn balance_one_partition(&mut self) -> Result<(), String> {
        self.move_with_power_cut()?;
        self.await_end_of_moves()?;
        let resumed = self.spawn_order(SetOrder::Paused(false))?;
        self.await_task("the balance to resume", &resumed)?;
        self.expect_no_further_move()
    }

    fn expect_no_further_move(&mut self) -> Result<(), String> {
        self.runner.run_for(PLANNING_TIME, None)?;
        let fault = self.groups(|tracker| moves_end::check_single_move(&tracker.layout));
        self.report(Invariant::MovesEnd, fault);
        Ok(())
    }

    fn withhold_entries(&self, machine: Option<&str>) {
        let context = &self.runner.cluster.context;
        context.observer.note(format_args!("entries are withheld from {machine:?}"));
        context.request_dropper.withhold_entries(machine);
    }
}
