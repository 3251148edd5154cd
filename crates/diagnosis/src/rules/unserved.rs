//! The volumes and the paths that their chunk servers do not serve.

use crate::{NodeStatus, VolumeName, words::disks::dead_disks_step};
use model::{
    Administrative, ClusterMap, EmptyPath, Liveness, Volume, VolumeId,
    absence::{mount_point, new_disk_step},
};
use std::{collections::BTreeSet, path::Path};

/// The nodes' reports of the unserved paths that no volume of the map accounts for.
pub(crate) fn reports<'a>(nodes: impl IntoIterator<Item = &'a NodeStatus>) -> BTreeSet<String> {
    nodes.into_iter().flat_map(|node| node.left_out.iter().cloned()).collect()
}

/// Describes a volume for which its server keeps a path free.
pub(super) fn missing_volume_text(map: &ClusterMap, volume: &Volume, empty: &EmptyPath) -> String {
    let Volume { id, address, .. } = volume;
    let name = VolumeName::new(map, volume);
    let fact = format!("chunk server {address} is not serving volume {id}");
    if volume.administrative == Administrative::Out {
        let step = name.replacement_step().unwrap_or_default();
        return format!("{fact}, which is out. To replace it, {step}");
    }
    let path = mount_point(Path::new(&empty.path)).display();
    format!("{fact}: mount its disk at {path}. If the disk is dead, {}", dead_disks_step(&[&name]))
}

/// Describes an empty path whose volume is at another path or server now, or is not in the map.
pub fn unused_path_text(empty: &EmptyPath) -> String {
    format!(
        "no volume is at {}. Mount its disk, or delete the path from `volumes` (--volume) and \
         restart that server, or {}",
        empty.path,
        new_disk_step(Path::new(&empty.path))
    )
}

/// The volumes that are down although their server runs, because it cannot open their disks.
pub fn unopened_volumes(map: &ClusterMap) -> Vec<VolumeId> {
    let down = map.volumes.iter().filter(|volume| {
        volume.liveness == Liveness::Down && volume.administrative != Administrative::Out
    });
    // An error names no volume, so the errors must be enough for all of the server's volumes that they could concern.
    let has_error = |volume: &Volume| {
        let errors = volume.vitals.absence.as_ref().map_or(0, |absence| absence.unopened_paths);
        let candidates =
            down.clone().filter(|it| it.address == volume.address && it.empty_path().is_none());
        errors as usize >= candidates.count()
    };
    let unopened = down.clone().filter(|volume| volume.empty_path().is_some() || has_error(volume));
    unopened.map(|volume| volume.id).collect()
}
