//! The volumes that can accept chunks, in their order on the sampling line; see the crate's documentation.

use crate::{
    disks::DiskLayout,
    quota::{interval_at, running_sums},
    seed::{SeededRng, hash, mix},
};
use model::{Location, Volume, VolumeId};
use std::collections::BTreeMap;

/// The number of levels of failure domains above a volume: site, rack and host. A location with fewer levels repeats
/// its host for the remaining ones, so the last level is always the host.
pub(crate) const LEVELS: usize = Location::MAX_LEVELS - 1;

/// Weights are scaled to stay below this, so that sums of them, times the width, fit 64 bits.
const MAX_WEIGHT_BITS: u32 = 26;

pub(crate) struct CandidateVolume {
    pub(crate) id: VolumeId,
    /// Capacity x score, scaled; at least 1.
    pub(crate) weight: u64,
    /// The index of the volume's domain at each level, the widest first.
    pub(crate) domains: [usize; LEVELS],
    /// The index of the first volume on its disk.
    pub(crate) disk: usize,
}

impl CandidateVolume {
    pub(crate) fn host(&self) -> usize {
        self.domains[LEVELS - 1]
    }
}

/// The candidate volumes, shuffled by the seed so that each failure domain stays contiguous.
pub(crate) struct CandidateList {
    pub(crate) list: Vec<CandidateVolume>,
    /// How many domains each level has.
    pub(crate) counts: [usize; LEVELS],
}

impl CandidateList {
    pub(crate) fn new<'a>(volumes: impl Iterator<Item = &'a Volume>, seed: u64) -> Self {
        let mut keyed: Vec<_> = volumes.map(|v| (sort_key(v, seed), v)).collect();
        keyed.sort_unstable_by_key(|(key, v)| (*key, v.id));
        let weight = |v: &Volume| u128::from(v.capacity.max(1)) * u128::from(v.score.max(1));
        let max_weight = keyed.iter().map(|(_, v)| weight(v)).max().unwrap_or(1);
        let shift = (u128::BITS - max_weight.leading_zeros()).saturating_sub(MAX_WEIGHT_BITS);

        let mut counts = [0; LEVELS];
        let mut previous_key: Option<[u64; LEVELS + 1]> = None;
        let mut disks = BTreeMap::new();
        let list = keyed.into_iter().enumerate().map(|(index, (key, volume))| {
            for level in 0..LEVELS {
                if previous_key.is_none_or(|b| b[..=level] != key[..=level]) {
                    counts[level] += 1;
                }
            }
            previous_key = Some(key);
            let host = counts[LEVELS - 1];
            CandidateVolume {
                id: volume.id,
                weight: ((weight(volume) >> shift) as u64).max(1),
                domains: counts.map(|count| count - 1),
                disk: volume
                    .disk()
                    .map_or(index, |name| *disks.entry((host, name)).or_insert(index)),
            }
        });
        Self { list: list.collect(), counts }
    }

    /// How many volumes each host has.
    pub(crate) fn volumes_per_host(&self) -> Vec<usize> {
        let mut sizes = vec![0; self.counts[LEVELS - 1]];
        for candidate in &self.list {
            sizes[candidate.host()] += 1;
        }
        sizes
    }

    /// The indexes of the volumes on each disk.
    fn disks(&self) -> impl Iterator<Item = Vec<usize>> {
        let mut disks = vec![Vec::new(); self.list.len()];
        for (index, candidate) in self.list.iter().enumerate() {
            disks[candidate.disk].push(index);
        }
        disks.into_iter().filter(|volumes| !volumes.is_empty())
    }

    pub(crate) fn disk_layout(&self) -> DiskLayout {
        let mut hosts = vec![Vec::new(); self.counts[LEVELS - 1]];
        for volumes in self.disks() {
            hosts[self.list[volumes[0]].host()].push(volumes.len());
        }
        DiskLayout(hosts)
    }

    /// The weight of each volume on the line. On a disk with more than `per_disk` volumes, that many are drawn by
    /// weight. They divide the disk's weight, and the others get none.
    pub(crate) fn line_weights(&self, per_disk: usize, seed: u64) -> Vec<u64> {
        let mut weights: Vec<_> = self.list.iter().map(|candidate| candidate.weight).collect();
        let mut random = SeededRng::new(mix(seed));
        for mut volumes in self.disks().filter(|volumes| volumes.len() > per_disk) {
            let total: u64 = volumes.iter().map(|index| weights[*index]).sum();
            for _ in 0..per_disk {
                let ends = running_sums(volumes.iter().map(|index| weights[*index]));
                let drawn = interval_at(&ends, random.below(ends[ends.len() - 1]));
                weights[volumes.swap_remove(drawn)] = total / per_disk as u64;
            }
            volumes.iter().for_each(|index| weights[*index] = 0);
        }
        weights
    }
}

/// A volume's sort key on the line: a pseudo-random number for each of its domains, then one for itself.
fn sort_key(volume: &Volume, seed: u64) -> [u64; LEVELS + 1] {
    let seed = mix(seed ^ 0xBB67_AE85_84CA_A73B);
    let host = volume.location.host().as_bytes();
    let mut key = [0; LEVELS + 1];
    let (mut path_hash, mut hashed_len, mut level) = (0xCBF2_9CE4_8422_2325, 0, 0);
    for domain in volume.location.domains().map(str::as_bytes) {
        path_hash = hash(path_hash, &domain[hashed_len..]);
        (hashed_len, key[level], level) = (domain.len(), mix(path_hash ^ seed), level + 1);
    }
    path_hash = hash(path_hash, &host[hashed_len..]);
    key[level..LEVELS].fill(mix(path_hash ^ seed));
    key[LEVELS] = mix(mix(u64::from(volume.id.0)) ^ seed);
    key
}
