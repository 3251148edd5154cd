//! Starting and stopping the packer of a node.

use crate::{
    Config,
    blobs::Blobs,
    service::Service,
    worker::{PACKS_AT_ONCE, Worker},
};
use client::Client;
use futures::FutureExt;
use meta::{
    Node,
    packs::{Attachment, Door},
};
use model::Error;
use std::{future::Future, panic::AssertUnwindSafe, sync::Arc, time::Duration};
use tokio::{
    sync::{Mutex, Semaphore},
    task::JoinSet,
    time::{sleep, timeout},
};

/// The pause after the metadata could not be read, or a worker panicked.
const PAUSE: Duration = Duration::from_secs(10);

/// The packer of a metadata node. The node takes small contents until it is dropped.
pub struct Packer {
    attachment: Attachment,
    handle: Handle,
    look_every: Duration,
}

/// Makes a packer work before its periods are over.
#[derive(Clone)]
pub struct Handle(Vec<Arc<Partition>>);

struct Partition {
    door: Door,
    worker: Mutex<Worker>,
}

impl Packer {
    /// Attaches a packer to a node. `client` must be a daemon's client of the node's cluster; it need not
    /// be connected yet.
    #[must_use = "nothing is packed until it runs"]
    pub fn attach(node: &Node, client: Client, config: Config) -> Self {
        let attachment = node.attach(Arc::new(Service::new(client.clone())));
        let (config, turns) = (config.bounded(), Arc::new(Semaphore::new(PACKS_AT_ONCE)));
        let partition = |door: Door| {
            let blobs = Blobs { client: client.clone(), door: door.clone() };
            let worker = Mutex::new(Worker::new(blobs, config.clone(), turns.clone()));
            Arc::new(Partition { door, worker })
        };
        let handle = Handle(node.doors().into_iter().map(partition).collect());
        // An alert on an increase needs the zero before it.
        metrics::counter!("cairn_pack_failures_total").increment(0);
        metrics::counter!("cairn_pack_damaged_contents_total").increment(0);
        Self { attachment, handle, look_every: config.look_every }
    }

    /// A handle on this packer.
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Packs and empties until `shutdown` is ready. Contents that wait then are left to the next leader.
    pub async fn run(self, shutdown: impl Future<Output = ()>) {
        let mut tasks = JoinSet::new();
        for partition in self.handle.0 {
            tasks.spawn(partition.serve(self.look_every));
        }
        shutdown.await;
        tasks.shutdown().await;
        drop(self.attachment);
    }
}

impl Handle {
    /// Packs all contents that wait in the partitions which the node leads.
    ///
    /// # Errors
    /// That of the first pack that fails.
    pub async fn pack_now(&self) -> Result<(), Error> {
        for partition in self.led() {
            partition.worker.lock().await.pack_all().await?;
        }
        Ok(())
    }

    /// Empties the packs of those partitions that hold unused contents and can be read.
    ///
    /// # Errors
    /// That of the first new pack that fails.
    pub async fn empty_now(&self) -> Result<(), Error> {
        for partition in self.led() {
            partition.worker.lock().await.empty_all().await?;
        }
        Ok(())
    }

    fn led(&self) -> Vec<&Arc<Partition>> {
        self.0.iter().filter(|partition| partition.door.is_open()).collect()
    }
}

impl Partition {
    /// Works while jobs are due, and then sleeps until the next one is or a command is applied.
    async fn serve(self: Arc<Self>, look_every: Duration) {
        let mut applied = self.door.applied();
        loop {
            applied.mark_unchanged();
            match self.look().await {
                Ok(None) => tokio::task::yield_now().await,
                Ok(Some(quiet)) => {
                    sleep(look_every).await;
                    let woken = timeout(quiet.saturating_sub(look_every), applied.changed()).await;
                    if matches!(woken, Ok(Err(_))) {
                        // The replica has stopped.
                        return;
                    }
                }
                Err(error) => {
                    let partition = self.door.id();
                    tracing::error!(%partition, %error, "packing failed: it goes on in ten seconds");
                    sleep(PAUSE).await;
                }
            }
        }
    }

    async fn look(&self) -> Result<Option<Duration>, Error> {
        let mut worker = self.worker.lock().await;
        let outcome = AssertUnwindSafe(worker.look()).catch_unwind().await;
        outcome.unwrap_or_else(|_| {
            worker.forget();
            Err(Error::internal("the packer panicked"))
        })
    }
}
