//! The replica sets, and the moves of partitions between them.
//!
//! A *replica set* is a group of metadata nodes. A partition's *assignment* names its *home*, the set that has its
//! replicas, and its move, if one is running. A move has three steps:
//!
//! 1. `Begin` starts the stage `Copy`, in which the target's nodes catch up.
//! 2. `Switch` makes the target's nodes the voters, or `Cancel` gives up the move.
//! 3. `Finish` ends the move. The set that votes by then is the home.

use super::{cluster, members};
use crate::{
    CommandResponse, Fatal,
    error::ApplyError,
    kv::{
        self,
        admin::{
            members::{VotersRecord, voters_key},
            sets::{self, AssignmentRecord, MoveSettingsRecord, SetRecord},
        },
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{
    Assignment, Holder, MAX_SETS, Members, MoveSettings, MoveStage, PartitionId, PartitionMove,
    ReplicaSet, SetChange, SetId, SetLayout,
};

/// A step in the move of a partition.
#[derive(Clone, Copy)]
enum Step {
    Begin(SetId),
    EndCopy(MoveStage),
    Finish,
}

pub(crate) fn change(
    cx: &mut ApplyContext,
    change: &SetChange,
) -> Result<CommandResponse, ApplyError> {
    let record = cluster::existing(cx)?;
    let layout = read::set_layout(&cx.txn)?;
    match *change {
        SetChange::Members { set, ref expected, ref members } => {
            set_members(cx, &layout, set, expected, members)
        }
        SetChange::Drain { set, draining } => set_draining(cx, &layout, set, draining),
        SetChange::Begin { partition, number, to } => {
            advance(cx, &layout, partition, number, Step::Begin(to))
        }
        SetChange::Switch { partition, number } => {
            advance(cx, &layout, partition, number, Step::EndCopy(MoveStage::Switch))
        }
        SetChange::Cancel { partition, number } => {
            advance(cx, &layout, partition, number, Step::EndCopy(MoveStage::Cancel))
        }
        SetChange::Finish { partition, number } => {
            advance(cx, &layout, partition, number, Step::Finish)
        }
        SetChange::Settings(settings) => save_settings(cx, settings),
    }?;
    cluster::save_changed(cx, record)?;
    Ok(CommandResponse::Done)
}

/// Replaces the members of a set other than set 0 by compare-and-set. The first nodes create the set, and a set without
/// nodes is deleted.
fn set_members(
    cx: &mut ApplyContext,
    layout: &SetLayout,
    id: SetId,
    expected: &Members,
    new: &Members,
) -> Result<(), ApplyError> {
    if id == SetId::FIRST {
        return Err(Reason::FirstSetStays.into());
    }
    let old = layout.sets.get(&id).cloned().unwrap_or_default();
    if old.members != *expected {
        return Err(Reason::MembersChanged.into());
    }
    members::check_set(layout, id, new)?;
    if new.voters.is_empty() && assignments_of(layout, id).next().is_some() {
        return Err(Reason::SetHasPartitions { set: id }.into());
    }
    if !layout.sets.contains_key(&id) {
        prepare_new_set(cx, layout)?;
    }
    members::replace_nodes(cx, &old.members.nodes, &new.nodes)?;
    if new.nodes.is_empty() {
        cx.txn.delete(sets::key(id).into_bytes());
    } else {
        save_set(cx, id, new, old.draining)?;
    }
    members::list_all_replicas(cx)
}

/// Checks that the cluster can have another set, and records the voters of set 0, which may be implicit so far.
fn prepare_new_set(cx: &mut ApplyContext, layout: &SetLayout) -> Result<(), ApplyError> {
    // A recovery begins by dropping all sets but set 0. Without a new set, no partition can move during it either.
    if read::recovery(&cx.txn)?.is_some_and(|recovery| recovery.finished.is_none()) {
        return Err(Reason::SetInRecovery.into());
    }
    if layout.sets.len() >= MAX_SETS {
        return Err(Reason::TooManySets { max: MAX_SETS }.into());
    }
    let first = &existing(layout, SetId::FIRST)?.members;
    members::check_set(layout, SetId::FIRST, first)?;
    Ok(kv::put(&mut cx.txn, voters_key(), &VotersRecord::from(first))?)
}

fn set_draining(
    cx: &mut ApplyContext,
    layout: &SetLayout,
    id: SetId,
    draining: bool,
) -> Result<(), ApplyError> {
    if id == SetId::FIRST {
        return Err(Reason::FirstSetStays.into());
    }
    Ok(save_set(cx, id, &existing(layout, id)?.members, draining)?)
}

fn save_set(
    cx: &mut ApplyContext,
    id: SetId,
    members: &Members,
    draining: bool,
) -> Result<(), Fatal> {
    let nodes = members.nodes.iter().map(|node| node.id).collect();
    let record = SetRecord { id, nodes, voters: members.into(), draining, reserved: None };
    kv::put(&mut cx.txn, sets::key(id), &record)
}

/// Takes one step of a move. Every step raises the assignment's number, so an outdated or repeated step is rejected.
fn advance(
    cx: &mut ApplyContext,
    layout: &SetLayout,
    partition: PartitionId,
    expected_number: u64,
    step: Step,
) -> Result<(), ApplyError> {
    let old = layout.assignments.get(&partition).ok_or(Reason::NoDataPartition { partition })?;
    if old.number != expected_number {
        return Err(Reason::MoveChanged { partition }.into());
    }
    let mut assignment = Assignment { number: old.number + 1, ..*old };
    match (step, old.moving) {
        (Step::Begin(set), None) if set != old.home.set => {
            check_new_move(layout, old.home.set, set)?;
            let to = Holder { set, incarnation: assignment.number };
            assignment.moving = Some(PartitionMove { to, stage: MoveStage::Copy });
        }
        (Step::EndCopy(stage), Some(PartitionMove { to, stage: MoveStage::Copy })) => {
            assignment.moving = Some(PartitionMove { to, stage });
        }
        (Step::Finish, Some(moving)) if moving.stage != MoveStage::Copy => {
            assignment.home = old.voting();
            assignment.moving = None;
        }
        _ => return Err(Reason::MoveChanged { partition }.into()),
    }
    let record = AssignmentRecord { partition, assignment, reserved: None };
    kv::put(&mut cx.txn, sets::assignment_key(partition), &record)?;
    Ok(members::list_replicas(cx, layout, partition, &assignment)?)
}

/// The target must take partitions, and each set takes part in only one move at a time.
fn check_new_move(layout: &SetLayout, from: SetId, to: SetId) -> Result<(), Reason> {
    let target = existing(layout, to)?;
    if !target.is_formed() || target.draining {
        return Err(Reason::SetTakesNoPartitions { set: to });
    }
    for set in [from, to] {
        if assignments_of(layout, set).any(|assignment| assignment.moving.is_some()) {
            return Err(Reason::SetIsMoving { set });
        }
    }
    Ok(())
}

fn save_settings(cx: &mut ApplyContext, settings: MoveSettings) -> Result<(), ApplyError> {
    if settings.bytes_per_second < MoveSettings::MIN_BYTES_PER_SECOND {
        return Err(Reason::MoveRateTooLow.into());
    }
    let record = MoveSettingsRecord { settings, reserved: None };
    Ok(kv::put(&mut cx.txn, sets::settings_key(), &record)?)
}

/// Leaves all nodes and partitions in set 0, as in a cluster that never had another set.
pub(super) fn drop_all(cx: &mut ApplyContext) -> Result<(), Fatal> {
    for prefix in [sets::all(), sets::assignments(), sets::settings_key()] {
        let records: Vec<_> = kv::scan(&cx.txn, &prefix).collect::<Result<_, _>>()?;
        for (key, _) in records {
            cx.txn.delete(key);
        }
    }
    Ok(())
}

fn existing(layout: &SetLayout, set: SetId) -> Result<&ReplicaSet, Reason> {
    layout.sets.get(&set).ok_or(Reason::NoSuchSet { set })
}

/// The assignments that name a set as home or as target.
fn assignments_of(layout: &SetLayout, set: SetId) -> impl Iterator<Item = &Assignment> {
    layout.assignments.values().filter(move |assignment| assignment.incarnation_in(set).is_some())
}
