//! Placing the chunks of a metachunk.

use crate::{
    Error,
    candidate::CandidateList,
    quota::{self, ONE_CHUNK},
    seed::SeededRng,
    spare::DomainLoads,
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
    let Spread { method, per_host } = spread.into();
    let width = method.width();
    let usable = |v: &&Volume| v.takes_chunks() && !avoid.contains(&v.id);
    let candidates = CandidateList::new(volumes.iter().filter(usable), seed);
    if candidates.list.len() < width {
        return Err(too_few_volumes_error(volumes, method, avoid));
    }
    let tolerated = per_host.max(1);
    let bound = quota::host_bound(&candidates.volumes_per_host(), width, tolerated);
    let quotas = quota::quotas(&candidates, width, bound);

    let mut random = SeededRng::new(seed);
    let mut drawn = comb(&quotas, random.below(ONE_CHUNK));
    // A domain's volumes are neighbours on the line. Shuffle, so that they do not all get data chunks.
    random.shuffle(&mut drawn);
    let mut loads = DomainLoads::new(&candidates, width, bound);
    drawn.iter().for_each(|index| loads.add(*index));
    Ok(Placement {
        volumes: drawn.iter().map(|index| candidates.list[*index].id).collect(),
        spares: loads.draw(spares, &mut random),
        misplaced: bound > tolerated,
    })
}

/// The indexes of the intervals that the teeth of a comb hit. The first tooth is at `offset`, and the teeth are
/// `ONE_CHUNK` apart.
fn comb(quotas: &[u64], offset: u64) -> Vec<usize> {
    let (mut tooth, mut end) = (offset, 0);
    let mut hit = Vec::with_capacity(model::MAX_WIDTH);
    for (index, quota) in quotas.iter().enumerate() {
        end += quota;
        if tooth < end {
            hit.push(index);
            tooth += ONE_CHUNK;
        }
    }
    hit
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
