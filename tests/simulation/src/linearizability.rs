//! The search for an order of operations that explains their answers: that of Wing and Gong, with
//! Lowe's memory of the states that were tried.
//!
//! Operations that did not overlap keep their order. One with an unknown outcome may be anywhere
//! after its start, once, or nowhere.

use std::{collections::HashSet, fmt::Display, hash::Hash};

/// Operations on one object that the search can take.
const MOST: usize = u128::BITS as usize;

/// An operation that took some time.
pub trait Timed: Display {
    /// Its start and its answer, as places in the order of all events; [`u64::MAX`] for no answer.
    fn span(&self) -> (u64, u64);
}

/// Tells the operations if no order explains them.
///
/// `after` gives the states that an operation can leave of a state. Its third argument is the
/// operation that is answered next: the step is taken before that answer.
pub fn unexplained<O: Timed, S: Clone + Eq + Hash>(
    mut operations: Vec<&O>,
    start: &S,
    after: impl FnMut(&S, &O, &O) -> Vec<S>,
) -> Option<String> {
    if operations.len() > MOST {
        return Some(format!("{} operations are too many to check", operations.len()));
    }
    // Most operations without an answer did nothing, so they are tried last.
    operations.sort_by_key(|operation| operation.span().1);
    let mut search = Search { operations: &operations, after, tried: HashSet::new(), stuck: 0 };
    if search.from(0, start) {
        return None;
    }
    let stuck = operations[search.stuck];
    operations.sort_by_key(|operation| operation.span().0);
    let told: Vec<_> = operations.iter().map(ToString::to_string).collect();
    Some(format!(
        "no order of these operations explains what was seen:\n  {}\n  \
         at the latest this one does not fit: {stuck}",
        told.join("\n  ")
    ))
}

struct Search<'a, O, S, F> {
    /// In the order of their answers.
    operations: &'a [&'a O],
    after: F,
    tried: HashSet<(u128, S)>,
    /// The first operation that no order has got past.
    stuck: usize,
}

impl<O: Timed, S: Clone + Eq + Hash, F: FnMut(&S, &O, &O) -> Vec<S>> Search<'_, O, S, F> {
    /// Whether the operations that are not `done` can follow a state.
    fn from(&mut self, done: u128, state: &S) -> bool {
        let (operations, first) = (self.operations, done.trailing_ones() as usize);
        let Some(next) = operations.get(first).filter(|next| next.span().1 != u64::MAX) else {
            return true;
        };
        self.stuck = self.stuck.max(first);
        if !self.tried.insert((done, state.clone())) {
            return false;
        }
        let left = operations.iter().enumerate().filter(|(n, _)| done & (1 << n) == 0);
        left.filter(|(_, operation)| operation.span().0 < next.span().1).any(|(n, operation)| {
            let states = (self.after)(state, operation, next);
            states.iter().any(|state| self.from(done | (1 << n), state))
        })
    }
}
