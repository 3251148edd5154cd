//! 7. A command is applied at most once, and an acknowledged one is never forgotten.
//!
//! The history of each object must be one that [a single cell](crate::naive) could have: there is an
//! [order] of the operations in which each finds the object as the one before left it. Refused
//! operations are not in it.

use crate::{
    contents::Contents,
    history::{Operation, Outcome},
    naive::Object,
    order::{self, Timed},
};

impl Timed for Operation {
    fn span(&self) -> (u64, u64) {
        (self.invoked, self.returned)
    }
}

/// The fault in an object's history, if there is one.
pub fn check(operations: &[Operation], contents: &mut Contents) -> Option<String> {
    let counts = |o: &&Operation| match o.outcome {
        Outcome::Refused => false,
        Outcome::Unknown => !o.action.looks(),
        _ => true,
    };
    let relevant = operations.iter().filter(counts).collect();
    order::unexplained(relevant, &Object::default(), |object, operation, _| {
        Vec::from_iter(object.after(operation, contents))
    })
}
