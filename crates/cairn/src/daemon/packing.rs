//! The packer beside a metadata node, in `cairn meta` and in `cairn server`.

use super::stop::Stop;
use client::Client;
use meta::Node;
use packer::{Config, Packer};
use tokio::task::JoinHandle;

/// A packer at work. It also runs where small contents are turned off: older ones still need it.
pub struct Packing {
    /// Not the process's: requests that finish while the listener drains may read packs.
    stop: Stop,
    task: JoinHandle<()>,
}

impl Packing {
    /// Starts it. Call this before the node is served.
    pub fn start(node: &Node, client: Client, config: Config) -> Self {
        let stop = Stop::new();
        let task = tokio::spawn(Packer::attach(node, client, config).run(stop.wait()));
        Self { stop, task }
    }

    /// Ends it. Contents that still wait are left to the next leader.
    pub async fn end(self) {
        self.stop.now();
        if let Err(error) = self.task.await {
            tracing::error!(%error, "the packer did not end well");
        }
    }
}
