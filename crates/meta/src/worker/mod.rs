//! The background work that writes and the node itself need, and the status reports. The crate `upkeep` has the other
//! workers.
//!
//! Each worker runs in bounded steps, driven by the crate [`work`], and resumes after a restart. Most act only on the
//! partitions that this node leads. The maintenance loops run on every node.

pub(crate) mod census;
mod clock;
pub(crate) mod compaction;
pub(crate) mod damage;
pub(crate) mod deletion;
pub(crate) mod expiry;
mod gauges;
mod generation;
mod liveness;
pub(crate) mod maintenance;
pub(crate) mod members;
mod outbox;
mod parts;
mod quota_marks;
pub(crate) mod starts;
pub(crate) mod status;
mod survey;
mod suspects;

use crate::{
    consensus::partition::{Partition, RequestError},
    node::{Node, foreign, packer::PartitionHandle, watchdog},
    storage::{fence, scan_pool},
};
use boxed::boxed;
use futures::future::BoxFuture;
use model::{Error, Passes, SetLayout, Worker};
use state::{AdvanceWorker, Command, LogTime};
use std::{future::Future, time::Duration};
use tokio::task::JoinSet;
use work::{BackgroundTask, NextStep, WorkMeter};

/// How often a worker without work looks for some.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// The result of a step that found no work.
pub const IDLE: NextStep = NextStep::Wait(IDLE_INTERVAL);

/// A scan that finds nothing to do is repeated only after this multiple of its duration.
pub const FRUITLESS_SCAN_FACTOR: u32 = 20;

/// A partition, together with the node that leads it.
#[derive(Clone)]
pub struct PartitionLeader {
    pub node: Node,
    pub partition: Partition,
}

impl PartitionLeader {
    #[boxed]
    pub async fn propose(&self, command: Command) -> Result<state::CommandResponse, RequestError> {
        self.partition.propose(self.node.now(), None, command).await
    }

    /// The current log time.
    pub fn log_time(&self) -> LogTime {
        self.partition.time(self.node.now())
    }

    /// Writes the record of a worker's passes, unless another leader has written it since it was read.
    #[boxed]
    pub async fn save_passes(
        &self,
        worker: Worker,
        passes: &mut Passes,
    ) -> Result<(), RequestError> {
        let command = AdvanceWorker { worker, passes: passes.clone() };
        self.propose(Command::AdvanceWorker(Box::new(command))).await?;
        passes.steps += 1;
        Ok(())
    }

    pub async fn run_long_read<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> Result<T, state::Failure> + Send + 'static,
    ) -> Result<T, Error> {
        self.node.run_long_read(read).await
    }
}

