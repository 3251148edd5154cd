//! Replaces dead disks without a reload, once their volumes are out or served elsewhere.

use crate::failure::chain;
use chunk::{ChunkServer, DirectoryConnection};
use model::{Administrative, ClusterMap, Liveness};
use std::{collections::BTreeSet, time::Duration};

/// How often the map is fetched and new disks are looked for, while a disk is missing.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Opens replacement disks as they appear; never returns.
pub async fn run<T>(server: &ChunkServer, directory: &DirectoryConnection) -> T {
    let mut last_failure = None;
    loop {
        if server.has_missing_disks()
            && let Ok(map) = directory.map().await
        {
            let replaced = server.replace_disks(&released_volumes(server, &map)).await;
            let failure = replaced.err().map(|error| chain(&error.into()));
            if let Some(error) = failure.as_ref().filter(|_| failure != last_failure) {
                tracing::error!(error, "cannot add the replacement disks");
            }
            last_failure = failure;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The identities of the volumes that are out, or that another server now serves.
pub fn released_volumes(server: &ChunkServer, map: &ClusterMap) -> BTreeSet<String> {
    let is_released = |volume: &&model::Volume| {
        volume.administrative == Administrative::Out
            || volume.liveness == Liveness::Up && volume.address != server.address()
    };
    map.volumes.iter().filter(is_released).map(|volume| volume.identity.clone()).collect()
}
