//! Checks and commits an operator's *orders* for the replica sets: to drain or remove a set, to move a partition, or to
//! change the settings of moves. An order is checked on the layout that it would lead to.
//!
//! The *layout* is the directory's record of the sets and their partitions. A partition's *home* is the set that has
//! it. A move first copies the partition to the target set, and can be cancelled only in that stage. The `number` of a
//! partition's assignment rises with each step of a move.

use super::{moves::busy_sets, reports::held_by, rules::conflict};
use crate::{consensus::partition::RequestError, node::Node};
use diagnosis::words::format_count;
use model::{
    Error, Holder, MoveSettings, MoveStage, PartitionId, PartitionMove, ReplicaSet, SetChange,
    SetId, SetLayout, Subject,
};
use proto::v1::change_sets_request::Change;
use std::sync::Arc;

impl Node {
    /// Checks an order, and returns the layout that it would lead to.
    pub(crate) async fn plan_order(
        &self,
        layout: &SetLayout,
        order: Change,
    ) -> Result<Arc<SetLayout>, Error> {
        let mut next = layout.clone();
        let change = apply_order(&mut next, order)?;
        let next = Arc::new(next);
        let changes_rate = matches!(order, Change::Rate(_));
        let begins_moves = matches!(
            change,
            Some(SetChange::Begin { .. } | SetChange::Drain { draining: true, .. })
        );
        let needs_reports = changes_rate || begins_moves;
        if !needs_reports {
            return Ok(next);
        }
        let reports = self.ask_all_sets(&next).await;
        let planner = self.planner(&reports)?;
        match change {
            Some(SetChange::Begin { partition, to, .. }) => planner.check_move(partition, to)?,
            Some(SetChange::Drain { .. }) => planner.check_drains()?,
            // The new rate must suffice for the copies in progress.
            _ => {
                for (id, assignment) in &next.assignments {
                    if let Some(PartitionMove { to, stage: MoveStage::Copy }) = assignment.moving {
                        planner.check_rate(*id, to.set)?;
                    }
                }
            }
        }
        Ok(next)
    }

    /// Checks and commits an order. The caller holds the membership lock.
    pub(crate) async fn execute_order(
        &self,
        layout: &SetLayout,
        order: Change,
    ) -> Result<(), RequestError> {
        let Some(change) = apply_order(&mut layout.clone(), order)? else { return Ok(()) };
        self.plan_order(layout, order).await?;
        self.change_layout(layout, change).await
    }
}

/// Applies an order to `layout`. Returns the change for the directory, or `None` if the order is already in effect.
pub(super) fn apply_order(
    layout: &mut SetLayout,
    order: Change,
) -> Result<Option<SetChange>, Error> {
    let settings = layout.settings;
    match order {
        Change::Drain(set) => set_draining(layout, SetId(set), true),
        Change::Keep(set) => set_draining(layout, SetId(set), false),
        Change::Remove(set) => remove(layout, SetId(set)),
        Change::Relocate(order) => relocate(layout, PartitionId(order.partition), SetId(order.to)),
        Change::Rate(bytes_per_second) => {
            change_settings(layout, MoveSettings { bytes_per_second, ..settings })
        }
        Change::Paused(paused) => change_settings(layout, MoveSettings { paused, ..settings }),
    }
}

fn set_draining(
    layout: &mut SetLayout,
    set: SetId,
    draining: bool,
) -> Result<Option<SetChange>, Error> {
    let was_draining = std::mem::replace(&mut further_set(layout, set)?.draining, draining);
    Ok((was_draining != draining).then_some(SetChange::Drain { set, draining }))
}

fn remove(layout: &mut SetLayout, set: SetId) -> Result<Option<SetChange>, Error> {
    if !layout.sets.contains_key(&set) {
        return Ok(None);
    }
    let partitions = held_by(layout, set).len() as u64;
    let members = &mut further_set(layout, set)?.members;
    if partitions > 0 {
        return Err(conflict(format!(
            "set {set} still has {}: first empty the set with `cairn member drain --set {set}`",
            format_count(partitions, "partition")
        )));
    }
    let expected = members.clone();
    members.voters.clear();
    for member in &mut members.nodes {
        member.leaving = true;
    }
    let members = members.clone();
    Ok((members != expected).then_some(SetChange::Members { set, expected, members }))
}

/// Begins to move a partition. An order to move it back to its home set cancels a copy in progress.
fn relocate(
    layout: &mut SetLayout,
    partition: PartitionId,
    to: SetId,
) -> Result<Option<SetChange>, Error> {
    let mut assignment = layout.assignments.get(&partition).copied().ok_or_else(|| {
        Error::invalid(format!(
            "partition {partition} cannot move: the data partitions are 1 to {}",
            layout.assignments.len()
        ))
    })?;
    let number = assignment.number;
    let copy = assignment.moving.filter(|moving| moving.stage == MoveStage::Copy);
    // The set on which the partition will end up without this order.
    let destination = copy.map_or(assignment.voting(), |moving| moving.to);
    if destination.set == to {
        return Ok(None);
    }
    let change = match copy {
        Some(moving) if to == assignment.home.set => {
            assignment.moving = Some(PartitionMove { stage: MoveStage::Cancel, ..moving });
            SetChange::Cancel { partition, number }
        }
        _ => {
            check_sets(layout, assignment.home.set, to)?;
            let holder = Holder { set: to, incarnation: number + 1 };
            assignment.moving = Some(PartitionMove { to: holder, stage: MoveStage::Copy });
            SetChange::Begin { partition, number, to }
        }
    };
    assignment.number += 1;
    layout.assignments.insert(partition, assignment);
    Ok(Some(change))
}

fn check_sets(layout: &SetLayout, from: SetId, to: SetId) -> Result<(), Error> {
    let target = layout.sets.get(&to).ok_or_else(|| no_such_set(to))?;
    if let Some(set) = busy_sets(layout).into_iter().find(|set| [from, to].contains(set)) {
        return Err(conflict(format!(
            "set {set} is busy with a move: wait until `cairn member list` no longer shows that move"
        )));
    }
    if !target.is_formed() {
        return Err(conflict(format!(
            "set {to} has no voters: a set needs three nodes that have caught up; see `cairn member list`"
        )));
    }
    if target.draining {
        return Err(conflict(format!(
            "set {to} is being drained: first run `cairn member drain --set {to} --cancel`"
        )));
    }
    Ok(())
}

fn change_settings(
    layout: &mut SetLayout,
    settings: MoveSettings,
) -> Result<Option<SetChange>, Error> {
    if settings.bytes_per_second < MoveSettings::MIN_BYTES_PER_SECOND {
        return Err(Error::invalid("the rate of moves must be at least 1 MiB a second"));
    }
    let previous = std::mem::replace(&mut layout.settings, settings);
    Ok((previous != settings).then_some(SetChange::Settings(settings)))
}

/// A set other than set 0.
fn further_set(layout: &mut SetLayout, set: SetId) -> Result<&mut ReplicaSet, Error> {
    if set == SetId::FIRST {
        return Err(Error::invalid(
            "set 0 cannot be drained or removed, because it has the directory: replace its nodes \
             with `cairn member replace OLD_HOST:PORT`",
        ));
    }
    layout.sets.get_mut(&set).ok_or_else(|| no_such_set(set))
}

fn no_such_set(set: SetId) -> Error {
    Error::not_found(Subject::Node, format!("set {set} does not exist; see `cairn member list`"))
}
