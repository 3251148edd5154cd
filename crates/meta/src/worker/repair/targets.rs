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
    let (mut chosen, class) = (Vec::<(u8, VolumeId)>::new(), map.class_of_row(&metachunk.volumes));
    for position in positions {
        let others = (0u8..).zip(&metachunk.volumes).filter(|(p, _)| p != position);
        let (mut keep, mut avoid) = (Vec::new(), Vec::new());
        for (other, volume) in others {
            let Some(volume) = *volume else { continue };
            match positions.contains(&other) {
                true => avoid.push(volume),
                false => keep.push(volume),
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
    let mut sources: Vec<_> = (0u8..)
        .zip(&metachunk.volumes)
        .filter(|(position, _)| !damaged.contains(position))
        .filter_map(|(position, volume)| {
            let volume = map.volume((*volume)?)?;
            (volume.liveness == Liveness::Up).then_some((position, volume.id, volume.score))
        })
        .collect();
    sources.sort_by_key(|(position, _, score)| (std::cmp::Reverse(*score), *position));
    sources.into_iter().map(|(position, volume, _)| (position, volume)).collect()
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
