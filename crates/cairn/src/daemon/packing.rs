//! The packer beside a metadata node, in `cairn meta` and in `cairn server`.

use super::stop::StopSignal;
use client::Client;
use meta::Node;
use packer::{Config, Packer};
use tokio::task::JoinHandle;

/// A running packer. It runs even if inline data is disabled, because small objects that were stored earlier still need
/// packing.
pub struct PackerTask {
    /// Separate from the process's stop signal: requests that finish while the listener drains still need the packer to
    /// read packs.
    stop: StopSignal,
    task: JoinHandle<()>,
}

impl PackerTask {
    /// Starts the packer. Call this before the node is served.
    pub fn start(node: &Node, client: Client, config: Config) -> Self {
        let stop = StopSignal::new();
        let task = tokio::spawn(Packer::attach(node, client, config).run(stop.wait()));
        Self { stop, task }
    }

    /// Stops the packer. Data that is not packed yet is left to the next leader.
    pub async fn shutdown(self) {
        self.stop.trigger();
        if let Err(error) = self.task.await {
            tracing::error!(%error, "the packer task failed");
        }
    }
}
