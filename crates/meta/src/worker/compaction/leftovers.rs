//! Deletes the metadata that a start has set aside, once its disk is nearly full.

use crate::node::Node;
use model::{Administrative, Liveness, Volume};
use std::io;

/// A damaged state store. The start has rebuilt it from the snapshots and the log.
const DAMAGED_STATE: &str = "state.damaged-";

/// Damaged or outdated metadata, which the start has replaced with a copy from the data disks.
const REPLACED: &str = "replaced-";

pub(super) async fn remove(node: &Node) {
    // A disk in memory has no such directories, and `remove_own` would look for them on the real one.
    if !node.seams.disk.blocks() || node.ready().is_err() {
        return;
    }
    let is_away = |volume: &Volume| {
        volume.exists()
            && volume.administrative != Administrative::Out
            && volume.liveness != Liveness::Up
    };
    // If a volume knows of later changes, the replaced metadata may be the only record of them. One that is away cannot
    // say whether it does.
    let is_current = node.directory().recovery().is_none()
        && node.registry.map().is_ok_and(|map| !map.volumes.iter().any(is_away))
        && node.registry.has_all_heartbeats().unwrap_or(false)
        && node.registry.newer_volumes().is_ok_and(|volumes| volumes.is_empty());
    let disk = node.seams.disk.clone();
    let dir = node.config.data_dir.clone();
    let remove_all = move || -> io::Result<()> {
        for entry in disk.read_dir(&dir)? {
            let has_prefix = |prefix| {
                entry.name.strip_prefix(prefix).is_some_and(|time| time.parse::<u64>().is_ok())
            };
            if has_prefix(DAMAGED_STATE) || (is_current && has_prefix(REPLACED)) {
                let path = dir.join(&entry.name);
                disk::remove_own(&path)?;
                if !disk.exists(&path)? {
                    tracing::warn!(path = %path.display(), "the metadata disk is nearly full: deleted metadata that a start had set aside");
                }
            }
        }
        Ok(())
    };
    if let Err(error) = disk::offload(&*node.seams.disk, remove_all).await {
        tracing::debug!(%error, "cannot delete the metadata that a start has set aside");
    }
}
