//! Starting and stopping the packer of a node.

use crate::{
    Config,
    blobs::BlobAccess,
    reencode::{self, Converter},
    service::PackService,
    worker::{MAX_CONCURRENT_PACKS, PackWorker},
};
use client::Client;

use meta::{
    Node,
    packs::{PackerAttachment, PartitionHandle, ReplicaTasks},
};
use model::Error;
use std::{
    future::Future,
    sync::{Arc, PoisonError},
    time::Duration,
};
use tokio::{
    sync::{Mutex, Semaphore},
    task::JoinSet,
    time::{sleep, timeout},
};
use work::{BackgroundTask, NextStep, WorkMeter};

/// The packer of a metadata node. The node accepts inline data until the packer is dropped.
pub struct Packer {
    attachment: PackerAttachment,
    handle: PackerHandle,
}

/// Triggers a packer's work ahead of its schedule.
#[derive(Clone)]
pub struct PackerHandle(Arc<PackerState>);

struct PackerState {
    node: Node,
    client: Client,
    config: Config,
    permits: Arc<Semaphore>,
    partitions: std::sync::Mutex<Vec<Arc<PartitionPacker>>>,
}

impl PackerState {
    /// The packer of a replica, created at the first call.
    fn packer_of(&self, handle: PartitionHandle) -> Arc<PartitionPacker> {
        let mut partitions = self.partitions.lock().unwrap_or_else(PoisonError::into_inner);
        partitions.retain(|known| !known.handle.is_closed());
        if let Some(known) = partitions.iter().find(|known| known.handle.id() == handle.id()) {
            return known.clone();
        }
        let blobs = BlobAccess { client: self.client.clone(), partition: handle.clone() };
        let worker = Mutex::new(PackWorker::new(blobs, self.config.clone(), self.permits.clone()));
        let packer = Arc::new(PartitionPacker { handle, worker });
        partitions.push(packer.clone());
        packer
    }
}

struct PartitionPacker {
    handle: PartitionHandle,
    worker: Mutex<PackWorker>,
}

impl Packer {
    /// Attaches a packer to a node. `client` must be a daemon's client of the node's cluster; it need not
    /// be connected yet.
    #[must_use = "nothing is packed until it runs"]
    pub fn attach(node: &Node, client: Client, config: Config) -> Self {
        let attachment = node.attach(Arc::new(PackService::new(client.clone())));
        let handle = PackerHandle(Arc::new(PackerState {
            node: node.clone(),
            client,
            config: config.bounded(),
            permits: Arc::new(Semaphore::new(MAX_CONCURRENT_PACKS)),
            partitions: Default::default(),
        }));
        // Publish the counters as zero, or an alert on their increase would miss the first event.
        metrics::counter!("cairn_pack_failures_total").increment(0);
        metrics::counter!("cairn_pack_damaged_contents_total").increment(0);
        metrics::counter!("cairn_reencoded_bytes_total").increment(0);
        metrics::counter!("cairn_reencode_failures_total").increment(0);
        Self { attachment, handle }
    }

    /// A handle on this packer.
    pub fn handle(&self) -> PackerHandle {
        self.handle.clone()
    }

    /// Packs, compacts and re-encodes until `shutdown` resolves. The next leader packs any remaining inline data.
    pub async fn run(self, shutdown: impl Future<Output = ()>) {
        self.handle.tasks().run(shutdown).await;
        drop(self.attachment);
    }
}

impl PackerHandle {
    /// Not generic, or the packer would be compiled in the caller's crate.
    #[inline(never)]
    fn tasks(&self) -> ReplicaTasks {
        let state = self.0.clone();
        let limits = Arc::default();
        ReplicaTasks::new(self.0.node.clone(), move |handle| {
            let converter = Converter {
                blobs: BlobAccess { client: state.client.clone(), partition: handle.clone() },
                config: state.config.clone(),
                limits: Arc::clone(&limits),
            };
            let mut tasks = JoinSet::new();
            ReplicaTasks::spawn_scanning(&mut tasks, Box::pin(reencode::serve(converter)));
            let packing = state.packer_of(handle).serve(state.config.check_interval);
            ReplicaTasks::spawn_scanning(&mut tasks, Box::pin(packing));
            tasks
        })
    }

    /// Packs all inline objects in the partitions that the node leads.
    ///
    /// # Errors
    /// The error of the first pack that fails.
    pub async fn pack_now(&self) -> Result<(), Error> {
        for partition in self.led_partitions() {
            partition.worker.lock().await.pack_all().await?;
        }
        Ok(())
    }

    /// Compacts all readable packs with unused data, in the partitions that the node leads.
    ///
    /// # Errors
    /// The error of the first new pack that fails.
    pub async fn compact_now(&self) -> Result<(), Error> {
        for partition in self.led_partitions() {
            partition.worker.lock().await.compact_all().await?;
        }
        Ok(())
    }

    fn led_partitions(&self) -> Vec<Arc<PartitionPacker>> {
        let led = self.0.node.partition_handles().into_iter().filter(PartitionHandle::can_pack);
        led.map(|handle| self.0.packer_of(handle)).collect()
    }
}

impl PartitionPacker {
    async fn serve(self: Arc<Self>, check_interval: Duration) {
        let new = || PackingWork { partition: self.clone(), check_interval, needs_reset: true };
        self.handle.run_worker(new).await;
    }
}

/// The packer's steps in one partition.
struct PackingWork {
    partition: Arc<PartitionPacker>,
    check_interval: Duration,
    /// Whether this step follows a pause or a panic, after which the worker's state is out of date.
    needs_reset: bool,
}

impl BackgroundTask for PackingWork {
    /// Runs the jobs that are due, or sleeps until the next job is due or a command is applied.
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let mut applied = self.partition.handle.applied();
        applied.mark_unchanged();
        let mut worker = self.partition.worker.lock().await;
        if std::mem::take(&mut self.needs_reset) {
            worker.reset();
        }
        let Some(idle) = worker.run_due().await? else { return Ok(NextStep::More) };
        drop(worker);
        sleep(self.check_interval).await;
        match timeout(idle.saturating_sub(self.check_interval), applied.changed()).await {
            Ok(Err(_)) => Err(Error::unavailable("the replica has stopped")),
            _ => Ok(NextStep::Wait(Duration::ZERO)),
        }
    }
}
