//! Adds and removes disks while a chunk server runs: SIGUSR1 reloads the volume settings. The signal also
//! orders a look at renewed files.

use super::{replacement::released_volumes, volumes};
use crate::{config::Volume, failure::chain};
use anyhow::Context;
use chunk::{ChunkServer, DirectoryConnection};
use std::{collections::BTreeSet, time::Duration};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The reload signal, and a function that reads the settings.
pub struct VolumeReloader {
    signal: Signal,
    settings: Box<dyn Fn() -> anyhow::Result<Vec<Volume>> + Send + Sync>,
}

impl VolumeReloader {
    /// Installs the signal handler. Without one, SIGUSR1 kills the process.
    pub fn new(
        settings: impl Fn() -> anyhow::Result<Vec<Volume>> + Send + Sync + 'static,
    ) -> anyhow::Result<Self> {
        let signal =
            signal(SignalKind::user_defined1()).context("cannot install a signal handler")?;
        Ok(Self { signal, settings: Box::new(settings) })
    }

    /// Reloads the volumes at each signal; never returns.
    pub async fn serve<T>(mut self, server: &ChunkServer, metadata: &DirectoryConnection) -> T {
        while self.signal.recv().await.is_some() {
            let released =
                metadata.map().await.map(|map| released_volumes(server, &map)).unwrap_or_default();
            log_outcome(async { reload(server, &(self.settings)()?, &released).await }.await);
        }
        std::future::pending().await
    }
}

/// Applies the volume settings, and returns the number of volumes that are now served. `released` holds the identities
/// of the volumes that are out, or that another server now serves.
async fn reload(
    server: &ChunkServer,
    configured: &[Volume],
    released: &BTreeSet<String>,
) -> anyhow::Result<usize> {
    server.reload(&volumes::configs(configured)?, released).await?;
    Ok(server.volumes().all().len())
}

fn log_outcome(outcome: anyhow::Result<usize>) {
    match outcome {
        Ok(volumes) => {
            tracing::info!(volumes, "reloaded the volumes; other settings need a restart")
        }
        Err(error) => tracing::error!(
            error = chain(&error),
            "cannot reload the volumes: fix the cause, and reload again"
        ),
    }
}

/// Says when to look at the files of a certificate or a key whose use cannot wait for a disk.
pub struct RenewalTimer(Option<Signal>);

impl RenewalTimer {
    /// Tools that renew files often send no signal.
    const INTERVAL: Duration = Duration::from_secs(10);

    pub fn start() -> Self {
        Self(signal(SignalKind::user_defined1()).ok())
    }

    /// Waits for SIGUSR1, or for the interval.
    pub async fn tick(&mut self) {
        tokio::select! {
            Some(()) = async { self.0.as_mut()?.recv().await } => {}
            () = tokio::time::sleep(Self::INTERVAL) => {}
        }
    }
}
