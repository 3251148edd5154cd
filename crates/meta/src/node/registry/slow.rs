//! Finds volumes that are much slower than the others of their class.

use model::{Class, Liveness, Volume, VolumeId};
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
        let medians = median_latencies(volumes);
        for volume in volumes {
            let median = medians.get(&volume.standing.kind.class).copied().unwrap_or(0);
            let bound = median.saturating_mul(MEDIAN_FACTOR).max(MIN_LATENCY_MICROS);
            let lags = volume.liveness == Liveness::Up && volume.vitals.latency_micros > bound;
            if lags {
                let lags_since = self.since.entry(volume.id).or_insert_with(Instant::now);
                volume.vitals.slow = lags_since.elapsed() >= MIN_DURATION;
            } else {
                self.since.remove(&volume.id);
                volume.vitals.slow = false;
            }
            if volume.vitals.slow {
                volume.score = volume.score.min(1);
            }
        }
    }
}

/// The median latency of each class in microseconds, over the volumes that are up and have reported a latency.
fn median_latencies(volumes: &[Volume]) -> BTreeMap<Option<Class>, u64> {
    let mut by_class = BTreeMap::<_, Vec<u64>>::new();
    for volume in volumes {
        let latency = volume.vitals.latency_micros;
        if volume.liveness == Liveness::Up && latency > 0 {
            by_class.entry(volume.class().cloned()).or_default().push(latency);
        }
    }
    let mut medians = BTreeMap::new();
    for (class, mut latencies) in by_class {
        latencies.sort_unstable();
        medians.insert(class, latencies[(latencies.len() - 1) / 2]);
    }
    medians
}
