//! Placing the chunks of a metachunk.

use crate::{
    Error,
    candidate::CandidateList,
    quota::{self, ONE_CHUNK, interval_at, running_sums},
    seed::SeededRng,
    spare::{DomainLoads, FairShares},
};
use model::{Method, Spread, Volume, VolumeId};

/// The volumes for the chunks of a metachunk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    /// The volume of each position, data before parity.
    pub volumes: Vec<VolumeId>,
    /// Fallback volumes, in order, for a volume that rejects a write before data flows. May be fewer than
    /// requested.
    pub spares: Vec<VolumeId>,
    /// Whether some host got more chunks than its limit, because there are too few hosts.
    pub misplaced: bool,
}

/// Draws the volumes of a metachunk, and up to `spares` fallbacks. Deterministic. Skips volumes that accept
/// no chunks or are in `avoid`.
pub fn place(
    volumes: &[Volume],
    spread: impl Into<Spread>,
    avoid: &[VolumeId],
    spares: usize,
    seed: u64,
) -> Result<Placement, Error> {
    Ok(VolumeLine::new(volumes, spread.into(), avoid, seed)?.draw(spares, seed))
}

/// The volumes in one random order on the sampling line; see the crate's documentation. Building the line sorts all
/// volumes, and a draw visits only a few. Draws from one line have the right probabilities, but only as many different
/// sets of volumes as the line has volumes.
pub struct VolumeLine {
    candidates: CandidateList,
    shares: FairShares,
    /// Where the interval of each candidate ends.
    ends: Vec<u64>,
    width: usize,
    misplaced: bool,
}

impl VolumeLine {
    /// Skips volumes that accept no chunks or are in `avoid`.
    pub fn new(
        volumes: &[Volume],
        spread @ Spread { method, per_host }: Spread,
        avoid: &[VolumeId],
        seed: u64,
    ) -> Result<Self, Error> {
        let width = method.width();
        let usable = |v: &&Volume| v.takes_chunks() && !avoid.contains(&v.id);
        let candidates = CandidateList::new(volumes.iter().filter(usable), seed);
        if candidates.list.len() < width {
            return Err(too_few_volumes_error(volumes, method, avoid));
        }
        let tolerated = per_host.max(1);
        let bound = quota::host_bound(&candidates.volumes_per_host(), width, tolerated);
        let per_disk = candidates.disk_layout().chunk_limit(spread);
        let weights = candidates.line_weights(per_disk, seed);
        let ends = running_sums(quota::quotas(&candidates, &weights, width, bound));
        let shares = FairShares::new(&candidates, width, bound, per_disk);
        Ok(Self { candidates, shares, ends, width, misplaced: bound > tolerated })
    }

    /// The number of volumes on the line.
    pub fn volume_count(&self) -> usize {
        self.ends.len()
    }

    /// Draws the volumes of a metachunk, and up to `spares` fallbacks.
    pub fn draw(&self, spares: usize, seed: u64) -> Placement {
        let mut random = SeededRng::new(seed);
        let offset = random.below(ONE_CHUNK);
        let teeth = (0..self.width as u64).map(|tooth| offset + tooth * ONE_CHUNK);
        let mut drawn: Vec<_> = teeth.map(|point| interval_at(&self.ends, point)).collect();
        // A domain's volumes are neighbours on the line. Shuffle, so that they do not all get data chunks.
        random.shuffle(&mut drawn);
        let mut loads = DomainLoads::new(&self.candidates, &self.shares);
        drawn.iter().for_each(|index| loads.add(*index));
        Placement {
            volumes: drawn.iter().map(|index| self.candidates.list[*index].id).collect(),
            spares: loads.draw(spares, &mut random),
            misplaced: self.misplaced,
        }
    }
}

fn too_few_volumes_error(volumes: &[Volume], method: Method, avoid: &[VolumeId]) -> Error {
    let exist = volumes.iter().filter(|v| v.exists()).count();
    let take = volumes.iter().filter(|v| v.takes_chunks()).count();
    let avoided = volumes.iter().filter(|v| v.takes_chunks() && avoid.contains(&v.id)).count();
    if exist < method.width() {
        Error::TooWide { method, exist }
    } else {
        Error::TooFew { method, exist, take, avoided }
    }
}
