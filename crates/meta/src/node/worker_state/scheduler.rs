//! A priority queue for the repairs and moves of all partitions that a node leads.

use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::Notify;

/// The priority of a task. The lowest value runs first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RepairPriority {
    /// A repair, ordered by the losses that its metachunk can still survive, then by age.
    Repair {
        /// The further losses that the metachunk survives.
        survivable: u8,
        /// When it was queued.
        queued: u64,
    },
    /// A move.
    Move,
}

/// Runs a bounded number of tasks, in order of priority.
pub struct RepairScheduler {
    state: Mutex<SchedulerState>,
}

/// A priority, and an arrival number to break ties.
type QueueTicket = (RepairPriority, u64);

struct SchedulerState {
    free: usize,
    arrivals: u64,
    waiting: BTreeMap<QueueTicket, Arc<Notify>>,
}

/// A task's slot, or its place in the queue. Released on drop.
pub struct RepairSlot<'a> {
    scheduler: &'a RepairScheduler,
    ticket: QueueTicket,
}

impl RepairScheduler {
    /// Allows `max_concurrent` tasks at a time.
    pub fn new(max_concurrent: usize) -> Self {
        Self {
            state: Mutex::new(SchedulerState {
                free: max_concurrent,
                arrivals: 0,
                waiting: BTreeMap::new(),
            }),
        }
    }

    /// Waits for a slot.
    pub async fn acquire(&self, priority: RepairPriority) -> RepairSlot<'_> {
        let wakeup = Arc::new(Notify::new());
        let slot = {
            let mut state = self.state.lock();
            state.arrivals += 1;
            let ticket = (priority, state.arrivals);
            state.waiting.insert(ticket, wakeup.clone());
            state.wake_next();
            RepairSlot { scheduler: self, ticket }
        };
        wakeup.notified().await;
        slot
    }
}

impl SchedulerState {
    fn wake_next(&mut self) {
        while self.free > 0
            && let Some((_, next)) = self.waiting.pop_first()
        {
            self.free -= 1;
            next.notify_one();
        }
    }
}

impl Drop for RepairSlot<'_> {
    fn drop(&mut self) {
        let mut state = self.scheduler.state.lock();
        if state.waiting.remove(&self.ticket).is_none() {
            state.free += 1;
            state.wake_next();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, future::join_all};

    #[tokio::test]
    async fn repairs_run_by_tolerance_then_age_and_before_moves() {
        let repair = |survivable, queued| RepairPriority::Repair { survivable, queued };
        let (scheduler, order) = (RepairScheduler::new(1), Mutex::new(Vec::new()));
        let first = scheduler.acquire(RepairPriority::Move).await;
        assert!(
            scheduler.acquire(repair(0, 0)).now_or_never().is_none(),
            "dropping the future leaves the queue"
        );
        let priorities =
            [RepairPriority::Move, repair(2, 1), repair(0, 9), repair(1, 5), repair(0, 3)];
        let take_turn = async |priority| {
            let _slot = scheduler.acquire(priority).await;
            order.lock().push(priority);
        };
        tokio::join!(biased; join_all(priorities.map(take_turn)), async { drop(first) });
        assert_eq!(*order.lock(), [4, 2, 3, 1, 0].map(|at| priorities[at]));
    }
}
