//! Observed latencies, queues and failures of volumes, and the budget for hedged reads.

use model::VolumeId;
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};
use tokio::time::Instant;
use transport::VolumeQueue;

/// How long a failed volume is tried last.
const FAILURE_PENALTY: Duration = Duration::from_secs(10);

/// Each request earns this fraction of a hedge token. At most `MAX_HEDGE_BURST` tokens accumulate.
const HEDGES_PER_REQUEST: f64 = 0.05;
const MAX_HEDGE_BURST: f64 = 10.0;

/// A read is hedged after this multiple of the usual latency, within these bounds.
const HEDGE_LATENCY_FACTOR: u32 = 8;
const MIN_HEDGE_DELAY: Duration = Duration::from_millis(150);
const MAX_HEDGE_DELAY: Duration = Duration::from_secs(2);

/// The longest wait in the queue of a busy volume. Chunk servers and most SDKs give up after a minute of silence.
pub(crate) const MAX_QUEUE_TIME: Duration = Duration::from_secs(50);

/// How long a server's report of a queue counts. A transfer that waits gets a new one every second.
const REPORT_LIFETIME: Duration = Duration::from_secs(5);

/// With this many requests at a volume, a long wait is taken for overload.
const LONG_QUEUE: u32 = 32;

/// While requests wait this long in a long queue, the volume gets no new uploads. They would reach [`MAX_QUEUE_TIME`],
/// and lose their chunks.
const BACKLOG_TIME: Duration = Duration::from_secs(20);

/// How long a report of such a wait counts. The request repeats it every second.
const BACKLOG_LIFETIME: Duration = Duration::from_millis(1500);

/// What the transfers of a client have done recently.
#[doc(hidden)]
#[non_exhaustive]
pub struct TransferProgress {
    /// Whether a transfer has waited for a disk.
    pub waits_for_disk: bool,
    /// Whether a transfer has waited for a remote volume, which may rightly take minutes.
    pub waits_for_provider: bool,
    /// Grows while transfers advance.
    pub steps: u64,
}

/// Counts a request in its volume's queue, until this value is dropped.
pub(crate) struct QueuedRequest {
    _count: Arc<()>,
}

#[derive(Debug, Default)]
struct VolumeSample {
    /// Exponentially weighted time to the first byte.
    latency: Option<Duration>,
    failed_at: Option<Instant>,
    /// Shared with each [`QueuedRequest`].
    queue: Arc<()>,
    stored_chunks: u32,
    backlog_at: Option<Instant>,
    report: Option<QueueReport>,
}

impl VolumeSample {
    fn recent_report(&self) -> Option<&QueueReport> {
        self.report.as_ref().filter(|report| report.at.elapsed() < REPORT_LIFETIME)
    }
}

/// A volume's queue, with the requests of other clients.
#[derive(Debug)]
struct QueueReport {
    queue: VolumeQueue,
    at: Instant,
    /// [`VolumeSample::stored_chunks`] at that time.
    known_chunks: u32,
}

/// Recent latencies and failures of volumes, and the token bucket of hedges.
pub(crate) struct VolumeTracker {
    samples: Mutex<BTreeMap<VolumeId, VolumeSample>>,
    hedge_tokens: Mutex<f64>,
    /// The steps that transfers have completed.
    steps: AtomicU64,
    /// Whether a transfer has reported a wait since the last [`Self::take_progress`].
    has_waited: AtomicBool,
    has_waited_for_provider: AtomicBool,
}

impl Default for VolumeTracker {
    fn default() -> Self {
        Self {
            samples: Mutex::default(),
            hedge_tokens: Mutex::new(MAX_HEDGE_BURST),
            steps: AtomicU64::new(0),
            has_waited: AtomicBool::new(false),
            has_waited_for_provider: AtomicBool::new(false),
        }
    }
}

impl VolumeTracker {
    /// Counts a write, or a read that has to wait.
    pub(crate) fn enqueue(&self, volume: VolumeId) -> QueuedRequest {
        QueuedRequest { _count: self.samples.lock().entry(volume).or_default().queue.clone() }
    }

