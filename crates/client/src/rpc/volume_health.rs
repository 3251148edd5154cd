//! Observed latencies and failures of volumes, and the budget for hedged reads.

use model::VolumeId;
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a failed volume is tried last.
const FAILURE_PENALTY: Duration = Duration::from_secs(10);

/// Each request earns this fraction of a hedge token. At most `MAX_HEDGE_BURST` tokens accumulate.
const HEDGES_PER_REQUEST: f64 = 0.05;
const MAX_HEDGE_BURST: f64 = 10.0;

/// A read is hedged after this multiple of the usual latency, within these bounds.
const HEDGE_LATENCY_FACTOR: u32 = 8;
const MIN_HEDGE_DELAY: Duration = Duration::from_millis(150);
const MAX_HEDGE_DELAY: Duration = Duration::from_secs(2);

#[derive(Debug, Default, Clone, Copy)]
struct VolumeSample {
    /// Exponentially weighted time to the first byte.
    latency: Option<Duration>,
    failed_at: Option<Instant>,
}

/// Recent latencies and failures of volumes, and the token bucket of hedges.
pub(crate) struct VolumeTracker {
    samples: Mutex<BTreeMap<VolumeId, VolumeSample>>,
    hedge_tokens: Mutex<f64>,
}

impl Default for VolumeTracker {
    fn default() -> Self {
        Self { samples: Mutex::default(), hedge_tokens: Mutex::new(MAX_HEDGE_BURST) }
    }
}

impl VolumeTracker {
    /// Records the latency of a response.
    pub(crate) fn record_latency(&self, volume: VolumeId, latency: Duration) {
        let mut samples = self.samples.lock();
        let entry = samples.entry(volume).or_default();
        entry.latency = Some(entry.latency.map_or(latency, |old| (old * 7 + latency) / 8));
        entry.failed_at = None;
    }

    /// Records a request that failed or timed out.
    pub(crate) fn record_failure(&self, volume: VolumeId) {
        self.samples.lock().entry(volume).or_default().failed_at = Some(Instant::now());
    }

    /// Whether the volume failed recently.
    pub(crate) fn failed_recently(&self, volume: VolumeId) -> bool {
        let samples = self.samples.lock();
        samples
            .get(&volume)
            .and_then(|s| s.failed_at)
            .is_some_and(|at| at.elapsed() < FAILURE_PENALTY)
    }

    /// The volume's usual time to the first byte; zero if there is no sample yet.
    pub(crate) fn latency(&self, volume: VolumeId) -> Duration {
        self.samples.lock().get(&volume).and_then(|s| s.latency).unwrap_or_default()
    }

    /// The delay after which a read from these volumes is hedged.
    pub(crate) fn hedge_delay(&self, volumes: impl Iterator<Item = VolumeId>) -> Duration {
        let usual = volumes.map(|volume| self.latency(volume)).max().unwrap_or_default();
        (usual * HEDGE_LATENCY_FACTOR).clamp(MIN_HEDGE_DELAY, MAX_HEDGE_DELAY)
    }

    /// Credits the token bucket for one request.
    pub(crate) fn earn_hedge(&self) {
        let mut tokens = self.hedge_tokens.lock();
        *tokens = (*tokens + HEDGES_PER_REQUEST).min(MAX_HEDGE_BURST);
    }

    /// Consumes a token for a hedged request, if one is available.
    pub(crate) fn take_hedge(&self) -> bool {
        let mut tokens = self.hedge_tokens.lock();
        let allowed = *tokens >= 1.0;
        if allowed {
            *tokens -= 1.0;
        }
        allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn failures_expire_and_one_request_in_twenty_may_hedge() {
        let health = VolumeTracker::default();
        let volume = VolumeId(1);
        health.record_failure(volume);
        assert!(health.failed_recently(volume));
        tokio::time::advance(FAILURE_PENALTY).await;
        assert!(!health.failed_recently(volume));

        assert_eq!((0..100).filter(|_| health.take_hedge()).count(), MAX_HEDGE_BURST as usize);
        for _ in 0..41 {
            health.earn_hedge();
        }
        assert_eq!((0..100).filter(|_| health.take_hedge()).count(), 2);
    }
}
