//! Finds volumes that are much slower than the others.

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
        let up = volumes.iter().filter(|volume| volume.liveness == Liveness::Up);
        let mut all: Vec<_> = up.map(|it| it.vitals.latency_micros).filter(|it| *it > 0).collect();
        all.sort_unstable();
        let median = all.get(all.len().saturating_sub(1) / 2).copied().unwrap_or(0);
        let bound = median.saturating_mul(TIMES).max(LEAST_MICROS);
        for volume in volumes {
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
