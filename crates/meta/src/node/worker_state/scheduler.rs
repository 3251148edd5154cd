//! A priority queue for the repairs and moves of all partitions that a node leads.
//!
//! A running task holds a *slot*. A slot can be divided into *shares*, so that several repairs of small chunks take the
//! place of one large repair.

use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc};
use tokio::sync::Notify;

/// The most repairs of small chunks that share a slot.
const MAX_SHARES_PER_SLOT: usize = 8;

/// The priority of a task. The lowest value runs first, and the order is derived: every repair precedes every move,
/// and repairs compare by their fields from top to bottom.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RepairPriority {
    /// A repair, ordered by the losses that its metachunk can still survive, then by age.
    Repair {
        /// The further losses that the metachunk survives.
        survivable: u8,
        /// When it was queued.
        queued: u64,
    },
    Move,
}

/// Runs a bounded number of tasks, in order of priority.
pub struct RepairScheduler {
    shares_per_slot: usize,
    state: Mutex<SchedulerState>,
}

/// A priority, and an arrival number to break ties.
type QueueTicket = (RepairPriority, u64);

struct SchedulerState {
    max_shares: usize,
    used_shares: usize,
    arrivals: u64,
    waiting: BTreeMap<QueueTicket, WaitingTask>,
}

struct WaitingTask {
    shares: usize,
    wakeup: Arc<Notify>,
}

/// A task's slot, or its place in the queue. Released on drop.
pub struct RepairSlot<'a> {
    scheduler: &'a RepairScheduler,
    ticket: QueueTicket,
    shares: usize,
}

impl RepairScheduler {
    /// Creates a scheduler. Unless the slots are shared, each runs one task at a time.
    pub fn new(slots: usize, are_shared: bool) -> Self {
        let shares_per_slot = if are_shared { slots.min(MAX_SHARES_PER_SLOT) } else { 1 };
        Self {
            shares_per_slot,
            state: Mutex::new(SchedulerState {
                max_shares: slots.saturating_mul(shares_per_slot),
                used_shares: 0,
                arrivals: 0,
                waiting: BTreeMap::new(),
            }),
        }
    }

    /// The number of slots.
    pub fn slots(&self) -> usize {
        self.max_shares() / self.shares_per_slot
    }

    /// The shares of all slots.
    pub fn max_shares(&self) -> usize {
        self.state.lock().max_shares
    }

    /// Changes the number of slots. Running tasks keep theirs.
    pub fn set_slots(&self, slots: usize) {
        let mut state = self.state.lock();
        state.max_shares = slots.saturating_mul(self.shares_per_slot);
        state.wake_next();
    }

    /// The number of shares into which a slot is divided.
    pub fn shares_per_slot(&self) -> usize {
        self.shares_per_slot
    }

    /// Waits for a whole slot.
    pub async fn acquire(&self, priority: RepairPriority) -> RepairSlot<'_> {
        self.acquire_shares(priority, self.shares_per_slot).await
    }

    /// Waits for a part of a slot. A task never overtakes a more urgent one that needs more shares.
    pub async fn acquire_shares(&self, priority: RepairPriority, shares: usize) -> RepairSlot<'_> {
        let wakeup = Arc::new(Notify::new());
        let slot = {
            let mut state = self.state.lock();
            state.arrivals += 1;
            let ticket = (priority, state.arrivals);
            state.waiting.insert(ticket, WaitingTask { shares, wakeup: wakeup.clone() });
            state.wake_next();
            RepairSlot { scheduler: self, ticket, shares }
        };
        wakeup.notified().await;
        slot
    }
}

impl SchedulerState {
    /// Starts waiting tasks in the order of their tickets, until one does not fit.
    fn wake_next(&mut self) {
        while let Some(next) = self.waiting.first_entry()
            && self.used_shares + next.get().shares <= self.max_shares
        {
            let WaitingTask { shares, wakeup } = next.remove();
            self.used_shares += shares;
            wakeup.notify_one();
        }
    }
}

impl Drop for RepairSlot<'_> {
    fn drop(&mut self) {
        let mut state = self.scheduler.state.lock();
        let was_running = state.waiting.remove(&self.ticket).is_none();
        if was_running {
            state.used_shares -= self.shares;
        }
        state.wake_next();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, future::join_all};

    #[test]
    fn unshared_slots_limit_small_tasks_too() {
        let scheduler = RepairScheduler::new(2, false);
        let small = |_| scheduler.acquire_shares(RepairPriority::Move, 1).now_or_never();
        let running: Vec<_> = (0..4).filter_map(small).collect();
        assert_eq!(running.len(), 2);
    }

    #[test]
    fn a_change_of_the_slots_starts_waiting_tasks_and_stops_none() {
        let scheduler = RepairScheduler::new(1, false);
        let acquire = || scheduler.acquire(RepairPriority::Move);
        let first = acquire().now_or_never().unwrap();
        let mut waiting = Box::pin(acquire());
        assert!(waiting.as_mut().now_or_never().is_none());
        scheduler.set_slots(2);
        let second = waiting.now_or_never().unwrap();
        scheduler.set_slots(1);
        drop(first);
        assert!(acquire().now_or_never().is_none());
        drop(second);
        assert!(acquire().now_or_never().is_some());
    }

    #[test]
    fn small_tasks_share_a_slot_and_do_not_overtake_a_large_one() {
        let scheduler = RepairScheduler::new(2, true);
        let small = || scheduler.acquire_shares(RepairPriority::Move, 1);
        let mut running: Vec<_> = (0..4).map(|_| small().now_or_never().unwrap()).collect();
        assert!(small().now_or_never().is_none());
        running.pop();
        let mut large = Box::pin(scheduler.acquire(RepairPriority::Move));
        let mut later = Box::pin(small());
        assert!(large.as_mut().now_or_never().is_none());
        assert!(later.as_mut().now_or_never().is_none());
        drop(large);
        assert!(later.now_or_never().is_some());
        running.pop();
        assert!(scheduler.acquire(RepairPriority::Move).now_or_never().is_some());
    }

    #[tokio::test]
    async fn repairs_run_by_tolerance_then_age_and_before_moves() {
        let repair = |survivable, queued| RepairPriority::Repair { survivable, queued };
        let (scheduler, order) = (RepairScheduler::new(1, true), Mutex::new(Vec::new()));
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
