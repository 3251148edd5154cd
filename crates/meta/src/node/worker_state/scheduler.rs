//! One line for the repairs and moves of all partitions that a node leads.

use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::Notify;

/// A place in the line; the lowest goes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// A repair: by the losses that its metachunk still survives, then by its age.
    Repair {
        /// The losses.
        survivable: u8,
        /// When it was queued.
        queued: u64,
    },
    /// A move.
    Move,
}

/// Lets a bounded number of tasks work, by rank.
pub struct Line(Mutex<State>);

/// A rank, and the number of an arrival.
type Ticket = (Rank, u64);

struct State {
    free: usize,
    arrivals: u64,
    waiting: BTreeMap<Ticket, Arc<Notify>>,
}

/// A task's turn, or its place in the line, until it is dropped.
pub struct Turn<'a> {
    line: &'a Line,
    ticket: Ticket,
}

impl Line {
    /// For so many tasks at once.
    pub fn new(at_once: usize) -> Self {
        Self(Mutex::new(State { free: at_once, arrivals: 0, waiting: BTreeMap::new() }))
    }

    /// Waits for a turn.
    pub async fn enter(&self, rank: Rank) -> Turn<'_> {
        let called = Arc::new(Notify::new());
        let turn = {
            let mut state = self.0.lock();
            state.arrivals += 1;
            let ticket = (rank, state.arrivals);
            state.waiting.insert(ticket, called.clone());
            state.call();
            Turn { line: self, ticket }
        };
        called.notified().await;
        turn
    }
}

impl State {
    fn call(&mut self) {
        while self.free > 0
            && let Some((_, next)) = self.waiting.pop_first()
        {
            self.free -= 1;
            next.notify_one();
        }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let mut state = self.line.0.lock();
        if state.waiting.remove(&self.ticket).is_none() {
            state.free += 1;
            state.call();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, future::join_all};

    #[tokio::test]
    async fn the_least_tolerance_goes_first_then_the_oldest_and_moves_last() {
        let repair = |survivable, queued| Rank::Repair { survivable, queued };
        let (line, order) = (Line::new(1), Mutex::new(Vec::new()));
        let first = line.enter(Rank::Move).await;
        assert!(line.enter(repair(0, 0)).now_or_never().is_none(), "it gives its place up");
        let ranks = [Rank::Move, repair(2, 1), repair(0, 9), repair(1, 5), repair(0, 3)];
        let take_turn = async |rank| {
            let _turn = line.enter(rank).await;
            order.lock().push(rank);
        };
        tokio::join!(biased; join_all(ranks.map(take_turn)), async { drop(first) });
        assert_eq!(*order.lock(), [4, 2, 3, 1, 0].map(|at| ranks[at]));
    }
}
