//! The volumes and the paths that their chunk servers do not serve.

use model::{
    Administrative, ClusterMap, EmptyPath, Liveness, Volume, VolumeId, absence::new_disk_step,
};
use std::path::Path;

/// Describes an empty path whose volume is at another path or server now, or is not in the map.
pub fn unused_path_text(empty: &EmptyPath) -> String {
    format!(
        "no volume is at {}. Mount its disk, or delete the path from `volumes` and \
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
