//! Counts how many lost volumes and disks the metachunks survive, and how many volumes after the loss of each host, rack and site.

use model::{
    BlobId, Census, DataKind, Extent, ExtentUse, Load, LockedData, Margin, Method, PolicyCount,
    PolicyName, Spread, StoredData, Volume, VolumeId,
};
use placement::FailureDomains;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of unreadable metachunks that a census lists. It counts all of them.
const MAX_LISTED_LOST: usize = 65_536;

/// The accumulator of a running census.
#[derive(Debug, Clone)]
pub struct CensusBuilder {
    domains: FailureDomains,
    off: BTreeSet<VolumeId>,
    /// Each policy's totals, with its tolerance after the loss of each domain, indexed by the domain's number.
    policies: Vec<(PolicyCount, Vec<Margin>)>,
    volumes: BTreeMap<VolumeId, Load>,
    lost: BTreeSet<(BlobId, u32)>,
    stored: Vec<StoredData>,
    damaged: BTreeSet<VolumeId>,
}

impl CensusBuilder {
    /// Starts a census that treats the chunks on the volumes in `off` as unusable.
    pub fn new(volumes: &[Volume], off: BTreeSet<VolumeId>) -> Self {
        let (policies, loads, lost, stored, damaged) = Default::default();
        Self {
            domains: FailureDomains::new(volumes),
            off,
            policies,
            volumes: loads,
            lost,
            stored,
            damaged,
        }
    }

    /// As [`Self::add_extent`], for a plain object without a goal.
    #[cfg(test)]
    pub(crate) fn add(&mut self, extent: &Extent, queued: &BTreeMap<u32, u32>) {
        let usage = ExtentUse { kind: DataKind::Plain, objects: 1, bytes: extent.length() };
        self.add_extent(extent, usage, LockedData::default(), extent.method.into(), queued);
    }

    /// Counts a version whose data is inline.
    pub fn add_inline(&mut self, policy: PolicyName, bytes: u64, is_locked: bool) {
        let (method, class, margins, stored_bytes) = Default::default();
        let kind = DataKind::Inline;
        self.add_stored(StoredData {
            policy,
            method,
            class,
            kind,
            margins,
            objects: 1,
            bytes,
            stored_bytes,
            saved_bytes: 0,
            locked_objects: is_locked.into(),
            locked_bytes: if is_locked { bytes } else { 0 },
        });
    }

    fn add_stored(&mut self, data: StoredData) {
        let is_alike = |sum: &&mut StoredData| {
            (sum.margins, sum.kind, sum.method, &sum.policy, &sum.class)
                == (data.margins, data.kind, data.method, &data.policy, &data.class)
        };
        let Some(sum) = self.stored.iter_mut().find(is_alike) else {
            return self.stored.push(data);
        };
        sum.objects += data.objects;
        sum.bytes += data.bytes;
        sum.stored_bytes += data.stored_bytes;
        sum.saved_bytes += data.saved_bytes;
        sum.locked_objects += data.locked_objects;
        sum.locked_bytes += data.locked_bytes;
    }

    /// Counts a chunk map. `queued` maps a metachunk's index to the bitmask of its positions that are queued for
    /// repair.
    pub fn add_extent(
        &mut self,
        extent: &Extent,
        usage: ExtentUse,
        locked: LockedData,
        spread: Spread,
        queued: &BTreeMap<u32, u32>,
    ) {
        let margins = self.domains.margins(extent, |metachunk, position, volume| {
            queued.get(&metachunk).is_none_or(|lost| lost >> position & 1 == 0)
                && !self.off.contains(&volume)
        });
        let stored = extent.metachunks.iter().map(|metachunk| {
            extent.method.chunk_bytes(metachunk.stored_length()) * metachunk.durable() as u64
        });
        // A pack's live objects get their share of what the whole pack saves.
        let saved = u128::from(extent.saved_bytes()) * u128::from(usage.bytes)
            / u128::from(extent.length().max(1));
        self.add_stored(StoredData {
            policy: extent.policy.clone(),
            method: Some(extent.method),
            class: self.domains.class_of_extent(extent).cloned(),
            kind: usage.kind,
            margins,
            objects: usage.objects,
            bytes: usage.bytes,
            stored_bytes: stored.sum(),
            saved_bytes: saved as u64,
            locked_objects: locked.objects,
            locked_bytes: locked.bytes,
        });
        self.add_metachunks(extent, spread, queued);
    }

