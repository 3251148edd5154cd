//! How far each volume is above or below its share of the bytes.

use model::{Administrative, Liveness, Load, Volume, VolumeId};
use std::collections::BTreeMap;

/// A volume has a surplus if its bytes exceed its share by this factor.
const SURPLUS_THRESHOLD: f64 = 1.05;

/// The bytes of one partition on each volume in service, compared with the volume's share by capacity.
#[derive(Debug, Clone, PartialEq)]
pub struct VolumeBalance(BTreeMap<VolumeId, VolumeShare>);

#[derive(Debug, Clone, Copy, PartialEq)]
struct VolumeShare {
    /// The bytes that the volume holds.
    actual: f64,
    /// The bytes that the volume should hold.
    target: f64,
    /// The fraction of the volume's bytes that was surplus initially; 0 unless it exceeded `SURPLUS_THRESHOLD`.
    surplus_fraction: f64,
    /// The probability that the volume offers one of its chunks for moving.
    offer_probability: f64,
}

impl VolumeBalance {
    /// Computes the shares from a census's loads. Each class is balanced separately. A remote volume has no
    /// surplus, because moves are billed; its chunks move only to leave an overloaded failure domain.
    pub fn new(volumes: &[Volume], loads: &BTreeMap<VolumeId, Load>) -> Self {
        let is_in_service = |volume: &&Volume| {
            volume.administrative == Administrative::In
                && volume.liveness == Liveness::Up
                && !volume.vitals.slow
        };
        let actual = |volume: &Volume| loads.get(&volume.id).map_or(0.0, |load| load.bytes as f64);
        let mut sums = BTreeMap::<_, (f64, f64)>::new();
        for volume in volumes.iter().filter(is_in_service) {
            let sum = sums.entry(volume.class()).or_default();
            *sum = (sum.0 + actual(volume), sum.1 + volume.capacity as f64);
        }
        let share = |volume: &Volume| {
            let (bytes, capacity) = sums[&volume.class()];
            let (actual, target) =
                (actual(volume), bytes / capacity.max(1.0) * volume.capacity as f64);
            let surplus_fraction = if actual > target * SURPLUS_THRESHOLD && !volume.is_remote() {
                (actual - target) / actual
            } else {
                0.0
            };
            // Offer more chunks than must move, because some will find no target.
            (
                volume.id,
                VolumeShare {
                    actual,
                    target,
                    surplus_fraction,
                    offer_probability: 2.0 * surplus_fraction,
                },
            )
        };
        Self(volumes.iter().filter(is_in_service).map(share).collect())
    }

    /// Makes each volume with a surplus offer all its chunks, not a random sample of them. If none of those can move,
    /// the partition is as even as single moves can make it.
    #[must_use]
    pub fn offering_all(mut self) -> Self {
        self.0
            .values_mut()
            .filter(|share| share.surplus_fraction > 0.0)
            .for_each(|share| share.offer_probability = 1.0);
        self
    }

    /// Makes no volume offer a chunk, so that only metachunks with too many chunks in one failure domain change.
    #[must_use]
    pub fn offering_none(mut self) -> Self {
        self.0.values_mut().for_each(|share| share.offer_probability = 0.0);
        self
    }

    /// The maximum bytes to move off a volume.
    pub fn surplus(&self, volume: VolumeId) -> u64 {
        self.0.get(&volume).map_or(0, |share| (share.surplus_fraction * share.actual) as u64)
    }

    /// Whether a volume offers a chunk for moving. `sample` is the chunk's random number between 0 and 1.
    pub(crate) fn offers(&self, volume: VolumeId, sample: f64) -> bool {
        self.0
            .get(&volume)
            .is_some_and(|share| share.actual > share.target && sample < share.offer_probability)
    }

    /// A volume's fill ratio: its bytes plus `extra`, divided by its share.
    pub(crate) fn fill(&self, volume: VolumeId, extra: f64) -> Option<f64> {
        self.0.get(&volume).map(|share| (share.actual + extra) / share.target.max(1.0))
    }

    /// Whether it is worth moving `bytes` from a volume to a target whose fill ratio is then `target_fill`. The target
    /// always stays less full than the source is now, so the next rebalance does not move the chunk back.
    pub(crate) fn improves_balance(&self, from: VolumeId, target_fill: f64, bytes: f64) -> bool {
        self.fill(from, -bytes).is_some_and(|after| target_fill <= after)
            // This case moves a chunk that is large compared with the volumes' shares.
            || self.fill(from, 0.0).is_some_and(|before| target_fill * SURPLUS_THRESHOLD < before)
    }

    pub(crate) fn record_move(&mut self, from: VolumeId, to: VolumeId, bytes: f64) {
        self.0.entry(from).and_modify(|share| share.actual -= bytes);
        self.0.entry(to).and_modify(|share| share.actual += bytes);
    }
}
