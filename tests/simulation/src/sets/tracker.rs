//! Follows each replica's log, each group's committed membership, and the directory's layout.

use super::MoveStep;
use crate::{
    invariant::{Invariant, kept_vote, logged_by_majority},
    raft_group::{Group, GroupMember, LogId},
};
use kvstore::Read;
use meta::LogEvent;
use model::{Holder, PartitionId, SetLayout};
use std::collections::{BTreeMap, BTreeSet};

/// What a machine's disk holds of one partition.
#[derive(Debug, Default)]
pub struct ReplicaLog {
    /// The incarnation that was opened last.
    pub incarnation: u64,
    /// Whether that incarnation is discarded.
    pub discarded: bool,
    /// The index of the last synced entry.
    pub synced: Option<u64>,
    /// The index of the last snapshot that was installed.
    pub installed: Option<u64>,
    /// The highest index that was ever applied.
    pub applied: Option<u64>,
    /// The term and the node of the last vote of any incarnation.
    pub vote: Option<(u64, u64)>,
}

/// The history of one partition's Raft group.
#[derive(Default)]
pub struct GroupHistory {
    /// The group as of the highest entry that any replica has applied.
    pub committed: Option<Group>,
    /// The logs, by machine.
    pub logs: BTreeMap<String, ReplicaLog>,
    applied_entries: BTreeMap<u64, LogId>,
}

/// The state of all Raft groups.
#[derive(Default)]
pub struct GroupTracker {
    /// The newest committed layout.
    pub layout: SetLayout,
    /// The groups, including the directory's.
    pub groups: BTreeMap<PartitionId, GroupHistory>,
    /// The machines that have forgotten entries and votes because a scenario intended that.
    pub rolled_back: BTreeSet<String>,
    /// The machines that the cluster has a reason to reject. No other process may exit with an error.
    pub may_exit: BTreeSet<String>,
    /// The groups that have changed since the last check.
    changed: BTreeSet<PartitionId>,
    violations: Vec<(Invariant, String)>,
}

impl GroupTracker {
    /// Records a change of a replica's log.
    pub fn on_log(&mut self, machine: &str, id: PartitionId, event: LogEvent) {
        self.changed.insert(id);
        let log = self.groups.entry(id).or_default().logs.entry(machine.to_owned()).or_default();
        let earlier_vote = log.vote;
        match event {
            LogEvent::Opened { incarnation, vote, last } => {
                if log.discarded || log.incarnation != incarnation {
                    *log = ReplicaLog { incarnation, ..ReplicaLog::default() };
                }
                log.vote = vote;
                log.synced = last;
            }
            LogEvent::Voted(term, node) => log.vote = Some((term, node)),
            LogEvent::Synced(index) => log.synced = log.synced.max(Some(index)),
            LogEvent::Truncated(from) => log.synced = log.synced.min(from.checked_sub(1)),
            LogEvent::Discarded => log.discarded = true,
        }
        if !self.rolled_back.contains(machine)
            && let Some(fault) = kept_vote::check(earlier_vote, log.vote)
        {
            self.violations.push((Invariant::KeptVote, format!("{machine} p{id}: {fault}")));
        }
    }

    /// Records that a replica has applied an entry or installed a snapshot.
    pub fn on_applied(&mut self, machine: &str, id: PartitionId, view: &dyn Read) {
        let Some(group) = Group::of(view) else {
            let message = format!("{machine} p{id}: cannot read the membership");
            return self.violations.push((Invariant::Replicas, message));
        };
        let index = group.last.index;
        let history = self.groups.entry(id).or_default();
        let log = history.logs.entry(machine.to_owned()).or_default();
        let skips_entries = index > log.applied.map_or(0, |applied| applied + 1);
        if skips_entries {
            log.installed = Some(index);
        }
        log.applied = log.applied.max(Some(index));

        let first = *history.applied_entries.entry(index).or_insert(group.last);
        if first != group.last {
            let message = format!(
                "p{id} has committed two entries at one index: {first:?}, and on {machine} {group}"
            );
            self.violations.push((Invariant::Replicas, message));
        }
        if history.committed.as_ref().is_some_and(|newest| newest.last.index >= index) {
            return;
        }
        history.committed = Some(group);
        self.changed.insert(id);
        if id == PartitionId::DIRECTORY
            && let Ok(layout) = state::read::set_layout(view)
        {
            self.layout = layout;
        }
    }

    /// Checks the groups that have changed, and returns all violations since the last call.
    pub fn take_violations(&mut self) -> Vec<(Invariant, String)> {
        for id in std::mem::take(&mut self.changed) {
            if let Some(fault) = logged_by_majority::check(&self.groups[&id], &self.rolled_back) {
                self.violations.push((Invariant::LoggedByMajority, format!("p{id}: {fault}")));
            }
        }
        std::mem::take(&mut self.violations)
    }

    /// A machine's log of a partition, unless it is discarded.
    pub fn open_log(&self, machine: &str, id: PartitionId) -> Option<&ReplicaLog> {
        self.groups.get(&id)?.logs.get(machine).filter(|log| !log.discarded)
    }

    /// The machine that appended a partition's last committed entry.
    pub fn leader(&self, id: PartitionId) -> Option<String> {
        self.groups.get(&id)?.committed.as_ref()?.leader().map(str::to_owned)
    }

    /// The last step that a partition's move has reached.
    pub fn step(&self, id: PartitionId, to: Holder) -> Option<MoveStep> {
        let history = self.groups.get(&id)?;
        let group = history.committed.as_ref()?;
        let is_target = |member: &GroupMember| member.incarnation == to.incarnation;
        let targets = || history.logs.values().filter(|log| log.incarnation == to.incarnation);
        if self.layout.assignment(id).home == to {
            Some(MoveStep::Discard)
        } else if group.has_quorum(is_target) {
            Some(MoveStep::Remove)
        } else if group.majorities(is_target) > 0 {
            Some(MoveStep::Switch)
        } else if targets().any(|log| log.synced.is_some()) {
            Some(MoveStep::Copy)
        } else {
            targets().next().map(|_| MoveStep::Open)
        }
    }

    /// The layout, the groups and the logs, one a line.
    pub fn describe(&self) -> Vec<String> {
        let mut lines = vec![format!("{:?}", self.layout.settings)];
        for (id, set) in &self.layout.sets {
            lines.push(format!("set {id}: {set:?}"));
        }
        for (id, history) in &self.groups {
            lines.push(format!("p{id}: {:?}", self.layout.assignment(*id)));
            lines.extend(history.committed.iter().map(|group| format!("  committed: {group}")));
            lines.extend(history.logs.iter().map(|(machine, log)| format!("  {machine}: {log:?}")));
        }
        lines
    }
}
