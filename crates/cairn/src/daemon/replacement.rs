//! Opens disks without a reload: those that return, and the replacements of volumes that are out or served elsewhere.

use crate::failure::chain;
use chunk::{ChunkServer, DirectoryConnection};
use model::{Administrative, ClusterMap, Liveness, Volume};
use std::{collections::BTreeSet, time::Duration};

/// How often the map is fetched and new disks are looked for, while a disk is missing.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Opens disks as they appear; never returns.
pub async fn run<T>(server: &ChunkServer, directory: &DirectoryConnection) -> T {
    let mut last_failure = None;
    loop {
        if server.has_missing_disks() {
            let released =
                directory.map().await.map(|map| released_volumes(server, &map)).unwrap_or_default();
            let failure =
                server.open_mounted_disks(&released).await.err().map(|error| chain(&error.into()));
            if let Some(error) = failure.as_ref().filter(|_| failure != last_failure) {
                tracing::error!(error, "cannot open the disks that were mounted");
            }
            last_failure = failure;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The identities of the volumes that are out, or that another server now serves.
pub fn released_volumes(server: &ChunkServer, map: &ClusterMap) -> BTreeSet<String> {
    let released = map.volumes.iter().filter(|volume| is_released(volume, server.address()));
    released.map(|volume| volume.identity.clone()).collect()
}

fn is_released(volume: &Volume, own_address: &str) -> bool {
    // A metadata node that has just started lists a volume as up at its last address, which may be this server's
    // previous one. Only a heartbeat, which carries the scrub's status, shows that another server has the volume.
    let has_heartbeat = volume.liveness == Liveness::Up && volume.vitals.scrub.is_some();
    volume.administrative == Administrative::Out || has_heartbeat && volume.address != own_address
}
