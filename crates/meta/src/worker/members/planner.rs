//! Plans which partitions move between replica sets, to balance or to drain the sets, and checks that a move may begin.
//!
//! A partition's *home* is the set that has it now. A set is *formed* once it has voters, and a node is *silent* if it
//! sent no report. A set's *room* is the free space above the reserve on its fullest voter.

use super::{
    reports::GroupReports,
    rules::{check_target, conflict},
};
use crate::{
    config::{PlantedFault, TestHooks},
    consensus::raft::SNAPSHOT_DEADLINE,
    node::Node,
};
use diagnosis::words::format_bytes;
use model::{ClusterMap, Error, ErrorKind, Goals, PartitionId, SetId, Subject};
use std::{collections::BTreeMap, sync::Arc};

/// The size of a store omits its write buffer, so even a partition of size 0 needs room.
const MIN_PARTITION_BYTES: u64 = 1 << 20;

/// A move that has not begun.
#[derive(Debug)]
pub(super) struct PlannedMove {
    pub(super) partition: PartitionId,
    pub(super) to: SetId,
    /// Why the move cannot begin, apart from the moves before it.
    pub(super) obstacle: Option<String>,
}

pub(super) struct MovePlanner<'a> {
    pub(super) reports: &'a GroupReports,
    pub(super) map: Arc<ClusterMap>,
    pub(super) goals: Arc<Goals>,
    pub(super) hooks: TestHooks,
}

impl Node {
    pub(super) fn planner<'a>(&self, reports: &'a GroupReports) -> Result<MovePlanner<'a>, Error> {
        Ok(MovePlanner {
            reports,
            map: self.registry.logged_map()?,
            goals: self.registry.goals()?,
            hooks: self.config.hooks.clone(),
        })
    }
}

