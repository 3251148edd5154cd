//! Starting and stopping the packer of a node.

use crate::{
    Config,
    blobs::Blobs,
    service::Service,
    worker::{PACKS_AT_ONCE, Worker},
};
use client::Client;

use meta::{
    Node,
    packs::{Attachment, Door},
};
use model::Error;
use std::{future::Future, sync::Arc, time::Duration};
use tokio::{
    sync::{Mutex, Semaphore},
    task::JoinSet,
    time::{sleep, timeout},
};
use work::{Meter, Next, Work};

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
        let mut tasks = self.handle.start(self.look_every);
        shutdown.await;
        tasks.shutdown().await;
        drop(self.attachment);
    }
}

impl Handle {
    /// Not generic, or the packer would be compiled in the caller's crate.
    #[inline(never)]
    fn start(self, look_every: Duration) -> JoinSet<()> {
        self.0.into_iter().map(|partition| partition.serve(look_every)).collect()
    }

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
    async fn serve(self: Arc<Self>, look_every: Duration) {
        let new = || Packing { partition: self.clone(), look_every, is_new: true };
        self.door.employ(new).await;
    }
}

/// The packer's steps in one partition.
struct Packing {
    partition: Arc<Partition>,
    look_every: Duration,
    /// Whether it follows a pause or a panic, after which the worker's knowledge is out of date.
    is_new: bool,
}

impl Work for Packing {
    /// Works on the jobs that are due, or sleeps until the next one is or a command is applied.
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        let mut applied = self.partition.door.applied();
        applied.mark_unchanged();
        let mut worker = self.partition.worker.lock().await;
        if std::mem::take(&mut self.is_new) {
            worker.forget();
        }
        let Some(quiet) = worker.look().await? else { return Ok(Next::More) };
        drop(worker);
        sleep(self.look_every).await;
        match timeout(quiet.saturating_sub(self.look_every), applied.changed()).await {
            Ok(Err(_)) => Err(Error::unavailable("the replica has stopped")),
            _ => Ok(Next::Wait(Duration::ZERO)),
        }
    }
}
