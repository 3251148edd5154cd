//! 7. A command is applied at most once, and an acknowledged command is never lost.
//!
//! Each object's history must be linearizable against [the sequential model](crate::object_model): there is an
//! [order](crate::linearizability) of the operations in which each sees the state that the previous one left. Rejected
//! operations are ignored.

use crate::{
    contents::ContentStore,
    history::{Operation, Outcome},
    linearizability::{self, Timed},
    object_model::ObjectModel,
};

impl Timed for Operation {
    fn span(&self) -> (u64, u64) {
        (self.invoked, self.returned)
    }
}

/// Checks the history of one object.
pub fn check(operations: &[Operation], contents: &mut ContentStore) -> Option<String> {
    let is_relevant = |o: &&Operation| match o.outcome {
        Outcome::Rejected => false,
        Outcome::Unknown => !o.action.is_read(),
        _ => true,
    };
    let relevant = operations.iter().filter(is_relevant).collect();
    linearizability::find_violation(relevant, &ObjectModel::default(), |object, operation, _| {
        Vec::from_iter(object.after(operation, contents))
    })
}
