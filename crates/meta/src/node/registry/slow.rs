//! Finds volumes that are much slower than the others of their class.

use model::{Liveness, Volume, VolumeId};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// A volume is slow if it takes so many times the median,
const TIMES: u64 = 10;

/// and longer than a busy spinning disk, which may stand among flash disks,
const LEAST_MICROS: u64 = 50_000;

/// for so long.
const FOR: Duration = Duration::from_secs(10 * 60);

/// Since when volumes lag.
#[derive(Debug, Default)]
pub(super) struct Slow(BTreeMap<VolumeId, Instant>);

impl Slow {
    /// Marks the slow volumes, and gives them the lowest score that still takes chunks.
    pub(super) fn mark(&mut self, volumes: &mut [Volume]) {
        let mut classes = BTreeMap::<_, Vec<u64>>::new();
        for volume in
            volumes.iter().filter(|it| it.liveness == Liveness::Up && it.vitals.latency_micros > 0)
        {
            classes.entry(volume.class().cloned()).or_default().push(volume.vitals.latency_micros);
        }
        classes.values_mut().for_each(|all| all.sort_unstable());
        for volume in volumes {
            let median =
                classes.get(&volume.standing.kind.class).map_or(0, |all| all[(all.len() - 1) / 2]);
            let bound = median.saturating_mul(TIMES).max(LEAST_MICROS);
            let lags = volume.liveness == Liveness::Up && volume.vitals.latency_micros > bound;
            if !lags {
                self.0.remove(&volume.id);
            }
            volume.vitals.slow =
                lags && self.0.entry(volume.id).or_insert_with(Instant::now).elapsed() >= FOR;
            if volume.vitals.slow {
                volume.score = volume.score.min(1);
            }
        }
    }
}
