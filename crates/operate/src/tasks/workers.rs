//! The passes that an operator asks of the background workers.

use crate::usage;
use client::{
    Error,
    admin::{VolumeId, Worker, WorkerChange},
};
use model::WorkerSetting;
use operator::Cluster;

/// Rejects a worker that an operator cannot simply run. A pass of `Moves` is a rebalance, which has a plan.
pub fn check_can_run(worker: Worker) -> anyhow::Result<()> {
    if worker == Worker::Moves {
        return Err(usage!("to start the moves worker, run `cairn rebalance`"));
    }
    if Worker::IN_GATEWAYS.contains(&worker) {
        return Err(usage!("the {worker} worker starts by itself when it has work"));
    }
    Ok(())
}

pub async fn start_pass(cluster: &Cluster, worker: Worker) -> Result<WorkerSetting, Error> {
    cluster.set_worker(worker, WorkerChange { run: true, ..WorkerChange::default() }).await
}

/// Starts a comparison that may delete all orphan chunks of these volumes.
pub async fn allow_garbage(cluster: &Cluster, volumes: &[VolumeId]) -> Result<(), Error> {
    for volume in volumes {
        cluster.allow_garbage(*volume).await?;
    }
    start_pass(cluster, Worker::Comparison).await.map(drop)
}
