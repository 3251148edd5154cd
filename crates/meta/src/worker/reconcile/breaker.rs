//! Stops the garbage of a volume that has suspiciously much of it.

use model::VolumeId;
use std::collections::BTreeMap;

/// Chunks without a row that a pass of a partition takes from any volume.
const ALWAYS: u64 = 1000;

/// Beyond these it takes this part of the volume's chunks.
const PART: u64 = 100;

/// The chunks that this leader has seen and taken in a pass, by volume.
#[derive(Debug, Default)]
pub(super) struct Brake(BTreeMap<VolumeId, (u64, u64)>);

impl Brake {
    pub(super) fn see(&mut self, chunks: &BTreeMap<VolumeId, u64>) {
        for (volume, count) in chunks {
            self.0.entry(*volume).or_default().0 += count;
        }
    }

    /// Whether one more chunk without a row must stay. Otherwise it counts as taken.
    pub(super) fn holds(&mut self, volume: VolumeId) -> bool {
        let (seen, taken) = self.0.entry(volume).or_default();
        let holds = *taken >= ALWAYS.max(*seen / PART);
        *taken += u64::from(!holds);
        holds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thousand_chunks_or_a_hundredth_pass() {
        let mut brake = Brake::default();
        brake.see(&[(VolumeId(1), 5000), (VolumeId(2), 300_000)].into());
        let mut passing = |volume| (0..5000).filter(|_| !brake.holds(VolumeId(volume))).count();
        assert_eq!((passing(1), passing(2)), (1000, 3000));
    }
}
