//! Disks come and go while a chunk server runs: SIGUSR1 has it read its volumes' settings again.

use super::{meta::LOOK_EVERY, volumes};
use crate::{config::Volume, failure::chain};
use anyhow::Context;
use chunk::{ChunkServer, Directory, OpenError};
use model::{Administrative, ClusterMap, Liveness};
use std::collections::BTreeSet;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The signal, and the way to the settings.
pub struct Reload {
    signal: Signal,
    settings: Box<dyn Fn() -> anyhow::Result<Vec<Volume>> + Send + Sync>,
}

impl Reload {
    /// Listens from now on: a signal that nobody listens for ends the process.
    pub fn new(
        settings: impl Fn() -> anyhow::Result<Vec<Volume>> + Send + Sync + 'static,
    ) -> anyhow::Result<Self> {
        let signal = signal(SignalKind::user_defined1()).context("signals cannot be heard")?;
        Ok(Self { signal, settings: Box::new(settings) })
    }

    /// Reloads at each signal. `started_with` are the volumes that the server was opened with.
    pub async fn serve<T>(
        mut self,
        server: &ChunkServer,
        directory: &Directory,
        started_with: &[Volume],
    ) -> T {
        // A start cannot know whether the cluster has given up the volume that was at an empty path.
        while !server.volumes().left_out().is_empty() {
            if let Ok(map) = directory.map().await {
                let given_up = given_up(server, &map);
                if server.volumes().refused().iter().any(|(_, why)| awaits(why, &given_up)) {
                    tell(reload(server, started_with, &given_up).await);
                }
                break;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        while self.signal.recv().await.is_some() {
            let given_up =
                directory.map().await.map(|map| given_up(server, &map)).unwrap_or_default();
            tell(async { reload(server, &(self.settings)()?, &given_up).await }.await);
        }
        std::future::pending().await
    }
}

/// Whether a path is left out for want of a volume that is given up.
fn awaits(why: &OpenError, given_up: &BTreeSet<String>) -> bool {
    matches!(why, OpenError::Vanished { identity, .. } if given_up.contains(identity))
}

/// The identities of the volumes that are out, or that another server has now.
fn given_up(server: &ChunkServer, map: &ClusterMap) -> BTreeSet<String> {
    let is_gone = |volume: &&model::Volume| {
        volume.administrative == Administrative::Out
            || volume.liveness == Liveness::Up && volume.address != server.address()
    };
    map.volumes.iter().filter(is_gone).map(|volume| volume.identity.clone()).collect()
}

/// Answers how many volumes are served.
async fn reload(
    server: &ChunkServer,
    wanted: &[Volume],
    given_up: &BTreeSet<String>,
) -> anyhow::Result<usize> {
    server.reload(&volumes::configs(wanted)?, given_up).await?;
    Ok(server.volumes().all().len())
}

fn tell(outcome: anyhow::Result<usize>) {
    match outcome {
        Ok(volumes) => {
            tracing::info!(volumes, "the volumes are reloaded; other settings need a restart")
        }
        Err(error) => tracing::error!(
            error = chain(&error),
            "the reload failed: mend the cause, and reload again"
        ),
    }
}
