//! Has each partition compacted until the engine's strategy finds nothing more to do, and runs the sweeps.
//!
//! The engine itself runs one compaction for each flush, which moves about one table down one level. A partition with
//! three levels needs several, which this thread orders from the engine's worker. That worker knows only the strategy
//! that was stored with the keyspace. For a sweep, and for a tree that needs larger tables, this thread *takes over* the
//! keyspace and compacts by itself. The two never compact one tree at once, because that is unsafe (`DECISIONS.md`).

use super::strategy;
use super::sweep::{Sweep, SweepRest, SweepStep};
use super::worker::EngineWorker;
use ::fjall::{AbstractTree, Database, Keyspace, Result};
use parking_lot::{Condvar, Mutex};
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

/// The engine merges the newest tables once there are this many.
pub(super) const MERGED_TABLES: usize = 4;

/// With this many unmerged runs a sweep pauses, so that it does not slow the writer down.
const MAX_RUNS_FOR_SWEEP: usize = 7;

/// The thread that compacts, or orders compactions. Partitions take turns, with one or two compactions each.
pub struct Compactor {
    shared: Arc<CompactorState>,
    thread: Option<JoinHandle<()>>,
}

struct CompactorState {
    database: Database,
    queue: Mutex<CompactionQueue>,
    changed: Condvar,
}

#[derive(Default)]
struct CompactionQueue {
    /// At most one entry for each partition.
    waiting: VecDeque<Keyspace>,
    /// The keyspace that has its turn, unless it was cancelled.
    running: Option<Keyspace>,
    /// By the names of the keyspaces.
    trees: BTreeMap<String, TreeState>,
    /// The disk space that sweeps may still fill. What they free does not count, because a scan may keep it.
    spare_bytes: u64,
    is_closed: bool,
}

/// What the compactor knows about one keyspace.
#[derive(Clone, Copy, Default)]
struct TreeState {
    /// The version that last needed no compaction. Asking the engine again would write to an idle disk.
    settled: Option<u64>,
    owner: TreeOwner,
    sweep: Option<Sweep>,
    rest: Option<SweepRest>,
    /// The sequence number after a sweep's last step, while a snapshot may keep the tables that the sweep replaced.
    swept_at: Option<u64>,
}

/// Who compacts a tree.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum TreeOwner {
    #[default]
    Worker,
    /// The worker gets no new requests for the tree, but may have old ones.
    TakingOver,
    Compactor,
    /// The worker, until the next start. If it fails too, the engine rejects all writes.
    WorkerAfterFailure,
}

impl TreeState {
    fn is_taken_over(&self) -> bool {
        matches!(self.owner, TreeOwner::TakingOver | TreeOwner::Compactor)
    }

    /// Whether the worker should not compact the tree, because its tables would be too small.
    fn awaits_takeover(&self, keyspace: &Keyspace) -> bool {
        self.owner == TreeOwner::Worker && strategy::has_outgrown_tables(keyspace)
    }
}

impl CompactionQueue {
    fn push(&mut self, keyspace: &Keyspace) {
        if !self.waiting.contains(keyspace) {
            self.waiting.push_back(keyspace.clone());
        }
    }

    fn tree(&mut self, keyspace: &Keyspace) -> &mut TreeState {
        self.trees.entry(keyspace.name().to_string()).or_default()
    }
}

impl Compactor {
    pub fn start(database: Database) -> std::io::Result<Self> {
        let shared =
            Arc::new(CompactorState { database, queue: Mutex::default(), changed: Condvar::new() });
        let state = shared.clone();
        let builder = thread::Builder::new().name("compactor".to_owned());
        let thread = builder.spawn(move || state.serve())?;
        Ok(Self { shared, thread: Some(thread) })
    }

    fn tree(&self, keyspace: &Keyspace) -> TreeState {
        *self.shared.queue.lock().tree(keyspace)
    }

    /// Has a keyspace compacted for as long as it needs that.
    pub fn request(&self, keyspace: &Keyspace) {
        let version = keyspace.tree.current_version();
        let tree = self.tree(keyspace);
        let is_settled =
            tree.settled == Some(version.id()) && version.l0().table_count() < MERGED_TABLES;
        if tree.is_taken_over() || (!is_settled && version.table_count() >= MERGED_TABLES) {
            self.shared.queue.lock().push(keyspace);
            self.shared.changed.notify_one();
        }
    }

