//! Chooses the target volumes and the source chunks of a rebuild.

use model::{ClusterMap, Liveness, Metachunk, Method, Spread, VolumeId};

/// Chooses volumes for the lost `positions`, in their order. Returns fewer if there are not enough volumes. A volume
/// with a chunk of another position is excluded, even if that chunk is lost. The volume of the lost chunk itself is
/// eligible if it works.
pub fn choose_targets(
    map: &ClusterMap,
    spread: impl Into<Spread> + Copy,
    metachunk: &Metachunk,
    positions: &[u8],
    seed: u64,
) -> Vec<(u8, VolumeId)> {
    let class = map.class_of_row(&metachunk.volumes);
    let mut chosen = Vec::<(u8, VolumeId)>::new();
    for position in positions {
        // The volumes whose chunks stay count towards the limits of their hosts and racks.
        let mut keep = Vec::new();
        // The volumes of the other lost chunks are only excluded.
        let mut avoid = Vec::new();
        for (other, volume) in (0u8..).zip(&metachunk.volumes) {
            let Some(volume) = *volume else { continue };
            if !positions.contains(&other) {
                keep.push(volume);
            } else if other != *position {
                avoid.push(volume);
            }
        }
        keep.extend(chosen.iter().map(|(_, volume)| *volume));
        let seed = seed.wrapping_add(u64::from(*position));
        let pool = map
            .volumes
            .iter()
            .filter(|volume| volume.class() == class || keep.contains(&volume.id));
        let replacements = placement::replacements(pool, spread, &keep, &avoid, 1, seed);
        chosen.extend(replacements.first().map(|volume| (*position, *volume)));
    }
    chosen
}

/// The positions with readable chunks, best first: those on volumes that are up, by score. The positions in `damaged`
/// are excluded.
pub fn sources(map: &ClusterMap, metachunk: &Metachunk, damaged: &[u8]) -> Vec<(u8, VolumeId)> {
    let mut sources = Vec::new();
    for (position, id) in (0u8..).zip(&metachunk.volumes) {
        let Some(volume) = id.and_then(|id| map.volume(id)) else { continue };
        if volume.liveness == Liveness::Up && !damaged.contains(&position) {
            sources.push((position, volume));
        }
    }
    sources.sort_by_key(|(position, volume)| (std::cmp::Reverse(volume.score), *position));
    sources.into_iter().map(|(position, volume)| (position, volume.id)).collect()
}

/// The positions among `sources`, which are ordered best first, that a rebuild of `target` reads and thus verifies.
pub fn verified_by_rebuild(method: Method, sources: &[u8], target: u8) -> Vec<u8> {
    // A rebuild that copies the chunk itself reads no other chunk.
    if sources.contains(&target) {
        return vec![target];
    }
    let mut read = sources.to_vec();
    if let Method::Erasure { data, .. } = method {
        // A rebuild reads data chunks before parity chunks, whatever the scores of their volumes.
        read.sort_by_key(|position| *position >= data);
    }
    read.truncate(method.data());
    read
}

#[cfg(test)]
#[path = "targets_tests.rs"]
mod tests;
