//! Keeps uploads out of the last percents of the volumes, so that repairs have space.

use model::{Administrative, Class, ClusterMap, Volume, VolumeId};
use std::{cmp::Reverse, collections::BTreeSet, sync::Arc};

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

/// The volumes of a class that are low on space. In two cases no volume is closed:
///
/// - Some volumes have space, but too few for an upload. Uploads then need the low volumes too, so that adding one disk
///   to a nearly full cluster does not stop them.
/// - All volumes are low, and the class has no spare volume to which a repair could write. A disk that is down, full or
///   small is no spare.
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
    let width = upload_width(map, class, pool.count());
    let capacities = Vec::from_iter(writable.clone().map(|volume| volume.capacity));
    if !keeps_reserve(capacities, with_space, width) {
        return Vec::new();
    }
    writable.filter(is_low).map(|volume| volume.id).collect()
}

/// Whether the low volumes are closed. `capacities` are those of the writable volumes, of which `with_space` are not
/// low on space. An upload needs `width` volumes.
fn keeps_reserve(mut capacities: Vec<u64>, with_space: usize, width: usize) -> bool {
    if with_space > 0 {
        return with_space >= width;
    }
    // An upload needs the `width` largest volumes. The rest are a spare if together they are more than half as large
    // as the smallest of those.
    capacities.sort_unstable_by_key(|capacity| Reverse(*capacity));
    let Some((needed, rest)) = capacities.split_at_checked(width) else { return false };
    let spare_capacity = rest.iter().copied().fold(0, u64::saturating_add);
    needed.last().is_some_and(|smallest| spare_capacity > smallest / 2)
}

/// The number of volumes that an upload to a class needs. In the class of the default policy, that policy decides. In
/// any other class, the widest policy for which the class has enough volumes decides.
fn upload_width(map: &ClusterMap, class: Option<&Class>, pool_size: usize) -> usize {
    if map.classes.get(&map.default_policy) == class {
        return map.policy(&map.default_policy).map_or(1, |policy| policy.method.width());
    }
    let policies = map.policies.iter().filter(|policy| map.classes.get(&policy.name) == class);
    let widths = policies.map(|policy| policy.method.width());
    widths.filter(|width| *width <= pool_size).max().unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::keeps_reserve;

    #[test]
    fn only_a_real_spare_closes_six_volumes_that_are_nearly_full() {
        let six_and = |more: &[u64]| [more, &[100; 6]].concat();
        assert!(!keeps_reserve(six_and(&[]), 0, 6), "the seventh is down or full");
        assert!(!keeps_reserve(six_and(&[10]), 0, 6), "the seventh is small");
        assert!(!keeps_reserve(six_and(&[100]), 1, 6), "the seventh is new");
        assert!(!keeps_reserve(vec![100; 5], 0, 6));
        assert!(keeps_reserve(six_and(&[100]), 0, 6));
        assert!(keeps_reserve(six_and(&[10]), 6, 6));
    }
}