    /// Whether a keyspace's memtable must stay empty, because its flush would make the worker compact.
    pub fn has_taken_over(&self, keyspace: &Keyspace) -> bool {
        self.tree(keyspace).is_taken_over()
    }

    /// Whether the worker may be told of a keyspace's new tables.
    pub fn leaves_to_worker(&self, keyspace: &Keyspace) -> bool {
        let tree = self.tree(keyspace);
        !tree.is_taken_over() && !tree.awaits_takeover(keyspace)
    }

    /// Whether a keyspace needs a compaction that the worker should not run.
    pub fn wants_takeover(&self, keyspace: &Keyspace) -> bool {
        keyspace.tree.level_table_count(0) >= Some(MERGED_TABLES)
            && self.tree(keyspace).awaits_takeover(keyspace)
    }

    /// Takes over a keyspace until it needs no compaction, and begins `sweep`. Only the keyspace's flusher may call
    /// this, and only when the memtables are empty.
    pub fn take_over(&self, keyspace: &Keyspace, sweep: Option<Sweep>) {
        let mut queue = self.shared.queue.lock();
        let tree = queue.tree(keyspace);
        match tree.owner {
            TreeOwner::WorkerAfterFailure => return,
            TreeOwner::Worker => tree.owner = TreeOwner::TakingOver,
            TreeOwner::TakingOver | TreeOwner::Compactor => {}
        }
        tree.sweep = tree.sweep.or(sweep);
        queue.push(keyspace);
        self.shared.changed.notify_one();
    }

    /// Sets the space that all sweeps may fill, and resumes that of a keyspace. Returns whether a new one may begin.
    pub fn allow_sweep(&self, keyspace: &Keyspace, spare_bytes: u64) -> bool {
        let mut queue = self.shared.queue.lock();
        queue.spare_bytes = spare_bytes;
        let tree = *queue.tree(keyspace);
        if tree.sweep.is_some() || tree.swept_at.is_some() {
            queue.push(keyspace);
            self.shared.changed.notify_one();
        }
        tree.sweep.is_none()
            && tree.owner != TreeOwner::WorkerAfterFailure
            && tree.rest.is_none_or(|rest| rest.until <= Instant::now())
    }

    /// Whether a sweep is running, or has left tables that it replaced.
    pub fn is_sweeping(&self, keyspace: &Keyspace) -> bool {
        let tree = self.tree(keyspace);
        tree.sweep.is_some() || tree.swept_at.is_some()
    }

    /// Orders no further compaction of a keyspace. Call this before deleting it: the engine then ignores orders.
    pub fn cancel(&self, keyspace: &Keyspace) {
        let mut queue = self.shared.queue.lock();
        queue.waiting.retain(|waiting| waiting != keyspace);
        queue.running.take_if(|running| running == keyspace);
        queue.trees.remove(&**keyspace.name());
    }

    /// Whether a request for a keyspace is unfinished. Otherwise nothing is gained by waiting.
    pub fn has_work(&self, keyspace: &Keyspace) -> bool {
        let queue = self.shared.queue.lock();
        queue.running.as_ref() == Some(keyspace) || queue.waiting.contains(keyspace)
    }
}

