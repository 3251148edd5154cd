//! The threads of one pool, and the streams that they serve.

use crate::Md5;
use bytes::Bytes;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    io,
    sync::Arc,
    task::Waker,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

/// The most bytes of a stream that are hashed in one turn, before the other streams.
const TURN_BYTES: usize = 64 * 1024;

/// A stream that was neither started nor updated for this long is not waited for.
const ACTIVE_TIME: Duration = Duration::from_millis(100);

/// The threads of a pool. Dropping this joins them.
pub(super) struct HasherThreads {
    pub(super) pool: Arc<Pool>,
    threads: Vec<JoinHandle<()>>,
}

impl HasherThreads {
    pub(super) fn start(threads: usize, lanes: usize) -> io::Result<Arc<Self>> {
        let pool = Arc::new(Pool { lanes, state: Mutex::default(), work: Condvar::new() });
        let mut started = Self { pool, threads: Vec::new() };
        for number in 0..threads.max(1) {
            let pool = started.pool.clone();
            let builder = thread::Builder::new().name(format!("hasher-{number}"));
            started.threads.push(builder.spawn(move || pool.run())?);
        }
        Ok(Arc::new(started))
    }

    pub(super) fn count(&self) -> usize {
        self.threads.len()
    }
}

impl Drop for HasherThreads {
    fn drop(&mut self) {
        self.pool.state.lock().is_closed = true;
        self.pool.work.notify_all();
        for thread in self.threads.drain(..) {
            // No stream is left, so the thread has at most one turn to finish.
            let joined = thread.join();
            debug_assert!(joined.is_ok() || thread::panicking(), "a hasher panicked");
        }
    }
}

pub(super) struct Pool {
    lanes: usize,
    pub(super) state: Mutex<PoolState>,
    work: Condvar,
}

#[derive(Default)]
pub(super) struct PoolState {
    pub(super) streams: BTreeMap<u64, StreamState>,
    pub(super) next_id: u64,
    /// The streams that wait for a thread, each at most once.
    pub(super) queue: VecDeque<u64>,
    /// The streams without pending bytes, by the time of their last update.
    pub(super) idle: BTreeSet<(Instant, u64)>,
    /// The threads that have a turn.
    working: usize,
    /// When a sleeping thread will look at the queue by itself.
    alarm: Option<Instant>,
    is_closed: bool,
}

pub(super) struct StreamState {
    /// `None` during a turn.
    pub(super) md5: Option<Md5>,
    /// The pending data, each piece with the time at which it is due.
    pub(super) pieces: VecDeque<(Bytes, Instant)>,
    /// The pending bytes, with those of a running turn.
    pub(super) pending_bytes: usize,
    pub(super) updated_at: Instant,
    /// The task to wake when at most this many bytes are pending.
    pub(super) waiter: Option<(usize, Waker)>,
}

/// A stream while a thread hashes a piece of it.
struct Turn {
    id: u64,
    md5: Md5,
    piece: Bytes,
}

impl Pool {
    /// Wakes a thread if a change has made a turn possible earlier than any thread would notice.
    pub(super) fn notify(&self, state: MutexGuard<'_, PoolState>) {
        let is_earlier = |time| state.working > 0 || state.alarm.is_none_or(|alarm| time < alarm);
        if state.next_turn(self.lanes, Instant::now()).is_some_and(is_earlier) {
            drop(state);
            self.work.notify_one();
        }
    }

    fn run(&self) {
        let mut state = self.state.lock();
        while !state.is_closed {
            let now = Instant::now();
            match state.next_turn(self.lanes, now) {
                None => self.work.wait(&mut state),
                Some(time) if time > now => {
                    state.alarm = Some(time);
                    self.work.wait_until(&mut state, time);
                    state.alarm = None;
                }
                Some(_) => {
                    let turns = state.begin_turns(self.lanes);
                    self.notify(state);
                    state = self.hash(turns);
                }
            }
        }
    }

    fn hash(&self, mut turns: Vec<Turn>) -> MutexGuard<'_, PoolState> {
        let inputs = turns.iter_mut().map(|turn| (&mut turn.md5, &turn.piece[..]));
        Md5::update_together(&mut Vec::from_iter(inputs));
        // The pieces are dropped before a caller learns that they are hashed.
        let lengths =
            Vec::from_iter(turns.iter_mut().map(|turn| std::mem::take(&mut turn.piece).len()));
        let mut state = self.state.lock();
        let ends = turns.into_iter().zip(lengths);
        let wakers = Vec::from_iter(ends.filter_map(|(turn, bytes)| state.end_turn(turn, bytes)));
        if !wakers.is_empty() {
            MutexGuard::unlocked(&mut state, || wakers.into_iter().for_each(Waker::wake));
        }
        state.working -= 1;
        state
    }
}

impl PoolState {
    /// When a thread should take streams from the queue; `None` if it should wait for a change.
    fn next_turn(&self, lanes: usize, now: Instant) -> Option<Instant> {
        if self.queue.len() >= lanes {
            return Some(now);
        }
        // A working thread adds these to its own streams. Another thread would only split what is faster together.
        if self.working > 0 {
            return None;
        }
        let queued = self.queue.iter().filter_map(|id| self.streams.get(id)?.pieces.front());
        let due = queued.map(|(_, due)| *due).min()?;
        Some(self.idle.last().map_or(now, |(updated_at, _)| due.min(*updated_at + ACTIVE_TIME)))
    }

    fn begin_turns(&mut self, lanes: usize) -> Vec<Turn> {
        self.working += 1;
        let ids = self.queue.drain(..lanes.min(self.queue.len()));
        let turns = ids.filter_map(|id| {
            let stream = self.streams.get_mut(&id)?;
            let (front, _) = stream.pieces.front_mut()?;
            let piece = front.split_to(front.len().min(TURN_BYTES));
            stream.pieces.pop_front_if(|(rest, _)| rest.is_empty());
            Some(Turn { id, md5: stream.md5.take()?, piece })
        });
        turns.collect()
    }

    /// Returns the task to wake.
    fn end_turn(&mut self, turn: Turn, bytes: usize) -> Option<Waker> {
        let stream = self.streams.get_mut(&turn.id)?;
        stream.md5 = Some(turn.md5);
        stream.pending_bytes -= bytes;
        if stream.pending_bytes > 0 {
            self.queue.push_back(turn.id);
        } else {
            self.idle.insert((stream.updated_at, turn.id));
        }
        let (_, waker) = stream.waiter.take_if(|(low, _)| stream.pending_bytes <= *low)?;
        Some(waker)
    }
}
