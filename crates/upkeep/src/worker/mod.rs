//! The workers, and their start. Each runs in bounded steps, driven by the crate [`work`], and resumes after a restart.
//! Most act only on the partitions that this node leads.

mod examination;
mod job_gauges;
mod moves;
pub(crate) mod reconcile;
pub(crate) mod recovery;
mod removal;
mod repair;
mod restarts;
mod search;
pub(crate) mod space;

use meta::{
    Node,
    packs::{PartitionHandle, ReplicaTasks},
    upkeep::{Partition, PartitionLeader, WorkerTasks, leads, waits_for_recovery},
};
use model::Worker;
use tokio::task::JoinSet;

/// Runs all workers of a node, including those of [`meta`], until `shutdown` is ready.
pub async fn run(node: &Node, shutdown: impl Future<Output = ()>) {
    let mut tasks = start_workers(node);
    ReplicaTasks::new(node.clone(), start_data_workers).run(shutdown).await;
    tasks.shutdown().await;
}

/// This is not generic, or every worker would be compiled in the caller's crate.
#[inline(never)]
fn start_workers(node: &Node) -> JoinSet<()> {
    let mut workers = node.start_workers();
    workers.spawn_scanning_loop(job_gauges::run);
    workers.spawn_scanning_loop(space::gauges::run);
    workers.spawn_scanning_loop(space::history::run);
    workers.spawn_scanning_loop(space::measure::run);
    workers.spawn_on_leader(Worker::Removal, node.directory(), |leader| removal::RemovalWorker {
        leader,
    });
    workers.tasks
}

#[inline(never)]
fn start_data_workers(handle: PartitionHandle) -> JoinSet<()> {
    let mut workers = Node::start_data_workers(&handle);
    let partition = &handle.partition;
    workers.spawn_on_leader(Worker::Repair, partition, repair::RepairWorker::new);
    workers.spawn_on_leader(Worker::Moves, partition, moves::MoveWorker::new);
    workers.spawn_on_leader(Worker::Comparison, partition, reconcile::ReconcileWorker::new);
    workers.spawn_on_leader(Worker::Recovery, partition, recovery::RecoveryWorker::new);
    spawn_examination(&mut workers, partition);
    spawn_restart_check(&mut workers, partition);
    workers.tasks
}

/// Examinations are part of reconciliation. They delete nothing, so they continue during a recovery, as repairs do.
fn spawn_examination(workers: &mut WorkerTasks, partition: &Partition) {
    let leader = PartitionLeader { node: workers.node.clone(), partition: partition.clone() };
    let partition = partition.clone();
    let is_active = move || leads(&partition) && !waits_for_recovery(Worker::Repair, &partition);
    let new = move || examination::ExaminationWorker::new(leader.clone());
    workers.spawn_scanning(workers.node.clone().run_worker(Worker::Comparison, is_active, new));
}

/// The check of restarted volumes pauses with the scrub, as it does on the chunk servers.
fn spawn_restart_check(workers: &mut WorkerTasks, partition: &Partition) {
    let leader = PartitionLeader { node: workers.node.clone(), partition: partition.clone() };
    let partition = partition.clone();
    let is_active =
        move || leads(&partition) && !waits_for_recovery(Worker::Comparison, &partition);
    let new = move || restarts::RestartWorker::new(leader.clone());
    workers.spawn_scanning(workers.node.clone().run_worker(Worker::Scrub, is_active, new));
}
