//! Opens this machine's chunk server, and keeps its volumes registered with the cluster.

pub mod default_policy;
pub mod trial;

use super::{meta::READY_POLL_INTERVAL, stop::StopSignal};
use crate::config::Volume;
use anyhow::Context;
use chunk::{ChunkServer, Config, DirectoryConnection, VolumeConfig, identity::KnownVolumes};
use disk::{Disk, OsDisk};
use std::{collections::BTreeSet, path::Path, sync::Arc};
use tokio::task::JoinHandle;

/// Opens the volumes; directories that are missing or empty become volumes.
pub async fn open(
    data_dir: &Path,
    address: &str,
    settings: &Config,
    needs_volume: bool,
) -> anyhow::Result<ChunkServer> {
    let config = Config {
        data_dir: data_dir.to_path_buf(),
        volumes: configs(&settings.volumes)?,
        address: address.to_owned(),
        needs_volume,
        ..settings.clone()
    };
    if config.format && !KnownVolumes::path(data_dir).exists() {
        create_default_dirs(&config)?;
    }
    Ok(ChunkServer::open(config, Arc::new(OsDisk)).await?)
}

/// Creates the directories of a new server's volumes in `DATA/volumes` together, so that they share a sync.
fn create_default_dirs(config: &Config) -> anyhow::Result<()> {
    let parent = config.data_dir.join("volumes");
    let is_default = |path: &Path| {
        let dir = path.parent().filter(|dir| dir.ends_with("volumes"));
        let data_dir = dir.and_then(|dir| dir.parent()?.canonicalize().ok());
        data_dir.as_ref() == Some(&config.data_dir) && !path.is_symlink()
    };
    let paths = config.volumes.iter().map(|volume| volume.path.clone());
    let paths: Vec<_> = paths.filter(|path| is_default(path.as_path())).collect();
    if paths.is_empty() {
        return Ok(());
    }
    OsDisk
        .create_dir_all(&parent)
        .and_then(|()| disk::create_dirs(&OsDisk, &parent, &paths))
        .with_context(|| format!("cannot create the volumes in {}", parent.display()))
}

/// The volume settings with absolute paths.
pub fn configs(volumes: &[Volume]) -> anyhow::Result<Vec<VolumeConfig>> {
    let config = |volume: &Volume| {
        let path = std::path::absolute(&volume.path)
            .with_context(|| format!("cannot resolve the path {}", volume.path.display()))?;
        Ok(VolumeConfig { path, ..volume.clone() })
    };
    volumes.iter().map(config).collect()
}

/// Registers the volumes and sends heartbeats, from when `ready` resolves until stopped.
pub fn spawn_heartbeats(
    server: &ChunkServer,
    directory: &Arc<DirectoryConnection>,
    ready: impl Future<Output = ()> + Send + 'static,
    stop: &StopSignal,
) -> JoinHandle<Result<(), model::Error>> {
    let heartbeats = server.run_heartbeats(directory.clone(), stop.wait());
    let stopped = stop.wait();
    tokio::spawn(async move {
        tokio::select! {
            () = ready => heartbeats.await,
            () = stopped => Ok(()),
        }
    })
}

/// Resolves with an error if the heartbeats fail, as when the cluster rejects every volume.
pub async fn heartbeat_failure(
    heartbeats: &mut JoinHandle<Result<(), model::Error>>,
) -> anyhow::Error {
    match heartbeats.await {
        Ok(Err(error)) if error.kind == model::ErrorKind::Conflict => anyhow::Error::new(error)
            .context(format!(
                "the cluster rejected all of these volumes (if it was bootstrapped in place of \
                 lost metadata, stop it, and move its new directories away. Then {})",
                diagnosis::outage::RestoreAdvice::default().restore_step()
            )),
        Ok(Err(error)) => {
            anyhow::Error::new(error).context("the cluster rejected all of these volumes")
        }
        Ok(Ok(())) => std::future::pending().await,
        Err(error) => anyhow::Error::new(error).context("the heartbeat task failed"),
    }
}

/// Waits for the heartbeat task to finish.
pub async fn join_heartbeats(heartbeats: JoinHandle<Result<(), model::Error>>) {
    // A task whose result was already taken must not be polled again.
    if !heartbeats.is_finished() {
        let _ = heartbeats.await;
    }
}

/// Waits until the cluster map shows every working volume as up at this address.
pub async fn wait_until_registered(
    server: &ChunkServer,
    directory: &DirectoryConnection,
    address: &str,
) {
    loop {
        if let Ok(map) = directory.map().await {
            // List the volumes on every attempt: the server closes a volume that the cluster has removed.
            let served = server.volumes().all();
            let working = served.iter().filter(|v| v.health().problem().is_none());
            let local_identities: BTreeSet<String> =
                working.map(|v| v.identity().identity).collect();
            let is_up_here = |v: &&model::Volume| {
                v.address == address
                    && v.liveness == model::Liveness::Up
                    && local_identities.contains(&v.identity)
            };
            if map.volumes.iter().filter(is_up_here).count() == local_identities.len() {
                return;
            }
        }
        tokio::time::sleep(READY_POLL_INTERVAL).await;
    }
}
