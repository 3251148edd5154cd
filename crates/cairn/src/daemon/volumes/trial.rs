//! Removes the [trial volumes](model::trial) once they are drained. No setting lists them, so no reload could.

use crate::{config::host_location, failure::chain};
use chunk::{ChunkServer, OfflineVolume, identity::VolumeIdentity};
use client::Client;
use disk::OsDisk;
use model::{Administrative, ClusterMap, Liveness, trial};
use operator::{ClientExt, Cluster};
use std::{path::Path, time::Duration};
use tokio::{task::spawn_blocking, time::sleep};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Each attempt to remove a volume costs a census.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Never returns.
pub async fn remove_when_drained<T>(server: &ChunkServer, client: &Client) -> T {
    while let Err(error) = give_up_vanished(&client.cluster()).await {
        tracing::debug!(error = chain(&error), "cannot give up the vanished trial volumes yet");
        sleep(POLL_INTERVAL).await;
    }
    loop {
        sleep(POLL_INTERVAL).await;
        let mut volumes = server.configured_volumes().await;
        volumes.retain(|volume| trial::is_at(&volume.location, &volume.path));
        if volumes.is_empty() {
            continue;
        }
        let cluster = client.cluster();
        let Ok(map) = cluster.map().await else { continue };
        for volume in volumes {
            if let Err(error) = remove_if_drained(server, &cluster, &map, &volume.path).await {
                let path = volume.path.display();
                tracing::warn!(%path, error = chain(&error), "cannot remove a trial volume yet");
                sleep(RETRY_DELAY).await;
                break;
            }
        }
    }
}

/// Marks out the draining trial volumes that were lost with the system disk. They would stay down, and pause repairs.
async fn give_up_vanished(cluster: &Cluster) -> anyhow::Result<()> {
    let map = cluster.map().await?;
    let host = host_location();
    let is_leaving = |volume: &&model::Volume| {
        trial::is_trial(volume)
            && volume.location.host() == host
            && volume.administrative == Administrative::Draining
    };
    for volume in map.volumes.iter().filter(is_leaving) {
        let Some(drive) = volume.standing.drive.clone() else { continue };
        if !spawn_blocking(move || Path::new(&drive.path).try_exists()).await?? {
            anyhow::ensure!(volume.liveness == Liveness::Down, "a volume still counts as up");
            cluster.rebuild_volume(volume.id, false).await?;
            tracing::info!(volume = %volume.id, "gave up a trial volume whose directory is gone");
        }
    }
    Ok(())
}

/// Waits for the last chunk file to go, and not only for the census: downloads read the chunks that have moved, and a
/// long upload may yet commit chunks that it wrote before the drain.
async fn remove_if_drained(
    server: &ChunkServer,
    cluster: &Cluster,
    map: &ClusterMap,
    path: &Path,
) -> anyhow::Result<()> {
    let file = path.join("volume.json");
    let identity = spawn_blocking(move || VolumeIdentity::read(&OsDisk, &file)).await?;
    let Ok(Some(VolumeIdentity { identity, .. })) = identity else { return Ok(()) };
    let Some(volume) = map.volumes.iter().find(|volume| volume.identity == identity) else {
        return Ok(());
    };
    // An earlier release has left the directory of a removed volume behind, and the operator has kept it.
    if !volume.exists() {
        return Ok(server.forget_volume(path).await?);
    }
    let is_leaving =
        matches!(volume.administrative, Administrative::Draining | Administrative::Out);
    if !is_leaving || !is_empty(path).await? {
        return Ok(());
    }
    if volume.administrative == Administrative::Draining {
        cluster.remove_volume(volume.id).await?;
    }
    if !is_empty(path).await? {
        return Ok(());
    }
    server.forget_volume(path).await?;
    let dir = path.to_owned();
    let remove = move || match OfflineVolume::lock(&dir)? {
        Some(closed) if OfflineVolume::is_empty(&dir) => closed.remove(),
        _ => Ok(()),
    };
    spawn_blocking(remove).await??;
    tracing::info!(volume = %volume.id, path = %path.display(), "removed an empty trial volume");
    Ok(())
}

async fn is_empty(path: &Path) -> anyhow::Result<bool> {
    let path = path.to_owned();
    Ok(spawn_blocking(move || OfflineVolume::is_empty(&path)).await?)
}