    fn add_metachunks(&mut self, extent: &Extent, spread: Spread, queued: &BTreeMap<u32, u32>) {
        let (method, policy_index) =
            (extent.method, self.policy_index(&extent.policy, extent.method));
        let (count, without) = &mut self.policies[policy_index];
        let (mut domains, mut usable) = (Vec::new(), Vec::new());
        for (metachunk_index, metachunk) in (0..).zip(&extent.metachunks) {
            let lost_positions = queued.get(&metachunk_index).copied().unwrap_or(0);
            usable.clear();
            domains.clear();
            for (position, volume) in metachunk.volumes.iter().enumerate() {
                let Some(volume) = *volume else { continue };
                let load = Load { chunks: 1, bytes: method.chunk_bytes(metachunk.stored_length()) };
                *self.volumes.entry(volume).or_default() += load;
                if lost_positions >> position & 1 == 1 {
                    self.damaged.insert(volume);
                } else if !self.off.contains(&volume) {
                    usable.push(volume);
                    domains.extend(self.domains.domains_of(volume));
                }
            }
            let losses = usable.len() as i32 - method.data() as i32;
            count.metachunks += 1;
            count.now = count.now.with(Margin { losses, metachunks: 1 });
            count.disk_losses = count
                .disk_losses
                .into_iter()
                .chain([self.domains.disk_losses(losses, &usable)])
                .min();
            count.crowded += u64::from(self.domains.is_crowded(spread, &metachunk.volumes));
            if losses < 0 {
                count.lost += 1;
                if self.lost.len() < MAX_LISTED_LOST {
                    self.lost.insert((extent.blob, metachunk_index));
                }
            }
            domains.sort_unstable();
            for chunks_in_domain in domains.chunk_by(PartialEq::eq) {
                let margin =
                    Margin { losses: losses - chunks_in_domain.len() as i32, metachunks: 1 };
                without[chunks_in_domain[0]] = without[chunks_in_domain[0]].with(margin);
            }
            // An unreadable metachunk stays unreadable after the loss of a domain that holds none of its chunks.
            for other in (0..without.len()).take_while(|_| losses < 0) {
                if !domains.contains(&other) {
                    without[other] = without[other].with(Margin { losses, metachunks: 1 });
                }
            }
        }
    }

    /// Adds the counts of another range of the same census.
    pub fn merge(&mut self, other: Self) {
        for (added, added_without) in other.policies {
            let index = self.policy_index(&added.policy, added.method);
            let (count, without) = &mut self.policies[index];
            count.metachunks += added.metachunks;
            count.lost += added.lost;
            count.crowded += added.crowded;
            count.now = count.now.with(added.now);
            count.disk_losses = count.disk_losses.into_iter().chain(added.disk_losses).min();
            for (margin, added_margin) in without.iter_mut().zip(added_without) {
                *margin = margin.with(added_margin);
            }
        }
        for (volume, load) in other.volumes {
            *self.volumes.entry(volume).or_default() += load;
        }
        self.damaged.extend(other.damaged);
        let room = MAX_LISTED_LOST - self.lost.len();
        self.lost.extend(other.lost.into_iter().take(room));
        for data in other.stored {
            self.add_stored(data);
        }
    }

    fn policy_index(&mut self, policy: &PolicyName, method: Method) -> usize {
        let is_same = |count: &PolicyCount| count.method == method && count.policy == *policy;
        self.policies.iter().position(|(count, _)| is_same(count)).unwrap_or_else(|| {
            let count = PolicyCount {
                policy: policy.clone(),
                method,
                metachunks: 0,
                lost: 0,
                crowded: 0,
                now: Margin::NONE,
                disk_losses: None,
                without: BTreeMap::new(),
            };
            self.policies.push((count, vec![Margin::NONE; self.domains.names().len()]));
            self.policies.len() - 1
        })
    }

    /// Returns the census without its epoch, and up to `MAX_LISTED_LOST` unreadable metachunks.
    pub fn finish(
        self,
        began_micros: u64,
        duration_micros: u64,
    ) -> (Census, BTreeSet<(BlobId, u32)>) {
        let with_domain_names = |(count, without): (PolicyCount, Vec<Margin>)| {
            let margins = self.domains.names().iter().cloned().zip(without);
            PolicyCount {
                without: margins.filter(|entry| entry.1 != Margin::NONE).collect(),
                ..count
            }
        };
        let policies = self.policies.into_iter().map(with_domain_names).collect();
        (
            Census {
                began: began_micros,
                took: duration_micros,
                off: self.off,
                policies,
                volumes: self.volumes,
                epoch: 0,
                stored: self.stored,
                damaged: self.damaged,
            },
            self.lost,
        )
    }
}
