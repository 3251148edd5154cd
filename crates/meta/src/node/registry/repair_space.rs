//! Keeps uploads out of the last percents of the volumes, so that repairs have space.

use model::{Administrative, Class, ClusterMap, Volume, VolumeId};
use std::{collections::BTreeSet, sync::Arc};

/// Closes volumes with less than `percent` free to uploads, as far as [`volumes_to_close`] allows.
pub(super) fn reserve_repair_space(mut map: Arc<ClusterMap>, percent: u8) -> Arc<ClusterMap> {
    let mut closed = BTreeSet::new();
    for class in map.volume_classes() {
        closed.extend(volumes_to_close(&map, class, percent));
    }
    if closed.is_empty() {
        return map;
    }
    let volumes = Arc::make_mut(&mut map).volumes.iter_mut();
    for volume in volumes.filter(|volume| closed.contains(&volume.id)) {
        volume.score = 0;
        volume.vitals.shortage = Some(format!("its last {percent} % are reserved for repairs"));
    }
    map
}

/// The volumes of a class that are low on space, with two exceptions:
///
/// - Without a spare volume, none could take over another's chunks.
/// - While some volumes have space, but too few for an upload, those need the others. So a new disk closes no volume.
fn volumes_to_close(map: &ClusterMap, class: Option<&Class>, percent: u8) -> Vec<VolumeId> {
    let is_in_use = |volume: &&Volume| {
        volume.class() == class
            && !volume.is_remote()
            && volume.administrative == Administrative::In
    };
    let pool = map.volumes.iter().filter(is_in_use);
    let is_low = |volume: &&Volume| volume.free < volume.capacity / 100 * u64::from(percent);
    let writable = pool.clone().filter(|volume| volume.takes_chunks());
    let with_space = writable.clone().filter(|volume| !is_low(volume)).count();
    let pool_size = pool.count();
    let width = upload_width(map, class, pool_size);
    if pool_size <= width || (1..width).contains(&with_space) {
        return Vec::new();
    }
    writable.filter(is_low).map(|volume| volume.id).collect()
}

/// The chunks per metachunk of the default policy or, in another class, of its widest policy that fits.
fn upload_width(map: &ClusterMap, class: Option<&Class>, pool_size: usize) -> usize {
    if map.classes.get(&map.default_policy) == class {
        return map.policy(&map.default_policy).map_or(1, |policy| policy.method.width());
    }
    let policies = map.policies.iter().filter(|policy| map.classes.get(&policy.name) == class);
    let widths = policies.map(|policy| policy.method.width());
    widths.filter(|width| *width <= pool_size).max().unwrap_or(1)
}
