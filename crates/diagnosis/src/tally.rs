//! Counts the losses that metachunks survive: as they are, and without each host, rack and site.

use model::{BlobId, Census, Extent, Load, Margin, PolicyCount, Volume, VolumeId};
use placement::Domains;
use std::collections::{BTreeMap, BTreeSet};

/// Most unreadable metachunks that a count names. It counts all of them.
const MAX_LOST: usize = 65_536;

/// A count under way.
#[derive(Debug, Clone)]
pub struct Tally {
    domains: Domains,
    off: BTreeSet<VolumeId>,
    /// Each with its margins by the number of the domain.
    policies: Vec<(PolicyCount, Vec<Margin>)>,
    volumes: BTreeMap<VolumeId, Load>,
    lost: BTreeSet<(BlobId, u32)>,
}

impl Tally {
    /// Begins a count that does without the chunks on the volumes in `off`.
    pub fn new(volumes: &[Volume], off: BTreeSet<VolumeId>) -> Self {
        let (policies, loads, lost) = Default::default();
        Self { domains: Domains::new(volumes), off, policies, volumes: loads, lost }
    }

    /// Counts a chunk table. `queued` has the lost positions of its metachunks, as bits.
    pub fn add(&mut self, extent: &Extent, queued: &BTreeMap<u32, u32>) {
        let (method, at) = (extent.method, self.place_of(extent));
        let (count, without) = &mut self.policies[at];
        let mut domains = Vec::new();
        for (number, row) in (0..).zip(&extent.metachunks) {
            let (bits, mut usable) = (queued.get(&number).copied().unwrap_or(0), 0);
            domains.clear();
            for (position, volume) in row.volumes.iter().enumerate() {
                let Some(volume) = *volume else { continue };
                let load = Load { chunks: 1, bytes: method.chunk_bytes(row.length) };
                *self.volumes.entry(volume).or_default() += load;
                if bits >> position & 1 == 0 && !self.off.contains(&volume) {
                    usable += 1;
                    domains.extend(self.domains.of(volume));
                }
            }
            let losses = usable - method.data() as i32;
            count.metachunks += 1;
            count.now = count.now.with(Margin { losses, metachunks: 1 });
            count.crowded += u64::from(self.domains.is_crowded(method, &row.volumes));
            if losses < 0 {
                count.lost += 1;
                if self.lost.len() < MAX_LOST {
                    self.lost.insert((extent.blob, number));
                }
            }
            domains.sort_unstable();
            for same in domains.chunk_by(PartialEq::eq) {
                let margin = Margin { losses: losses - same.len() as i32, metachunks: 1 };
                without[same[0]] = without[same[0]].with(margin);
            }
        }
    }

    fn place_of(&mut self, extent: &Extent) -> usize {
        let is_same = |it: &PolicyCount| it.method == extent.method && it.policy == extent.policy;
        self.policies.iter().position(|(count, _)| is_same(count)).unwrap_or_else(|| {
            let count = PolicyCount {
                policy: extent.policy.clone(),
                method: extent.method,
                metachunks: 0,
                lost: 0,
                crowded: 0,
                now: Margin::NONE,
                without: BTreeMap::new(),
            };
            self.policies.push((count, vec![Margin::NONE; self.domains.names().len()]));
            self.policies.len() - 1
        })
    }

    /// The result, and the first metachunks that cannot be read.
    pub fn finish(self, began: u64, took: u64) -> (Census, BTreeSet<(BlobId, u32)>) {
        let named = |(count, without): (PolicyCount, Vec<Margin>)| {
            let margins = self.domains.names().iter().cloned().zip(without);
            PolicyCount { without: margins.filter(|it| it.1 != Margin::NONE).collect(), ..count }
        };
        let policies = self.policies.into_iter().map(named).collect();
        (Census { began, took, off: self.off, policies, volumes: self.volumes }, self.lost)
    }
}
