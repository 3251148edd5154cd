//! The directory's part in moving partitions between replica sets: it begins the planned moves, and advances their
//! stages.
//!
//! A move has two stages: the target's nodes copy the partition, and then *switch* to being its voters. A copy may be
//! cancelled instead. Each step commits at most one change of the *layout*, the directory's record of the sets and
//! their partitions. A set takes part in one move at a time, and is *busy* meanwhile.

use super::{
    stages::{MoveStep, next_step},
    waiting::LoggedReason,
};
use crate::{
    consensus::partition::RequestError,
    node::Node,
    worker::{IDLE, PartitionLeader},
};
use model::{Error, MoveStage, PartitionId, SetChange, SetId, SetLayout};
use state::Command;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Just after a change of the layout, the nodes are asked for their progress at this interval, because a small
/// partition finishes a stage that quickly. The interval then grows to the step interval.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// While the layout stays the same and no move is due, moves are planned once in this many step intervals.
const STEPS_PER_PLAN: u32 = 5;

pub(in crate::worker) struct PartitionMover {
    node: Node,
    /// The layout's epoch, and when this worker first saw it.
    epoch: u64,
    changed_at: Instant,
    next_plan_at: Instant,
    logged: BTreeMap<PartitionId, LoggedReason>,
}

impl BackgroundTask for PartitionMover {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let layout = self.node.registry.layout()?;
        if !layout.has_sets() {
            return Ok(IDLE);
        }
        if layout.epoch != self.epoch {
            self.epoch = layout.epoch;
            self.changed_at = Instant::now();
            self.next_plan_at = Instant::now();
        }
        let mut change = self.next_stage(&layout).await;
        if change.is_none() {
            change = self.next_move(&layout).await?;
        }
        let node = &self.node;
        let Some(change) = change else {
            let interval = (self.changed_at.elapsed() / 8)
                .max(MIN_POLL_INTERVAL)
                .min(node.config.step_interval);
            return Ok(node.wait_for_layout(layout.epoch, interval).await);
        };
        let _guard = node.workers.membership_lock.lock().await;
        // Meanwhile an operator may have paused the balancing, or the target may have got other voters.
        let current = node.registry.layout()?;
        let is_current = current.sets == layout.sets
            && current.assignments == layout.assignments
            && current.settings == layout.settings;
        // An outdated change is dropped, and the next step decides again.
        if is_current && let Err(error) = node.change_layout(&layout, change.clone()).await {
            let error = Error::from(error);
            tracing::info!(%error, "a step of a partition's move will be retried");
            return Err(error);
        }
        Ok(NextStep::More)
    }
}

impl PartitionMover {
    pub(in crate::worker) fn new(leader: PartitionLeader) -> Self {
        let now = Instant::now();
        Self {
            node: leader.node,
            epoch: 0,
            changed_at: now,
            next_plan_at: now,
            logged: BTreeMap::new(),
        }
    }

    /// The next step of a running move, if one is due.
    async fn next_stage(&mut self, layout: &Arc<SetLayout>) -> Option<SetChange> {
        let busy = busy_sets(layout);
        if busy.is_empty() {
            return None;
        }
        let reports = self.node.ask_sets(layout, &busy).await;
        for (&partition, assignment) in &layout.assignments {
            let Some(moving) = assignment.moving else { continue };
            let number = assignment.number;
            let to = moving.to.set;
            let change = match next_step(&reports, partition, moving) {
                MoveStep::Switch => SetChange::Switch { partition, number },
                MoveStep::Finish => SetChange::Finish { partition, number },
                MoveStep::Cancel => {
                    tracing::warn!(%partition, %to, "the target of a partition's move has run out of disk space");
                    SetChange::Cancel { partition, number }
                }
                MoveStep::Wait(reason) | MoveStep::Blocked(reason) => {
                    if self.logged.entry(partition).or_default().update(&reason) {
                        tracing::info!(%partition, %to, stage = %moving.stage, reason, "a partition's move is waiting");
                    }
                    continue;
                }
            };
            self.logged.remove(&partition);
            return Some(change);
        }
        None
    }

