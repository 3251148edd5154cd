//! The bytes that volumes have beyond or below their shares.

use model::{Administrative, Liveness, Load, Volume, VolumeId};
use std::collections::BTreeMap;

/// A volume gives chunks away if it has this much more than its share.
const SLACK: f64 = 1.05;

/// The bytes of one partition on the volumes that are in service, against shares by capacity.
#[derive(Debug, Clone, PartialEq)]
pub struct Balance(BTreeMap<VolumeId, Share>);

#[derive(Debug, Clone, Copy, PartialEq)]
struct Share {
    /// The bytes that the volume has.
    has: f64,
    /// The bytes that it should have.
    due: f64,
    /// The part of its bytes that it has too many at first; 0 if that is within the slack.
    gives: f64,
    /// The probability that the volume offers a chunk.
    offers: f64,
}

impl Balance {
    /// Of the loads that a census counted. Each class is even within itself; buckets take no part.
    pub fn new(volumes: &[Volume], loads: &BTreeMap<VolumeId, Load>) -> Self {
        let serves = |it: &&Volume| {
            it.administrative == Administrative::In
                && it.liveness == Liveness::Up
                && !it.vitals.slow
                && !it.is_remote()
        };
        let has = |it: &Volume| loads.get(&it.id).map_or(0.0, |load| load.bytes as f64);
        let mut sums = BTreeMap::<_, (f64, f64)>::new();
        for volume in volumes.iter().filter(serves) {
            let sum = sums.entry(volume.class()).or_default();
            *sum = (sum.0 + has(volume), sum.1 + volume.capacity as f64);
        }
        let share = |it: &Volume| {
            let (bytes, capacity) = sums[&it.class()];
            let (has, due) = (has(it), bytes / capacity.max(1.0) * it.capacity as f64);
            let gives = if has > due * SLACK { (has - due) / has } else { 0.0 };
            // More chunks are offered than have to go, because some find no place.
            (it.id, Share { has, due, gives, offers: 2.0 * gives })
        };
        Self(volumes.iter().filter(serves).map(share).collect())
    }

    /// Makes each volume with a surplus offer all its chunks, not a random sample of them. If none of those can move,
    /// the partition is as even as single moves can make it.
    #[must_use]
    pub fn offering_all(mut self) -> Self {
        self.0.values_mut().filter(|it| it.gives > 0.0).for_each(|it| it.offers = 1.0);
        self
    }

    /// The bytes that a volume gives away at most.
    pub fn surplus(&self, volume: VolumeId) -> u64 {
        self.0.get(&volume).map_or(0, |share| (share.gives * share.has) as u64)
    }

    /// Whether a chunk is among those that its volume offers, by a `lot` between 0 and 1.
    pub(crate) fn offers(&self, volume: VolumeId, lot: f64) -> bool {
        self.0.get(&volume).is_some_and(|it| it.has > it.due && lot < it.offers)
    }

    /// How full a volume would be with so many more bytes, where its share is 1.
    pub(crate) fn fill(&self, volume: VolumeId, more: f64) -> Option<f64> {
        self.0.get(&volume).map(|share| (share.has + more) / share.due.max(1.0))
    }

    /// Whether it is worth moving `bytes` from a volume to one that then has the fill `target`. In either case the target
    /// stays less full than the source is now, so the next rebalance does not move the chunk back.
    pub(crate) fn evens(&self, from: VolumeId, target: f64, bytes: f64) -> bool {
        self.fill(from, -bytes).is_some_and(|after| target <= after)
            // A chunk that is large beside the volumes' shares.
            || self.fill(from, 0.0).is_some_and(|before| target * SLACK < before)
    }

    pub(crate) fn moved(&mut self, from: VolumeId, to: VolumeId, bytes: f64) {
        self.0.entry(from).and_modify(|share| share.has -= bytes);
        self.0.entry(to).and_modify(|share| share.has += bytes);
    }
}
