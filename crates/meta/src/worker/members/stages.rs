//! Decides from the nodes' reports when a partition's move between replica sets enters its next stage.
//!
//! In the stage `Copy`, the nodes of the target set catch up as learners. In `Switch` they become the voters, and the
//! nodes of the source set leave the Raft group. In `Cancel` the target's nodes leave instead.
//!
//! A replica's *incarnation* identifies the move that has created it, so it tells the target's replicas from the
//! source's. A membership is *settled* while no change of it is in progress.

use super::reports::GroupReports;
use model::{Holder, MoveStage, PartitionId, PartitionMove};
use proto::v1::groups_report::Group;

/// What the directory's leader does next about a move.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum MoveStep {
    /// The copy is complete.
    Switch,
    /// The target has no room left.
    Cancel,
    /// The group has only the replicas that stay.
    Finish,
    /// The nodes are at work.
    Wait(String),
    /// The move cannot continue until a fault ends.
    Blocked(String),
}

pub(super) fn next_step(
    reports: &GroupReports,
    id: PartitionId,
    moving: PartitionMove,
) -> MoveStep {
    let step = match moving.stage {
        MoveStage::Copy => during_copy(reports, id, moving.to),
        MoveStage::Switch => during_switch(reports, id, moving.to),
        MoveStage::Cancel => during_cancel(reports, id, moving.to),
    };
    let home = reports.layout.assignment(id).home;
    // If the group has no leader, that is the reason for the wait. The move is then blocked if a majority of the source
    // set does not respond.
    match step {
        MoveStep::Wait(_) if !reports.has_leader(id) => blocked_without_majority(reports, home)
            .unwrap_or_else(|| MoveStep::Wait("the partition has no leader".to_owned())),
        step => step,
    }
}

fn during_copy(reports: &GroupReports, id: PartitionId, to: Holder) -> MoveStep {
    if reports.room(to.set) == Some(0) {
        return MoveStep::Cancel;
    }
    if let Some(reason) = reports.silent_voter(to.set) {
        return MoveStep::Blocked(reason);
    }
    for voter in reports.voters(to.set) {
        if reports.replica(voter.id, id).is_none() {
            return MoveStep::Wait(format!("{} has not opened its replica", voter.address));
        }
        if !reports.has_copied(voter.id, id) {
            return MoveStep::Wait(format!("{} has not caught up", voter.address));
        }
    }
    if reports.settled(id).is_none() {
        return MoveStep::Wait("the partition is changing its members".to_owned());
    }
    MoveStep::Switch
}

/// Finishes once a target node has applied a membership that has only target nodes. That entry is then committed, so a
/// majority of the target nodes has the whole log up to it, and the source nodes may discard their replicas.
fn during_switch(reports: &GroupReports, id: PartitionId, to: Holder) -> MoveStep {
    let has_only_targets = |replica: &Group| {
        let is_target = |node: &u64| replica.incarnations.get(node) == Some(&to.incarnation);
        let Some(group) = &replica.settled else { return false };
        !group.nodes.is_empty() && group.nodes.keys().all(is_target)
    };
    let voters = reports.voters(to.set);
    let replicas: Vec<&Group> =
        voters.iter().filter_map(|voter| reports.replica(voter.id, id)).collect();
    if replicas.iter().copied().any(has_only_targets) {
        return MoveStep::Finish;
    }
    let reason = if replicas.iter().any(|replica| replica.leads) {
        "the new leader has not removed the old replicas"
    } else {
        "the old leader has not handed over to the new voters"
    };
    blocked_without_majority(reports, to).unwrap_or_else(|| MoveStep::Wait(reason.to_owned()))
}

fn during_cancel(reports: &GroupReports, id: PartitionId, to: Holder) -> MoveStep {
    if reports.voters(to.set).iter().all(|voter| reports.has_left(voter.id, id)) {
        return MoveStep::Finish;
    }
    MoveStep::Wait("the leader has not removed the new replicas".to_owned())
}

fn blocked_without_majority(reports: &GroupReports, holder: Holder) -> Option<MoveStep> {
    reports.silent_majority(holder.set).map(MoveStep::Blocked)
}