    /// The first planned move that can begin.
    async fn next_move(&mut self, layout: &Arc<SetLayout>) -> Result<Option<SetChange>, Error> {
        let mut busy = busy_sets(layout);
        let free_sets =
            layout.sets.iter().filter(|(id, set)| set.is_formed() && !busy.contains(id)).count();
        let has_source_and_target = free_sets >= 2;
        // An operator's pause stops the balancing, but not a drain.
        let wants_moves = !layout.settings.paused || layout.sets.values().any(|set| set.draining);
        if !has_source_and_target || !wants_moves || Instant::now() < self.next_plan_at {
            return Ok(None);
        }
        let reports = self.node.ask_all_sets(layout).await;
        let moves = self.node.planner(&reports)?.planned_moves();
        let steps = if moves.is_empty() { STEPS_PER_PLAN } else { 1 };
        self.next_plan_at = Instant::now() + self.node.config.step_interval * steps;
        for planned in moves {
            let partition = planned.partition;
            let assignment = layout.assignment(partition);
            let sets = [assignment.home.set, planned.to];
            let is_next = !sets.iter().any(|set| busy.contains(set));
            // A move improves the balance only after the earlier planned moves of both its sets. So even a move that
            // cannot begin now makes its sets busy for the later ones.
            busy.extend(sets);
            if !is_next {
                continue;
            }
            let Some(reason) = planned.obstacle else {
                self.logged.remove(&partition);
                return Ok(Some(SetChange::Begin {
                    partition,
                    number: assignment.number,
                    to: planned.to,
                }));
            };
            if self.logged.entry(partition).or_default().update(&reason) {
                tracing::info!(%partition, to = %planned.to, reason, "a partition's move cannot begin yet");
            }
        }
        Ok(None)
    }
}

/// The sources and targets of the running moves.
pub(super) fn busy_sets(layout: &SetLayout) -> Vec<SetId> {
    let mut busy = Vec::new();
    for assignment in layout.assignments.values() {
        if let Some(moving) = assignment.moving {
            busy.extend([assignment.home.set, moving.to.set]);
        }
    }
    busy
}

impl Node {
    /// Commits and logs a change of `layout`. The caller holds the membership lock.
    pub(super) async fn change_layout(
        &self,
        layout: &SetLayout,
        change: SetChange,
    ) -> Result<(), RequestError> {
        // Chunk losses from before the second set are counted only in the data partitions, so a partition's leader in
        // another set would not see them. The first move away from set 0 therefore copies them to the directory, where
        // all later losses are counted.
        let is_all_in_first_set =
            layout.assignments.values().all(|assignment| assignment.home.set == SetId::FIRST);
        if is_all_in_first_set && matches!(change, SetChange::Begin { .. }) {
            self.share_losses().await?;
        }
        let command = Command::ChangeSets(Box::new(change.clone()));
        self.directory().propose(self.now(), None, command).await?;
        log_change(layout, &change);
        Ok(())
    }
}

fn log_change(layout: &SetLayout, change: &SetChange) {
    match *change {
        SetChange::Begin { partition, number, to } => {
            let from = layout.assignment(partition).home.set;
            tracing::info!(%partition, %from, %to, incarnation = number + 1, "a partition's move has begun");
        }
        SetChange::Switch { partition, .. } => {
            tracing::info!(%partition, "a partition's move has finished copying, and switches the voters");
        }
        SetChange::Cancel { partition, .. } => {
            tracing::info!(%partition, "a partition's move is being cancelled");
        }
        SetChange::Finish { partition, .. } => {
            let assignment = layout.assignment(partition);
            let cancelled =
                assignment.moving.is_some_and(|moving| moving.stage == MoveStage::Cancel);
            tracing::info!(%partition, set = %assignment.voting().set, cancelled, "a partition's move has ended");
        }
        SetChange::Members { set, ref members, .. } => {
            let voters = model::text::listed(&members.voters);
            tracing::info!(%set, voters, nodes = members.nodes.len(), "changed the replica sets");
        }
        SetChange::Drain { set, draining } => {
            tracing::info!(%set, draining, "changed the replica sets");
        }
        SetChange::Settings(moves) => {
            tracing::info!(moves.bytes_per_second, moves.paused, "changed the replica sets");
        }
    }
}
