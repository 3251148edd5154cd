//! Work in the background. Each worker takes bounded steps in the runner of the crate [`work`], and
//! continues where it stopped after a restart. Most act only for partitions that this node leads; the
//! keeper's loops work on every node.

mod board;
pub(crate) mod census;
pub(crate) mod compare;
pub(crate) mod damage;
pub(crate) mod deletion;
mod era;
pub(crate) mod expiry;
mod gauges;
mod health_gauges;
mod job_gauges;
pub(crate) mod keeper;
mod liveness;
mod losses;
mod members;
mod moves;
mod outbox;
mod parts;
mod recovery;
mod removal;
pub(crate) mod repair;
pub(crate) mod rest;
mod search;

pub(crate) use board::Board;

use crate::{
    hang,
    node::Node,
    partition::{Partition, Refusal},
};
use model::{Error, PartitionId, Passes, Worker};
use state::{AdvanceWorker, Command, UPKEEP_LEVEL};
use std::{future::Future, time::Duration};
use tokio::task::JoinSet;
use work::{Meter, Next, Work};

/// The answer of a worker without work: it looks again in a second.
const IDLE: Next = Next::Wait(Duration::from_secs(1));

/// A partition at the node that leads it.
#[derive(Clone)]
pub(crate) struct Lead {
    pub(crate) node: Node,
    pub(crate) partition: Partition,
}

impl Lead {
    async fn propose(&self, command: Command) -> Result<state::Answer, Refusal> {
        self.partition.propose(self.node.now(), None, command).await
    }

    /// The log time now, in microseconds.
    fn log_time(&self) -> u64 {
        self.partition.time(self.node.now())
    }

    /// Whether the level allows workers to record their passes.
    fn has_upkeep(&self) -> bool {
        self.partition.level() >= UPKEEP_LEVEL
    }

    /// Writes the record of a worker's passes, unless another leader has written it since it was read.
    async fn advance(&self, worker: Worker, passes: &mut Passes) -> Result<(), Refusal> {
        let command = AdvanceWorker { worker, passes: passes.clone() };
        self.propose(Command::AdvanceWorker(Box::new(command))).await?;
        passes.steps += 1;
        Ok(())
    }

    /// Runs a long read on a thread that may block. A node runs one at a time.
    async fn read_long<T: Send + 'static>(
        &self,
        read: impl FnOnce() -> Result<T, state::Failure> + Send + 'static,
    ) -> Result<T, Error> {
        let _turn = self.node.0.board.long_reads.lock().await;
        disk::offload(&*self.node.0.seams.disk, read).await.map_err(failed)
    }
}

impl Node {
    /// Runs the workers until `shutdown` is ready.
    pub async fn run(&self, shutdown: impl Future<Output = ()>) {
        let mut tasks = self.start_workers();
        shutdown.await;
        tasks.shutdown().await;
    }

    /// Not generic, or every worker would be compiled in the caller's crate.
    #[inline(never)]
    fn start_workers(&self) -> JoinSet<()> {
        let mut crew = Crew { node: self.clone(), tasks: JoinSet::new() };
        crew.everywhere(keeper::run);
        crew.everywhere(rest::run);
        crew.everywhere(hang::run);
        crew.everywhere(era::run);
        crew.everywhere(members::succession::run);
        crew.everywhere(gauges::run);
        crew.everywhere(job_gauges::run);
        crew.everywhere(health_gauges::run);
        crew.at_leader(Worker::Liveness, self.directory(), liveness::Liveness::new);
        crew.at_leader(Worker::Removal, self.directory(), removal::Removal);
        crew.at_leader(Worker::Members, self.directory(), members::Goal);
        for partition in self.0.partitions.values() {
            crew.at_leader(Worker::Outbox, partition, outbox::Outbox::new);
            crew.at_leader(Worker::Deletions, partition, deletion::Deletions);
            crew.at_leader(Worker::Members, partition, members::Group);
            if partition.id() != PartitionId::DIRECTORY {
                crew.at_leader(Worker::Expiry, partition, expiry::Expiry::new);
                crew.at_leader(Worker::Parts, partition, parts::Parts::new);
                crew.at_leader(Worker::Repair, partition, repair::Repair::new);
                crew.at_leader(Worker::Moves, partition, moves::Moves::new);
                crew.at_leader(Worker::Census, partition, census::Walk::new);
                crew.at_leader(Worker::Comparison, partition, compare::Comparison::new);
                crew.at_leader(Worker::Scrub, partition, damage::Confirmation);
                crew.at_leader(Worker::Recovery, partition, recovery::Adopter::new);
            }
        }
        crew.tasks
    }

    /// Runs a worker for ever: while `on_duty` holds and no operator has paused it.
    pub async fn employ<W: Work>(
        self,
        worker: Worker,
        on_duty: impl Fn() -> bool,
        new: impl FnMut() -> W,
    ) {
        let meter = self.0.board.hire(worker);
        let is_paused = || self.0.registry.settings().pause(worker, self.time()).is_some();
        work::run(worker, meter, || on_duty() && !is_paused(), new).await;
    }
}

/// After a restore these workers would go by old knowledge.
fn waits_for_recovery(worker: Worker, partition: &Partition) -> bool {
    use Worker::{Comparison, Deletions, Expiry, Moves, Removal, Repair};
    match worker {
        Comparison | Deletions | Expiry | Moves | Removal => partition.recovery().is_some(),
        Repair => partition.recovery().is_some_and(|it| it.pass.is_none()),
        _ => false,
    }
}

/// The tasks of a node's workers.
struct Crew {
    node: Node,
    tasks: JoinSet<()>,
}

impl Crew {
    fn at_leader<W: Work + 'static>(&mut self, worker: Worker, of: &Partition, new: fn(Lead) -> W) {
        let (lead, of) = (Lead { node: self.node.clone(), partition: of.clone() }, of.clone());
        let on_duty = move || of.leads() && !waits_for_recovery(worker, &of);
        let work = self.node.clone().employ(worker, on_duty, move || new(lead.clone()));
        self.tasks.spawn(work);
    }

    fn everywhere<F: Future<Output = ()> + Send + 'static>(&mut self, run: fn(Node) -> F) {
        let node = self.node.clone();
        let new = move || Loop { node: node.clone(), run };
        self.tasks.spawn(self.node.clone().employ(Worker::Keeper, || true, new));
    }
}

/// A loop of the keeper. It is never paused, so it needs no steps.
struct Loop<F> {
    node: Node,
    run: fn(Node) -> F,
}

impl<F: Future<Output = ()> + Send> Work for Loop<F> {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        (self.run)(self.node.clone()).await;
        Ok(IDLE)
    }
}

fn failed(failure: state::Failure) -> Error {
    Error::internal(failure.to_string())
}
