//! The state of the workers that run in a gateway, and the limits that an operator has set for them.

use diagnosis::GatewayWorker;
use futures::{FutureExt, future::BoxFuture};
use model::Worker;
use operator::WorkerLimits;
use parking_lot::Mutex;
use provider::api::Throttle;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use work::{RateLimiter, WorkMeter};

/// How long a job's panic is reported. If its cause lasts, the job panics again within a minute.
const PANIC_LIFETIME: Duration = Duration::from_secs(5 * 60);

/// Under a rate limit, work passes in this many pieces a second, so that each of many jobs proceeds within its lease.
const PIECES_PER_SECOND: u64 = 10;

/// The workers of a gateway.
pub struct GatewayWorkers {
    pub lifecycle: Arc<WorkerControl>,
    pub notifications: Arc<WorkerControl>,
    pub replication: Arc<WorkerControl>,
    /// Whether the cluster stores a remote, so that replication jobs are to be expected.
    pub has_stored_remotes: std::sync::atomic::AtomicBool,
}

impl Default for GatewayWorkers {
    fn default() -> Self {
        Self {
            lifecycle: WorkerControl::new(Worker::Lifecycle),
            notifications: WorkerControl::new(Worker::Notifications),
            replication: WorkerControl::new(Worker::Replication),
            has_stored_remotes: false.into(),
        }
    }
}

/// What the jobs of one worker share.
pub struct WorkerControl {
    pub id: Worker,
    pub meter: WorkMeter,
    state: Mutex<State>,
    /// Held while a job waits for the rate, so that jobs pass in the order of their arrival.
    queue: tokio::sync::Mutex<()>,
    /// Lets only one new request wait in `queue`, so that many of them cannot stall the running ones.
    admission: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    limits: WorkerLimits,
    limiter: Arc<RateLimiter>,
    is_busy: bool,
    last_panic: Option<(Instant, String)>,
}

impl WorkerControl {
    pub fn new(id: Worker) -> Arc<Self> {
        Arc::new(Self {
            id,
            meter: WorkMeter::default(),
            state: Mutex::default(),
            queue: Default::default(),
            admission: Default::default(),
        })
    }

    pub fn is_paused(&self) -> bool {
        self.state.lock().limits.paused
    }

    pub fn set_limits(&self, limits: WorkerLimits) {
        let mut state = self.state.lock();
        if limits.rate != state.limits.rate {
            // At a much lower rate, the debt of the old one would take minutes.
            state.limiter = Arc::default();
        }
        state.limits = limits;
    }

    pub fn set_busy(&self, is_busy: bool) {
        self.state.lock().is_busy = is_busy;
    }

    pub fn record_panic(&self, text: String) {
        self.state.lock().last_panic = Some((Instant::now(), text));
    }

    /// The worker's state, for the metadata nodes.
    pub fn report(&self, gateway: &str) -> GatewayWorker {
        let reading = self.meter.read();
        let state = self.state.lock();
        let panic = state.last_panic.as_ref().filter(|(time, _)| time.elapsed() < PANIC_LIFETIME);
        GatewayWorker {
            worker: self.id,
            gateway: gateway.to_owned(),
            busy: state.is_busy,
            per_second: reading.per_second,
            trouble: reading.error.or_else(|| panic.map(|(_, text)| text.clone())),
        }
    }

    /// Waits until the rate allows some of `units`, and returns how many: at least one, unless `units` is 0.
    pub async fn take(&self, mut units: usize) -> usize {
        if self.limit().is_some() {
            let _first = self.queue.lock().await;
            if let Some((rate, limiter)) = self.limit() {
                units = units.min((rate / PIECES_PER_SECOND).max(1) as usize);
                limiter.acquire(units as u64, || rate).await;
            }
        }
        self.meter.count(units as u64);
        units
    }

    fn limit(&self) -> Option<(u64, Arc<RateLimiter>)> {
        let state = self.state.lock();
        (state.limits.rate > 0).then(|| (state.limits.rate, state.limiter.clone()))
    }
}

impl Throttle for WorkerControl {
    fn admit(&self) -> BoxFuture<'_, ()> {
        async {
            if self.limit().is_some() {
                let _first = self.admission.lock().await;
                self.take(0).await;
            }
        }
        .boxed()
    }

    fn pass(&self, bytes: usize) -> BoxFuture<'_, usize> {
        self.take(bytes).boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;

    #[tokio::test(start_paused = true)]
    async fn jobs_share_the_rate_and_none_waits_long() {
        let control = WorkerControl::new(Worker::Lifecycle);
        assert_eq!(control.take(1000).await, 1000);
        control.set_limits(WorkerLimits { paused: false, rate: 100 });
        let began = Instant::now();
        let job = |_| async {
            let mut left = 1000;
            while left > 0 {
                let asked = Instant::now();
                left -= control.take(left).await;
                assert!(asked.elapsed() < Duration::from_secs(1));
            }
        };
        join_all((0..5).map(job)).await;
        assert!((49..=50).contains(&began.elapsed().as_secs()));
    }
}
