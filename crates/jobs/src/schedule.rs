//! The loop of each worker in a gateway: it finds the jobs that are due, and runs a bounded number of them, with a share
//! for each account. Each worker has slots of its own, so that long transfers and throttled passes delay no webhook.

use futures::{FutureExt, future::BoxFuture};
use gateway::objects::shared::workers::WorkerControl;
use model::{AccountName, ContainerName, Error};
use std::{
    collections::{BTreeMap, btree_map::Entry},
    panic::AssertUnwindSafe,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, timeout},
};
use tracing::Instrument;
use transport::{AccountTag, Budget, Tenant};
use work::{BackgroundTask, NextStep, WorkMeter};

/// The pause between two listings, however much there is to do.
pub const MIN_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The pause of a job that has failed. Without a lease it stays due, and would otherwise be retried at once.
pub const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// A periodic pass over a bucket is followed by a rest this many times as long, and so takes a twentieth of the time.
pub const REST_FACTOR: u32 = 19;

/// How often a paused worker checks whether to resume.
const PAUSED_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A job that is due.
pub struct DueJob {
    pub account: AccountName,
    pub container: ContainerName,
    /// Leases the job and runs it for some time. Dropped unpolled if the job runs already, or has no slot.
    pub turn: BoxFuture<'static, ()>,
}

/// The jobs of one worker.
pub trait JobSource: Send {
    /// Maximum number of concurrent jobs per gateway. One account gets half of them.
    const SLOTS: u32;

    /// Lists the due jobs. `jobs_wait` is set while some job has no slot.
    fn due(&mut self, jobs_wait: &Arc<AtomicBool>) -> impl Future<Output = Vec<DueJob>> + Send;

    /// The longest pause before the next listing, if a job was last started that long ago.
    fn poll_interval(&self, since_start: Duration) -> Duration;
}

/// Runs the jobs of a worker. Never returns.
pub async fn run<S: JobSource>(control: Arc<WorkerControl>, source: impl Fn() -> S) {
    let new = || Scheduler {
        control: control.clone(),
        source: source(),
        slots: Budget::new(S::SLOTS.into()),
        running: JoinSet::new(),
        started: BTreeMap::new(),
        last_start: None,
        jobs_wait: Arc::default(),
    };
    // The worker stays active during a pause, so that its jobs end in order.
    work::run(control.id, control.meter.clone(), || true, new).await;
}

struct Scheduler<S> {
    control: Arc<WorkerControl>,
    source: S,
    slots: Budget,
    running: JoinSet<()>,
    /// A job stays due until its lease is granted, and must not be started again meanwhile.
    started: BTreeMap<(AccountName, ContainerName), AbortHandle>,
    last_start: Option<Instant>,
    jobs_wait: Arc<AtomicBool>,
}

impl<S: JobSource> BackgroundTask for Scheduler<S> {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let is_paused = self.control.is_paused();
        let jobs = if is_paused { Vec::new() } else { self.source.due(&self.jobs_wait).await };
        while self.running.try_join_next().is_some() {}
        self.started.retain(|_, task| !task.is_finished());
        let mut jobs_wait = false;
        for job in jobs {
            jobs_wait |= !self.start(job);
        }
        self.jobs_wait.store(jobs_wait, Ordering::Relaxed);
        self.control.set_busy(!self.running.is_empty());
        if is_paused {
            return Ok(NextStep::Wait(PAUSED_POLL_INTERVAL));
        }
        let since_start = self.last_start.map_or(Duration::MAX, |time| time.elapsed());
        let interval = self.source.poll_interval(since_start);
        if self.running.is_empty() {
            return Ok(NextStep::Wait(interval.max(MIN_POLL_INTERVAL)));
        }
        // The end of a turn frees a slot, and the job may be due again at once.
        let _ = timeout(interval, self.running.join_next()).await;
        Ok(NextStep::Wait(MIN_POLL_INTERVAL))
    }
}

impl<S> Scheduler<S> {
    /// Starts a job, unless it runs already. Returns false if there is no slot for it.
    fn start(&mut self, DueJob { account, container, turn }: DueJob) -> bool {
        let Entry::Vacant(entry) = self.started.entry((account.clone(), container.clone())) else {
            return true;
        };
        let tenant = Tenant::account(AccountTag::of(account.as_str()));
        let Some(slot) = self.slots.try_acquire(tenant, 1) else { return false };
        let control = self.control.clone();
        let span = tracing::warn_span!("job", worker = %control.id, %account, bucket = %container);
        // A panic must not pause the whole worker, as it would in a step: one bucket would stop all others.
        let task = async move {
            let _slot = slot;
            let Err(panic) = AssertUnwindSafe(turn).catch_unwind().await else { return };
            let reason = work::panic_message(&*panic).to_owned();
            tracing::error!(reason, "a job panicked and will be retried");
            control.record_panic(format!("the job of {account}/{container} panicked: {reason}"));
            sleep(RETRY_PAUSE).await;
        };
        entry.insert(self.running.spawn(task.instrument(span)));
        self.last_start = Some(Instant::now());
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Worker;
    use operator::WorkerLimits;
    use std::sync::atomic::AtomicU32;

    /// Two jobs that are always due: `bad` panics, and `good` counts its turns.
    struct TwoJobs(Arc<AtomicU32>);

    impl JobSource for TwoJobs {
        const SLOTS: u32 = 4;

        async fn due(&mut self, _: &Arc<AtomicBool>) -> Vec<DueJob> {
            let job = |name: &'static str| {
                let turns = self.0.clone();
                let turn = async move {
                    assert!(name == "good", "a broken record");
                    turns.fetch_add(1, Ordering::Relaxed);
                    sleep(Duration::from_secs(1)).await;
                };
                let account = "acme".parse().unwrap();
                DueJob { account, container: name.parse().unwrap(), turn: turn.boxed() }
            };
            vec![job("bad"), job("good")]
        }

        fn poll_interval(&self, _: Duration) -> Duration {
            Duration::from_secs(1)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_panic_is_reported_and_stops_no_other_job_but_a_pause_stops_all() {
        let control = WorkerControl::new(Worker::Lifecycle);
        let turns = Arc::<AtomicU32>::default();
        let counted = turns.clone();
        tokio::spawn(run(control.clone(), move || TwoJobs(counted.clone())));
        sleep(Duration::from_secs(100)).await;
        let trouble = control.report("gate:9000").trouble.unwrap();
        assert!(trouble.ends_with("the job of acme/bad panicked: a broken record"));
        assert!(turns.load(Ordering::Relaxed) > 80);

        control.set_limits(WorkerLimits { paused: true, rate: 0 });
        turns.store(0, Ordering::Relaxed);
        sleep(Duration::from_secs(400)).await;
        let report = control.report("gate:9000");
        assert_eq!((turns.load(Ordering::Relaxed), report.busy, report.trouble), (0, false, None));
    }
}
