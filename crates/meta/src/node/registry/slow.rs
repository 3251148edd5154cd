//! Finds volumes that are much slower than the others of their class.

use model::{Liveness, Volume, VolumeId};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// A volume lags if its latency exceeds both this multiple of its class's median and [`MIN_LATENCY_MICROS`].
const MEDIAN_FACTOR: u64 = 10;

/// The latency of a busy spinning disk, which may be in the same class as flash disks.
const MIN_LATENCY_MICROS: u64 = 50_000;

/// A volume is slow once it has lagged for this long.
const MIN_DURATION: Duration = Duration::from_secs(10 * 60);

/// Since when each volume has been lagging.
#[derive(Debug, Default)]
pub(super) struct SlowVolumes {
    since: BTreeMap<VolumeId, Instant>,
}

impl SlowVolumes {
    /// Marks the slow volumes, and gives them the lowest score that still receives chunks.
    pub(super) fn mark(&mut self, volumes: &mut [Volume]) {
        let mut classes = BTreeMap::<_, Vec<u64>>::new();
        for volume in volumes
            .iter()
            .filter(|volume| volume.liveness == Liveness::Up && volume.vitals.latency_micros > 0)
        {
            classes.entry(volume.class().cloned()).or_default().push(volume.vitals.latency_micros);
        }
        classes.values_mut().for_each(|latencies| latencies.sort_unstable());
        for volume in volumes {
            let median = classes
                .get(&volume.standing.kind.class)
                .map_or(0, |latencies| latencies[(latencies.len() - 1) / 2]);
            let bound = median.saturating_mul(MEDIAN_FACTOR).max(MIN_LATENCY_MICROS);
            let lags = volume.liveness == Liveness::Up && volume.vitals.latency_micros > bound;
            if !lags {
                self.since.remove(&volume.id);
            }
            volume.vitals.slow = lags
                && self.since.entry(volume.id).or_insert_with(Instant::now).elapsed()
                    >= MIN_DURATION;
            if volume.vitals.slow {
                volume.score = volume.score.min(1);
            }
        }
    }
}
