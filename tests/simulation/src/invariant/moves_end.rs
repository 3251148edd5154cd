//! 41. Once faults stop, moves of partitions end, and each node has exactly the replicas of its set.
//!
//! A discarded replica leaves no record and no snapshot. The balance begins no move that does not improve it.

use super::convergence::{holds, partition_id};
use crate::{machine::Machine, sets::tracker::GroupTracker};
use kvstore::Store;
use model::SetLayout;
use std::ops::Bound::Unbounded;

/// A move raises its assignment's number when it begins, switches and finishes.
const CHANGES_PER_MOVE: u64 = 3;

/// Describes a move, or a replica that is yet to be opened or discarded.
pub fn find_pending(metas: &[Machine], tracker: &GroupTracker) -> Option<String> {
    for (id, assignment) in &tracker.layout.assignments {
        if let Some(moving) = assignment.moving {
            return Some(format!("p{id} is still moving: {moving:?}"));
        }
        for name in metas.iter().map(Machine::name) {
            let open = tracker.open_log(name, *id).map(|log| log.incarnation);
            let assigned = holds(&tracker.layout, name, *id).then_some(assignment.home.incarnation);
            if open != assigned {
                return Some(format!(
                    "{name} has incarnation {open:?} of p{id} instead of {assigned:?}"
                ));
            }
        }
    }
    None
}

/// Describes the data that a node keeps of another set's partition, if any.
pub fn find_remains(machine: &Machine, layout: &SetLayout) -> Option<String> {
    let name = machine.name();
    for (partition, store) in machine.stores()?.all() {
        if holds(layout, name, partition_id(&partition)) {
            continue;
        }
        if store.scan(Unbounded, Unbounded).next().is_some() {
            return Some(format!("{name} keeps records of {partition}"));
        }
        if let Some(file) = machine.snapshot_files(&partition).first() {
            return Some(format!("{name} keeps {}", file.display()));
        }
    }
    None
}

/// Checks the layout of a cluster that one move has made as balanced as it can be.
pub fn check_single_move(layout: &SetLayout) -> Option<String> {
    let changes: u64 = layout.assignments.values().map(|assignment| assignment.number).sum();
    (changes > CHANGES_PER_MOVE)
        .then(|| format!("the balance began a needless move: {:?}", layout.assignments))
}