impl MovePlanner<'_> {
    /// The moves that are due, in their order.
    pub(super) fn planned_moves(&self) -> Vec<PlannedMove> {
        let mut planned = Vec::new();
        match self.plan() {
            Ok(moves) => {
                for (partition, to) in moves {
                    planned.push(PlannedMove {
                        partition,
                        to,
                        obstacle: self.obstacle(partition, to),
                    });
                }
            }
            // A drain that has run out of room must not look finished, so its partitions are listed with the error as
            // their obstacle. They have no target, and set 0 stands in for one.
            Err(error) => {
                for (&partition, assignment) in &self.reports.layout.assignments {
                    if assignment.moving.is_none() && self.is_draining(partition) {
                        let obstacle = Some(error.message.clone());
                        planned.push(PlannedMove { partition, to: SetId::FIRST, obstacle });
                    }
                }
            }
        }
        planned
    }

    /// Checks that all partitions of the draining sets can move.
    pub(super) fn check_drains(&self) -> Result<(), Error> {
        let mut drains = self.plan()?.into_iter().filter(|(id, _)| self.is_draining(*id));
        drains.try_for_each(|(id, to)| self.check_move(id, to))
    }

    /// Checks that a formed set can take a partition.
    pub(super) fn check_move(&self, id: PartitionId, to: SetId) -> Result<(), Error> {
        let reports = self.reports;
        check_target(&self.map, &self.goals, to, &reports.voters(to))?;
        if let Some(reason) =
            reports.silent_majority(self.home(id)).or_else(|| reports.silent_majority(to))
        {
            return Err(Error::unavailable(reason));
        }
        let room = reports.room(to).ok_or_else(|| {
            Error::unavailable(format!("set {to} has not measured its free space yet"))
        })?;
        let needed = placement::room_for_partition(self.bytes(id));
        if room < needed {
            let message = format!(
                "set {to} has no room for partition {id}: its fullest node lacks {}. Enlarge the \
                 set's metadata disks",
                format_bytes(needed - room)
            );
            return Err(Error::new(ErrorKind::Exhausted, Subject::Node, message));
        }
        self.check_rate(id, to)
    }

    /// Checks that the snapshots arrive well before their deadline. The copies to all nodes share the leader's rate.
    pub(super) fn check_rate(&self, id: PartitionId, to: SetId) -> Result<(), Error> {
        let seconds = SNAPSHOT_DEADLINE.as_secs() / 2;
        let copies = self.reports.voters(to).len() as u64;
        let needed = self.bytes(id).saturating_mul(copies).div_ceil(seconds);
        if self.reports.layout.settings.bytes_per_second >= needed {
            return Ok(());
        }
        Err(conflict(format!(
            "copying partition {id} to set {to} would take more than {} hours: with \
             `cairn member move --rate RATE`, allow more than {} a second",
            seconds / 3600,
            format_bytes(needed)
        )))
    }

    /// The moves, each with its target. Plans first for the sets that can take partitions. If that gives no moves,
    /// plans for all sets, so that the obstacles of those moves are reported.
    fn plan(&self) -> Result<Vec<(PartitionId, SetId)>, Error> {
        let mut usable = BTreeMap::new();
        let mut all = BTreeMap::new();
        for &id in self.reports.layout.sets.keys() {
            let room = self.reports.room(id);
            all.insert(id, room.unwrap_or(u64::MAX));
            if let Some(room) = room
                && check_target(&self.map, &self.goals, id, &self.reports.voters(id)).is_ok()
            {
                usable.insert(id, room);
            }
        }
        match self.plan_within(&usable) {
            Ok(moves) if !moves.is_empty() => Ok(moves),
            _ => self.plan_within(&all),
        }
    }

    fn plan_within(&self, room: &BTreeMap<SetId, u64>) -> Result<Vec<(PartitionId, SetId)>, Error> {
        let layout = &self.reports.layout;
        let bytes = layout.assignments.keys().map(|id| (*id, self.bytes(*id))).collect();
        let mut moves = placement::plan_partition_moves(layout, &bytes, room)?;
        if moves.is_empty() && self.hooks.is_planted(PlantedFault::NoMargin) {
            moves.extend(self.move_without_margin());
        }
        // An operator's pause stops the balancing, but not a drain.
        moves.retain(|(id, _)| !layout.settings.paused || self.is_draining(*id));
        Ok(moves)
    }

    /// A planted fault for tests: a move to any set that has fewer partitions, even if that only reverses the gap.
    fn move_without_margin(&self) -> Option<(PartitionId, SetId)> {
        let layout = &self.reports.layout;
        let count =
            |set: SetId| layout.assignments.keys().filter(|id| self.home(**id) == set).count();
        let targets = layout.sets.iter().filter(|(_, set)| set.is_formed() && !set.draining);
        let to = targets.map(|(id, _)| *id).min_by_key(|id| count(*id))?;
        let id = layout.assignments.keys().find(|id| count(self.home(**id)) > count(to))?;
        Some((*id, to))
    }

    /// Why a planned move cannot begin now. Beyond `check_move`, all voters of the target must respond. A move for
    /// balance also waits for all voters of its source, and for a set that is about to form.
    fn obstacle(&self, id: PartitionId, to: SetId) -> Option<String> {
        let reports = self.reports;
        if let Err(error) = self.check_move(id, to) {
            return Some(error.message);
        }
        if let Some(reason) = reports.silent_voter(to) {
            return Some(reason);
        }
        // A drain does not wait for a silent node of its source, because that node may be the reason for the drain.
        if self.is_draining(id) {
            return None;
        }
        reports.silent_voter(self.home(id)).or_else(|| self.forming_set())
    }

    /// Names a set that is about to form. Balancing waits for that set, because some partitions would otherwise move
    /// twice.
    fn forming_set(&self) -> Option<String> {
        let (id, _) = self.reports.layout.sets.iter().find(|(_, set)| {
            !set.is_formed() && set.members.waiting().any(|member| self.reports.responds(member))
        })?;
        Some(format!("set {id} does not have three voters yet"))
    }

    fn home(&self, id: PartitionId) -> SetId {
        self.reports.layout.assignment(id).home.set
    }

    fn is_draining(&self, id: PartitionId) -> bool {
        self.reports.layout.sets.get(&self.home(id)).is_some_and(|set| set.draining)
    }

    fn bytes(&self, id: PartitionId) -> u64 {
        self.reports.bytes(id).unwrap_or(0).max(MIN_PARTITION_BYTES)
    }
}