impl Node {
    /// Runs a long read on a blocking thread. A node runs at most `scan_threads` of them at a time.
    pub async fn run_long_read<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> Result<T, state::Failure> + Send + 'static,
    ) -> Result<T, Error> {
        let _permit = self.long_reads.acquire().await;
        disk::offload(&*self.seams.disk, read).await.map_err(internal_error)
    }

    /// Starts this crate's workers for the node and the directory. Not generic, or they would be compiled in the
    /// caller's crate.
    #[inline(never)]
    pub fn start_workers(&self) -> WorkerTasks {
        let mut workers = WorkerTasks { node: self.clone(), tasks: JoinSet::new() };
        workers.spawn_loop(maintenance::run);
        workers.spawn_loop(clock::run);
        workers.spawn_loop(compaction::run);
        workers.spawn_loop(compaction::deleted_data::run);
        workers.spawn_loop(compaction::sweeps::run);
        workers.spawn_loop(watchdog::run);
        workers.spawn_loop(generation::run);
        workers.spawn_loop(members::succession::run);
        workers.spawn_loop(members::succession::watch_for_broken_links);
        workers.spawn_loop(members::balance::run);
        workers.spawn_loop(members::load::run);
        workers.spawn_loop(gauges::run);
        workers.spawn_loop(foreign::groups::run);
        workers.spawn_scanning_loop(clock::overdue::run);
        workers.spawn_on_leader(Worker::Liveness, self.directory(), liveness::LivenessWorker::new);
        workers.spawn_on_leader(Worker::Members, self.directory(), members::GoalWorker::new);
        workers.spawn_partition_mover();
        workers.spawn_group_workers(self.directory());
        workers
    }

    /// Starts this crate's workers for a data partition.
    #[inline(never)]
    pub fn start_data_workers(handle: &PartitionHandle) -> WorkerTasks {
        let mut workers = WorkerTasks { node: handle.node.clone(), tasks: JoinSet::new() };
        let partition = &handle.partition;
        workers.spawn_group_workers(partition);
        workers.spawn_on_leader(Worker::Expiry, partition, expiry::ExpiryWorker::new);
        workers.spawn_on_leader(Worker::Parts, partition, parts::PartsWorker::new);
        workers.spawn_on_leader(Worker::Census, partition, census::CensusWorker::new);
        workers.spawn_quota_marker(partition);
        workers.spawn_on_leader(Worker::Scrub, partition, |leader| damage::DamageWorker { leader });
        workers
    }

    /// Runs a worker whenever `is_active` returns true and no operator has paused it, but not before the directory is
    /// converted. Never returns.
    pub fn run_worker<'a, W: BackgroundTask + 'static>(
        self,
        worker: Worker,
        is_active: impl Fn() -> bool + Send + Sync + 'a,
        mut new: impl FnMut() -> W + Send + 'a,
    ) -> BoxFuture<'a, ()> {
        let new = move || -> Box<dyn AnyTask> { Box::new(new()) };
        self.run_any_worker(worker, Box::new(is_active), Box::new(new))
    }

    /// Not generic over the worker, so that the runner is compiled once.
    #[inline(never)]
    fn run_any_worker<'a>(
        self,
        worker: Worker,
        is_active: Box<dyn Fn() -> bool + Send + Sync + 'a>,
        mut new: Box<dyn FnMut() -> Box<dyn AnyTask> + Send + 'a>,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let meter = self.workers.register(worker);
            // This fails only if the directory has stopped, which ends the node.
            let mut applied = self.directory().watch_applied();
            if applied.wait_for(|_| self.directory().is_converted()).await.is_err() {
                return std::future::pending().await;
            }
            let is_paused = || self.registry.settings().pause(worker, self.time()).is_some();
            let new = || PacedTask { task: new(), node: self.clone(), had_work: true };
            work::run(worker, WorkMeter::clone(&meter), || is_active() && !is_paused(), new).await;
        })
    }
}

/// A [`BackgroundTask`] of any type.
trait AnyTask: Send {
    fn boxed_step<'a>(&'a mut self, meter: &'a WorkMeter)
    -> BoxFuture<'a, Result<NextStep, Error>>;
}

impl<W: BackgroundTask> AnyTask for W {
    fn boxed_step<'a>(
        &'a mut self,
        meter: &'a WorkMeter,
    ) -> BoxFuture<'a, Result<NextStep, Error>> {
        Box::pin(self.step(meter))
    }
}

/// A worker whose pauses are longer while its node is idle.
struct PacedTask {
    task: Box<dyn AnyTask>,
    node: Node,
    /// Whether the previous step found work. The first wait after work is left to the runner, which then records that
    /// the worker is no longer busy.
    had_work: bool,
}

impl BackgroundTask for PacedTask {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        let next = self.task.boxed_step(meter).await?;
        let had_work = std::mem::replace(&mut self.had_work, next == NextStep::More);
        match next {
            NextStep::Wait(interval) if interval >= IDLE_INTERVAL && !had_work => {
                self.node.pause(interval).await;
                Ok(NextStep::Wait(Duration::ZERO))
            }
            next => Ok(next),
        }
    }
}

/// Whether this node runs the workers of a partition.
pub fn leads(partition: &Partition) -> bool {
    partition.is_leader() && partition.is_converted()
}

/// Whether a worker must wait for a recovery, because it would act on outdated metadata.
pub fn waits_for_recovery(worker: Worker, partition: &Partition) -> bool {
    use Worker::{Comparison, Deletions, Expiry, Moves, Removal, Repair};
    match worker {
        Comparison | Deletions | Expiry | Moves | Removal => partition.recovery().is_some(),
        // Repairs wait only for the recovery's first pass over the volumes.
        Repair => partition.recovery().is_some_and(|recovery| recovery.pass.is_none()),
        _ => false,
    }
}

