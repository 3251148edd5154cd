//! Background tasks that begin and end with a replica.

use crate::{
    consensus::partition::Partition,
    node::{Node, packer::PartitionHandle},
};
use boxed::boxed;
use model::PartitionId;
use tokio::task::JoinSet;

/// Runs some tasks for each of a node's replicas of data partitions.
pub struct ReplicaTasks {
    node: Node,
    start: Box<dyn Fn(PartitionHandle) -> JoinSet<()> + Send + Sync>,
    running: Vec<RunningTasks>,
}

struct RunningTasks {
    replica: Partition,
    tasks: JoinSet<()>,
}

impl ReplicaTasks {
    /// `start` spawns the tasks of one replica.
    pub fn new(
        node: Node,
        start: impl Fn(PartitionHandle) -> JoinSet<()> + Send + Sync + 'static,
    ) -> Self {
        Self { node, start: Box::new(start), running: Vec::new() }
    }

    /// Adds a task that scans a replica. It runs on the workers' threads, which serve no requests.
    pub fn spawn_scanning(tasks: &mut JoinSet<()>, work: futures::future::BoxFuture<'static, ()>) {
        crate::storage::scan_pool::WORKERS.spawn(tasks, work);
    }

    /// Starts and ends tasks as replicas open and close. Ends all tasks once `shutdown` is ready.
    pub async fn run(mut self, shutdown: impl Future<Output = ()>) {
        tokio::select! {
            biased;
            () = shutdown => {}
            () = self.follow_replicas() => {}
        }
        for running in &mut self.running {
            running.tasks.abort_all();
        }
        for running in &mut self.running {
            running.tasks.shutdown().await;
        }
    }

    #[boxed]
    async fn follow_replicas(&mut self) {
        let mut changes = self.node.watch_replicas();
        changes.mark_changed();
        while changes.changed().await.is_ok() {
            while let Some(index) = self.first_closed() {
                self.running[index].tasks.shutdown().await;
                let id = self.running.remove(index).replica.id();
                self.node.forget_partition(id);
            }
            self.start_missing();
        }
    }

    fn first_closed(&self) -> Option<usize> {
        self.running.iter().position(|running| running.replica.is_closed())
    }

    fn start_missing(&mut self) {
        for handle in self.node.partition_handles() {
            let replica = handle.partition.clone();
            if self.running.iter().all(|running| running.replica.id() != replica.id()) {
                let tasks = (self.start)(handle);
                self.running.push(RunningTasks { replica, tasks });
            }
        }
    }
}

impl Node {
    /// Drops what the tasks of a closed replica have recorded in memory.
    fn forget_partition(&self, id: PartitionId) {
        self.packs.failures.lock().remove(&id);
        self.packs.stuck.lock().remove(&id);
        self.first_due.lock().remove(&id);
        self.workers.forget_partition(id);
        self.repairs.forget_partition(id);
    }
}