    /// The length of a volume's queue: by this client's requests, or by the server's report if that has more.
    pub(crate) fn queue_length(&self, volume: VolumeId) -> u32 {
        let samples = self.samples.lock();
        let Some(sample) = samples.get(&volume) else { return 0 };
        let own = Arc::strong_count(&sample.queue) as u32 - 1;
        sample.recent_report().map_or(own, |report| report.queue.length.max(own))
    }

    /// Records a server's report, and counts the chunks that the volume has stored for other clients since the last one.
    pub(crate) fn record_queue(&self, queue: VolumeQueue) {
        let mut samples = self.samples.lock();
        let sample = samples.entry(queue.volume).or_default();
        let of_others = sample.recent_report().map_or(0, |last| {
            let of_all = queue.stored_chunks.saturating_sub(last.queue.stored_chunks);
            of_all.saturating_sub(sample.stored_chunks.wrapping_sub(last.known_chunks))
        });
        sample.stored_chunks = sample.stored_chunks.wrapping_add(of_others);
        let known_chunks = sample.stored_chunks;
        sample.report = Some(QueueReport { queue, at: Instant::now(), known_chunks });
    }

    /// Records that a volume has acknowledged a chunk.
    pub(crate) fn record_stored(&self, volume: VolumeId) {
        let mut samples = self.samples.lock();
        let sample = samples.entry(volume).or_default();
        sample.stored_chunks = sample.stored_chunks.wrapping_add(1);
    }

    /// The number of chunks that a volume is known to have stored. It wraps around.
    pub(crate) fn stored_chunks(&self, volume: VolumeId) -> u32 {
        self.samples.lock().get(&volume).map_or(0, |s| s.stored_chunks)
    }

    /// Whether load explains a timeout at this volume.
    pub(crate) fn has_long_queue(&self, volume: VolumeId) -> bool {
        self.queue_length(volume) >= LONG_QUEUE
    }

    /// Records that a request has been waiting for a disk for some time.
    pub(crate) fn record_wait(&self, volume: VolumeId, time: Duration) {
        self.has_waited.store(true, Relaxed);
        if time >= BACKLOG_TIME && self.has_long_queue(volume) {
            self.samples.lock().entry(volume).or_default().backlog_at = Some(Instant::now());
        }
    }

    /// Whether the volume has more work than it can finish in time.
    pub(crate) fn has_backlog(&self, volume: VolumeId) -> bool {
        let reported_at = self.samples.lock().get(&volume).and_then(|s| s.backlog_at);
        reported_at.is_some_and(|at| at.elapsed() < BACKLOG_LIFETIME)
    }

    /// Records that a transfer has advanced as a whole, and not only at one of its volumes.
    pub(crate) fn record_step(&self) {
        self.steps.fetch_add(1, Relaxed);
    }

    /// Records that a request waits for a remote volume.
    pub(crate) fn record_wait_for_provider(&self) {
        self.has_waited_for_provider.store(true, Relaxed);
    }

    /// The waits since the last call, and the number of all steps.
    pub(crate) fn take_progress(&self) -> TransferProgress {
        TransferProgress {
            waits_for_disk: self.has_waited.swap(false, Relaxed),
            waits_for_provider: self.has_waited_for_provider.swap(false, Relaxed),
            steps: self.steps.load(Relaxed),
        }
    }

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

    #[tokio::test(start_paused = true)]
    async fn only_a_long_wait_in_a_long_queue_is_a_backlog() {
        let health = VolumeTracker::default();
        let volume = VolumeId(1);
        health.record_wait(volume, BACKLOG_TIME);
        let requests = Vec::from_iter((0..LONG_QUEUE).map(|_| health.enqueue(volume)));
        health.record_wait(volume, BACKLOG_TIME / 2);
        assert!(!health.has_backlog(volume));
        health.record_wait(volume, BACKLOG_TIME);
        assert!(health.has_backlog(volume));
        drop(requests);
        tokio::time::advance(BACKLOG_LIFETIME).await;
        assert_eq!((health.has_backlog(volume), health.queue_length(volume)), (false, 0));
    }
}