/// The tasks of a node's workers.
pub struct WorkerTasks {
    pub node: Node,
    pub tasks: JoinSet<()>,
}

impl WorkerTasks {
    /// The workers that the directory and the data partitions have in common.
    fn spawn_group_workers(&mut self, partition: &Partition) {
        self.spawn_on_leader(Worker::Outbox, partition, outbox::OutboxWorker::new);
        self.spawn_on_leader(Worker::Deletions, partition, |leader| deletion::DeletionWorker {
            leader,
        });
        self.spawn_on_leader(Worker::Members, partition, members::GroupWorker::new);
    }

    /// Spawns a worker that runs while this node leads the partition.
    pub fn spawn_on_leader<W: BackgroundTask + 'static>(
        &mut self,
        worker: Worker,
        partition: &Partition,
        new: fn(PartitionLeader) -> W,
    ) {
        let leader = PartitionLeader { node: self.node.clone(), partition: partition.clone() };
        let partition = partition.clone();
        let is_active = move || leads(&partition) && !waits_for_recovery(worker, &partition);
        let work = self.node.clone().run_worker(worker, is_active, move || new(leader.clone()));
        // These two react to failures, and must not wait behind a scan.
        if matches!(worker, Worker::Liveness | Worker::Members) {
            self.tasks.spawn(work);
        } else {
            self.spawn_scanning(work);
        }
    }

    /// Spawns work that may scan a state store, on the threads for such scans.
    pub fn spawn_scanning(&mut self, work: impl Future<Output = ()> + Send + 'static) {
        scan_pool::WORKERS.spawn(&mut self.tasks, Box::pin(work));
    }

    /// The worker that moves partitions between replica sets. It starts once the cluster has a second set.
    fn spawn_partition_mover(&mut self) {
        let node = self.node.clone();
        let directory = node.directory().clone();
        let leader = PartitionLeader { node: node.clone(), partition: directory.clone() };
        let is_active = move || directory.is_leader();
        let new = move || members::PartitionMover::new(leader.clone());
        self.tasks.spawn(async move {
            node.wait_until_layout(SetLayout::has_sets).await;
            node.run_worker(Worker::Members, is_active, new).await;
        });
    }

    /// The worker that marks the accounts with quotas in the directory. It starts once the cluster has a second set.
    fn spawn_quota_marker(&mut self, partition: &Partition) {
        let node = self.node.clone();
        let partition = partition.clone();
        let leader = PartitionLeader { node: node.clone(), partition: partition.clone() };
        let is_active = move || leads(&partition);
        let new = move || quota_marks::QuotaMarker::new(leader.clone());
        self.spawn_scanning(async move {
            node.wait_until_layout(SetLayout::has_sets).await;
            node.run_worker(Worker::Members, is_active, new).await;
        });
    }

    /// Spawns a maintenance loop that may scan a state store.
    pub fn spawn_scanning_loop<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        run: fn(Node) -> F,
    ) {
        let node = self.node.clone();
        let new = move || MaintenanceLoop { node: node.clone(), run };
        self.spawn_scanning(self.node.clone().run_worker(Worker::Keeper, || true, new));
    }

    /// Spawns a maintenance loop that scans no state store.
    fn spawn_loop<F: Future<Output = ()> + Send + 'static>(&mut self, run: fn(Node) -> F) {
        let node = self.node.clone();
        let new = move || MaintenanceLoop { node: node.clone(), run };
        self.tasks.spawn(self.node.clone().run_worker(Worker::Keeper, || true, new));
    }
}

/// A maintenance loop. It is never paused, so it needs no steps.
struct MaintenanceLoop<F> {
    node: Node,
    run: fn(Node) -> F,
}

impl<F: Future<Output = ()> + Send> BackgroundTask for MaintenanceLoop<F> {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        (self.run)(self.node.clone()).await;
        Ok(IDLE)
    }
}

/// The error for a failed read of the state.
pub fn internal_error(failure: state::Failure) -> Error {
    fence::read_error(failure)
}
