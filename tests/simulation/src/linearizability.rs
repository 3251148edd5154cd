//! A linearizability checker: Wing and Gong's search for an order of operations that explains their results, with
//! Lowe's cache of visited states.
//!
//! Operations that did not overlap keep their order. An operation with an unknown outcome may take effect once at any
//! time after its start, or never.

use std::{collections::HashSet, fmt::Display, hash::Hash};

/// The maximum number of operations on one object that the search supports.
const MAX_OPERATIONS: usize = u128::BITS as usize;

/// An operation with a start and an end.
pub trait Timed: Display {
    /// The start and the end, as positions in the global order of events. An unknown outcome ends at [`u64::MAX`].
    fn span(&self) -> (u64, u64);
}

/// Returns a description of the operations if no order explains them.
///
/// `after` returns the states that an operation can produce from a state. Its third argument is the operation that
/// returns next; the step takes effect before that.
pub fn find_violation<O: Timed, S: Clone + Eq + Hash>(
    mut operations: Vec<&O>,
    start: &S,
    after: impl FnMut(&S, &O, &O) -> Vec<S>,
) -> Option<String> {
    if operations.len() > MAX_OPERATIONS {
        return Some(format!("{} operations are too many to check", operations.len()));
    }
    // Most operations with an unknown outcome had no effect, so they are tried last.
    operations.sort_by_key(|operation| operation.span().1);
    let mut search = Search { operations: &operations, after, tried: HashSet::new(), stuck: 0 };
    if search.can_complete(0, start) {
        return None;
    }
    let stuck = operations[search.stuck];
    operations.sort_by_key(|operation| operation.span().0);
    let lines: Vec<_> = operations.iter().map(ToString::to_string).collect();
    Some(format!(
        "no order of these operations explains their results:\n  {}\n  no order gets past: {stuck}",
        lines.join("\n  ")
    ))
}

struct Search<'a, O, S, F> {
    /// Sorted by end time.
    operations: &'a [&'a O],
    after: F,
    tried: HashSet<(u128, S)>,
    /// The first operation that no order has got past.
    stuck: usize,
}

impl<O: Timed, S: Clone + Eq + Hash, F: FnMut(&S, &O, &O) -> Vec<S>> Search<'_, O, S, F> {
    /// Whether some order of the remaining operations explains their results, starting from `state`. `done` has one bit
    /// for each operation that is already placed.
    fn can_complete(&mut self, done: u128, state: &S) -> bool {
        let (operations, first) = (self.operations, done.trailing_ones() as usize);
        let Some(next) = operations.get(first).filter(|next| next.span().1 != u64::MAX) else {
            return true;
        };
        self.stuck = self.stuck.max(first);
        if !self.tried.insert((done, state.clone())) {
            return false;
        }
        let remaining = operations.iter().enumerate().filter(|(n, _)| done & (1 << n) == 0);
        remaining.filter(|(_, operation)| operation.span().0 < next.span().1).any(
            |(n, operation)| {
                let states = (self.after)(state, operation, next);
                states.iter().any(|state| self.can_complete(done | (1 << n), state))
            },
        )
    }
}
