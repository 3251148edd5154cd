//! Volumes for single chunks: spares of a write, targets of a rebuild.

use crate::{
    candidate::{CandidateList, CandidateVolume, LEVELS},
    quota::{self, interval_at, running_sums},
    seed::SeededRng,
};
use model::{Spread, Volume, VolumeId};

/// How many volumes a draw tries before it visits all.
const MAX_GUESSES: usize = 8;

/// Chooses up to `count` volumes for the lost chunks of a metachunk whose other chunks are on `keep`, best first. They
/// are drawn by weight from the first of these sets that is not empty: volumes that keep every domain within its fair
/// share, volumes that keep every host and disk within its limit, and volumes of the hosts and disks that exceed it
/// least. Volumes in `keep` or `avoid` are skipped.
pub fn replacements<'a>(
    volumes: impl IntoIterator<Item = &'a Volume>,
    spread: impl Into<Spread>,
    keep: &[VolumeId],
    avoid: &[VolumeId],
    count: usize,
    seed: u64,
) -> Vec<VolumeId> {
    // Kept volumes count against their domains, even if they accept no more chunks.
    let usable = |v: &&Volume| keep.contains(&v.id) || (v.takes_chunks() && !avoid.contains(&v.id));
    let candidates = CandidateList::new(volumes.into_iter().filter(usable), seed);
    let spread @ Spread { method, per_host } = spread.into();
    let width = method.width();
    let bound = quota::host_bound(&candidates.volumes_per_host(), width, per_host.max(1));
    let per_disk = candidates.disk_layout().chunk_limit(spread);
    let shares = FairShares::new(&candidates, width, bound, per_disk);
    let mut loads = DomainLoads::new(&candidates, &shares);
    for (index, candidate) in candidates.list.iter().enumerate() {
        if keep.contains(&candidate.id) {
            loads.add(index);
        }
    }
    loads.draw(count, &mut SeededRng::new(seed))
}

/// How many chunks of a metachunk each failure domain should hold.
pub(crate) struct FairShares {
    /// By level and domain.
    domains: [Vec<usize>; LEVELS],
    /// The limit of each host.
    bound: usize,
    /// The limit of each disk.
    per_disk: usize,
    /// For each candidate, the sum of the weights up to and including its own.
    weight_sums: Vec<u64>,
}

impl FairShares {
    pub(crate) fn new(
        candidates: &CandidateList,
        width: usize,
        bound: usize,
        per_disk: usize,
    ) -> Self {
        let weight_sums = running_sums(candidates.list.iter().map(|c| c.weight));
        let total = weight_sums.last().copied().unwrap_or(1);
        let domains = std::array::from_fn(|level| {
            let mut weights = vec![0; candidates.counts[level]];
            candidates.list.iter().for_each(|c| weights[c.domains[level]] += c.weight);
            let fair = |weight: u64| (width as u64 * weight).div_ceil(total) as usize;
            weights.into_iter().map(fair).collect()
        });
        Self { domains, bound, per_disk, weight_sums }
    }
}

/// How many chunks of a metachunk each failure domain holds.
pub(crate) struct DomainLoads<'a> {
    candidates: &'a CandidateList,
    shares: &'a FairShares,
    taken: Vec<bool>,
    /// By level and domain.
    loads: [Vec<usize>; LEVELS],
    /// The disk of each chunk.
    disks: Vec<usize>,
}

/// The rules that one more chunk on a volume would violate, the most important first.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Violation {
    above_host_limit: usize,
    above_disk_limit: usize,
    exceeds_fair_share: bool,
}

impl<'a> DomainLoads<'a> {
    pub(crate) fn new(candidates: &'a CandidateList, shares: &'a FairShares) -> Self {
        let loads = candidates.counts.map(|domains| vec![0; domains]);
        Self {
            candidates,
            shares,
            taken: vec![false; candidates.list.len()],
            loads,
            disks: Vec::new(),
        }
    }

    /// Counts a chunk on the candidate volume at `index`.
    pub(crate) fn add(&mut self, index: usize) {
        self.taken[index] = true;
        self.disks.push(self.candidates.list[index].disk);
        for (level, domain) in self.candidates.list[index].domains.iter().enumerate() {
            self.loads[level][*domain] += 1;
        }
    }

    /// Draws volumes one by one. Each draw assumes that the volumes drawn before it received a chunk.
    pub(crate) fn draw(mut self, count: usize, random: &mut SeededRng) -> Vec<VolumeId> {
        let mut drawn = Vec::new();
        while drawn.len() < count {
            let Some(index) = self.guess_one(random).or_else(|| self.draw_one(random)) else {
                break;
            };
            self.add(index);
            drawn.push(self.candidates.list[index].id);
        }
        drawn
    }

    /// Draws as [`Self::draw_one`] does, without visiting every volume: by weight among all, until a volume violates no
    /// more than every volume must. May find none.
    fn guess_one(&self, random: &mut SeededRng) -> Option<usize> {
        let sums = &self.shares.weight_sums;
        let total = *sums.last()?;
        let is_level_full = |level: usize| {
            (0..self.candidates.counts[level]).all(|domain| self.has_its_share(level, domain))
        };
        let exceeds_fair_share = (0..LEVELS).any(is_level_full);
        let unavoidable = Violation { exceeds_fair_share, ..Violation::default() };
        let mut guesses = (0..MAX_GUESSES).map(|_| interval_at(sums, random.below(total)));
        guesses.find(|index| !self.taken[*index] && self.violation(*index) == unavoidable)
    }

    fn has_its_share(&self, level: usize, domain: usize) -> bool {
        self.loads[level][domain] >= self.shares.domains[level][domain]
    }

    fn draw_one(&self, random: &mut SeededRng) -> Option<usize> {
        let list = &self.candidates.list;
        let unused = || (0..list.len()).filter(|index| !self.taken[*index]);
        let lowest = unused().map(|index| self.violation(index)).min()?;
        let best = || unused().filter(|index| self.violation(*index) == lowest);
        let mut remaining_weight = random.below(best().map(|index| list[index].weight).sum());
        best().find(|index| {
            let hit = remaining_weight < list[*index].weight;
            remaining_weight = remaining_weight.saturating_sub(list[*index].weight);
            hit
        })
    }

    fn violation(&self, index: usize) -> Violation {
        let CandidateVolume { domains, disk, .. } = &self.candidates.list[index];
        let on_host = self.loads[LEVELS - 1][domains[LEVELS - 1]];
        let on_disk = self.disks.iter().filter(|other| *other == disk).count();
        let above_host_limit = (on_host + 1).saturating_sub(self.shares.bound);
        Violation {
            above_host_limit,
            above_disk_limit: (on_disk + 1).saturating_sub(self.shares.per_disk),
            exceeds_fair_share: above_host_limit == 0
                && (0..LEVELS).any(|level| self.has_its_share(level, domains[level])),
        }
    }
}
