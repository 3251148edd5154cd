//! Orders a move, follows its steps, and cuts the power at one of them.

use super::{DoneCounter, SECOND_SET, SetsRunner};
use crate::{
    invariant::convergence::set_of,
    sets::{MoveStep, MoveVictim, tracker::GroupTracker},
};
use disk::testing::DiskFaults;
use model::{Holder, PartitionId, SetId};
use operator::SetOrder;
use std::time::Duration;

/// Spreads the opening and the discarding of a replica over several ticks, so that a power cut can interrupt them.
const SLOW_DISK_LATENCY: Duration = Duration::from_millis(20);

/// Half of the power cuts come up to this long after their step, and so hit the states between the steps.
const MAX_CUT_DELAY_MILLIS: u64 = 200;

/// Long enough for the other nodes to elect new leaders.
pub(super) const ELECTION_TIME: Duration = Duration::from_secs(4);

/// A move that the directory has begun.
pub(super) struct BegunMove {
    from: SetId,
    pub to: Holder,
    /// Set once the operator has the response, and so will not repeat the order.
    pub accepted: DoneCounter,
}

impl SetsRunner<'_, '_, '_> {
    pub(super) fn move_with_power_cut(&mut self) -> Result<(), String> {
        let begun = self.begin_move(SECOND_SET)?;
        self.finish_with_power_cut(&begun)
    }

    pub(super) fn spawn_order(&mut self, order: SetOrder) -> Result<DoneCounter, String> {
        self.runner.spawn_operator_task(move |worker, _| async move { worker.order(order).await })
    }

    pub(super) fn begin_move(&mut self, to: SetId) -> Result<BegunMove, String> {
        self.begin_by(SetOrder::Move { partition: self.partition, to })
    }

    /// Gives an order, and waits until a partition begins to move.
    pub(super) fn begin_by(&mut self, order: SetOrder) -> Result<BegunMove, String> {
        let find_moving = |tracker: &GroupTracker| {
            let mut assignments = tracker.layout.assignments.iter();
            assignments.find_map(|(id, assignment)| Some((*id, assignment.moving?.to)))
        };
        let accepted = self.spawn_order(order)?;
        self.await_groups("a move to begin", |tracker| find_moving(tracker).is_some())?;
        let (partition, to) =
            self.groups(|tracker| find_moving(tracker)).ok_or("no partition moves")?;
        self.partition = partition;
        let from = self.groups(|tracker| tracker.layout.assignment(partition).home.set);
        Ok(BegunMove { from, to, accepted })
    }

    pub(super) fn await_step(&mut self, begun: &BegunMove, step: MoveStep) -> Result<(), String> {
        let partition = self.partition;
        self.await_groups(&format!("the step {step:?}"), |tracker| {
            tracker.step(partition, begun.to) >= Some(step)
        })
    }

    pub(super) fn finish_move(&mut self, begun: &BegunMove) -> Result<(), String> {
        self.await_step(begun, MoveStep::Discard)?;
        let used_snapshot = self.groups(|tracker| {
            let mut logs = tracker.groups[&self.partition].logs.values();
            logs.any(|log| log.incarnation == begun.to.incarnation && log.installed.is_some())
        });
        self.count(if used_snapshot { "moves by snapshot" } else { "moves by log" });
        self.await_task("the response to the order", &begun.accepted)
    }

    pub(super) fn finish_with_power_cut(&mut self, begun: &BegunMove) -> Result<(), String> {
        self.cut_power_at_planned_step(begun)?;
        self.finish_move(begun)
    }

    pub(super) fn cut_power_at_planned_step(&mut self, begun: &BegunMove) -> Result<(), String> {
        if self.runner.rng.one_in(4) {
            self.set_disk_latency(SLOW_DISK_LATENCY);
        }
        self.await_step(begun, self.plan.step)?;
        self.cut_power(begun)?;
        self.count(&format!("power cut of {:?} at {:?}", self.plan.victim, self.plan.step));
        Ok(())
    }

    /// Cuts the power of the seed's victim, and restores it after a while.
    pub(super) fn cut_power(&mut self, begun: &BegunMove) -> Result<(), String> {
        if self.runner.rng.one_in(2) {
            let delay = Duration::from_millis(self.runner.rng.below(MAX_CUT_DELAY_MILLIS));
            self.runner.run_for(delay, None)?;
        }
        let victim = match self.plan.victim {
            MoveVictim::DirectoryLeader => self.await_leader(PartitionId::DIRECTORY),
            MoveVictim::PartitionLeader => self.await_leader(self.partition),
            MoveVictim::Source => self.pick_follower(begun.from),
            MoveVictim::Target => self.pick_follower(begun.to.set),
        }?;
        if !self.runner.cluster.crash(&victim, true) {
            return Err(format!("cannot cut the power of {victim}, which is off"));
        }
        self.set_disk_latency(Duration::ZERO);
        let outage = if self.runner.rng.one_in(4) {
            ELECTION_TIME
        } else {
            Duration::from_millis(self.runner.rng.within(200..1000))
        };
        self.runner.run_for(outage, None)?;
        self.runner.cluster.start(&victim);
        Ok(())
    }

    fn set_disk_latency(&self, max_latency: Duration) {
        for machine in self.runner.cluster.metas() {
            machine.device().set_faults(DiskFaults { max_latency, ..machine.device().faults() });
        }
    }

    fn await_leader(&mut self, id: PartitionId) -> Result<String, String> {
        let nodes = self.runner.names_of_metas();
        self.await_groups("a leader", |tracker| {
            tracker.leader(id).is_some_and(|leader| nodes.contains(&leader))
        })?;
        self.groups(|tracker| tracker.leader(id)).ok_or_else(|| format!("p{id} has no leader"))
    }

    /// The nodes of a set, without the retired ones.
    pub(super) fn nodes_of(&self, set: SetId) -> Vec<String> {
        let mut nodes = self.runner.names_of_metas();
        self.groups(|tracker| nodes.retain(|name| set_of(&tracker.layout, name) == Some(set)));
        nodes
    }

    /// Picks a node of a set that leads nothing, or else as little of importance as possible.
    pub(super) fn pick_follower(&mut self, set: SetId) -> Result<String, String> {
        let mut nodes = self.nodes_of(set);
        let all_partitions = (1..=self.plan.partitions()).map(PartitionId);
        for id in [self.partition, PartitionId::DIRECTORY].into_iter().chain(all_partitions) {
            if nodes.len() > 1
                && let Some(leader) = self.groups(|tracker| tracker.leader(id))
            {
                nodes.retain(|name| *name != leader);
            }
        }
        self.runner.rng.pick(&nodes).cloned().ok_or_else(|| format!("set {set} has no node"))
    }
}