impl Drop for Compactor {
    /// Waits for the thread, because it keeps the database locked.
    fn drop(&mut self) {
        *self.shared.queue.lock() = CompactionQueue { is_closed: true, ..Default::default() };
        self.shared.changed.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl CompactorState {
    fn serve(&self) {
        let is_cancelled = || self.queue.lock().running.is_none();
        let worker = EngineWorker { database: &self.database, is_cancelled: &is_cancelled };
        while let Some((keyspace, tree)) = self.next_turn() {
            let before = keyspace.tree.current_version().id();
            let turn = if tree.is_taken_over() {
                // Syncs may wait for this thread, so it must outlive a panic of the engine.
                let compact = AssertUnwindSafe(|| self.compact_here(&worker, &keyspace, tree));
                catch_unwind(compact).unwrap_or(Err(::fjall::Error::Poisoned))
            } else {
                self.compact_in_worker(&worker, &keyspace, tree)
            };
            let turn = turn.map_err(super::wording::plain).inspect_err(|error| {
                let path = keyspace.path().display();
                tracing::error!(%error, %path, "cannot compact a state store: check the metadata disk and its free space");
            });
            let mut queue = self.queue.lock();
            if queue.running.take().is_none() {
                continue;
            }
            let is_requested_again = queue.waiting.contains(&keyspace);
            let now = queue.tree(&keyspace);
            match turn {
                Ok(true) => queue.push(&keyspace),
                Ok(false) => {
                    now.settled = Some(before);
                    if tree.is_taken_over() && now.sweep.is_none() && !is_requested_again {
                        now.owner = TreeOwner::Worker;
                    }
                }
                Err(_) if tree.is_taken_over() => {
                    *now = TreeState { owner: TreeOwner::WorkerAfterFailure, ..Default::default() };
                }
                Err(_) => {}
            }
        }
    }

    /// Waits for a request. `None` once the database closes.
    fn next_turn(&self) -> Option<(Keyspace, TreeState)> {
        let mut queue = self.queue.lock();
        self.changed.wait_while(&mut queue, |queue| queue.waiting.is_empty() && !queue.is_closed);
        queue.running = queue.waiting.pop_front();
        let keyspace = queue.running.clone()?;
        let tree = *queue.tree(&keyspace);
        Some((keyspace, tree))
    }

    /// Changes the state of the keyspace that has its turn, unless the turn was cancelled.
    fn update(&self, keyspace: &Keyspace, change: impl FnOnce(&mut TreeState)) {
        let mut queue = self.queue.lock();
        if queue.running.is_some() {
            change(queue.tree(keyspace));
        }
    }

    /// Has the worker run a compaction, unless the tree has outgrown it. Returns whether the keyspace needs another turn.
    fn compact_in_worker(
        &self,
        worker: &EngineWorker,
        keyspace: &Keyspace,
        tree: TreeState,
    ) -> Result<bool> {
        let before = keyspace.tree.current_version().id();
        let is_excluded = tree.awaits_takeover(keyspace);
        if tree.swept_at.is_some() {
            // Nothing else would advance the watermark of an idle database.
            self.update(keyspace, |tree| tree.swept_at = None);
            worker.collect_garbage(keyspace, is_excluded)?;
            let kept_since = tree.swept_at.filter(|swept_at| worker.gc_sequence() < *swept_at);
            self.update(keyspace, |tree| tree.swept_at = kept_since);
        }
        if is_excluded {
            return Ok(false);
        }
        worker.compact_once(keyspace)?;
        Ok(keyspace.tree.current_version().id() != before)
    }

    /// Runs a regular compaction of a keyspace that was taken over, and a step of its sweep. Returns whether the keyspace
    /// needs another turn.
    fn compact_here(
        &self,
        worker: &EngineWorker,
        keyspace: &Keyspace,
        tree: TreeState,
    ) -> Result<bool> {
        let spare_bytes = self.queue.lock().spare_bytes;
        let step = tree.sweep.zip(SweepStep::choose(keyspace, spare_bytes));
        let mut is_excluded = tree.owner == TreeOwner::Compactor;
        let mut has_changed = false;
        if let Some((_, SweepStep::WholeTree)) = step {
            // So that the merge may drop the newest removed values too.
            worker.collect_garbage(keyspace, is_excluded)?;
        } else {
            if !is_excluded {
                if !worker.finish_queued()? {
                    return Ok(false);
                }
                is_excluded = true;
                self.update(keyspace, |tree| tree.owner = TreeOwner::Compactor);
            }
            has_changed =
                strategy::run(keyspace, strategy::regular(keyspace), worker.gc_sequence())?;
        }
        if (worker.is_cancelled)() {
            return Ok(false);
        }
        let is_behind = has_changed && keyspace.tree.l0_run_count() >= MAX_RUNS_FOR_SWEEP;
        if let Some((mut sweep, step)) = step.filter(|_| !is_behind) {
            let written = sweep.advance(keyspace, step, spare_bytes, worker.gc_sequence())?;
            let mut queue = self.queue.lock();
            queue.spare_bytes = queue.spare_bytes.saturating_sub(written);
            drop(queue);
            let rest = sweep.is_finished().then(|| sweep.rest(keyspace, tree.rest));
            self.update(keyspace, |tree| {
                tree.sweep = Some(sweep).filter(|sweep| !sweep.is_finished());
                tree.rest = rest.or(tree.rest);
                tree.swept_at = Some(self.database.supervisor.seqno.get());
            });
            has_changed = true;
        }
        if has_changed {
            worker.collect_garbage(keyspace, is_excluded)?;
        }
        // Without the exclusion, the whole tree was merged, and nothing is left to do.
        Ok(has_changed && is_excluded)
    }
}
