//! Runs the steps of a worker.

use crate::WorkMeter;
use futures::FutureExt;
use model::{Error, ErrorKind, Worker};
use std::{any::Any, panic::AssertUnwindSafe, time::Duration};
use tokio::time::{Instant, sleep};

/// How often an inactive worker checks whether to resume.
const INACTIVE_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The pause after a first failure, and after every transient error.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);

/// The maximum backoff; the pause doubles with each failure.
const MAX_BACKOFF: Duration = Duration::from_secs(10 * 60);

/// A worker has recovered when it runs out of work at least this long after its last restart.
const RECOVERY_PERIOD: Duration = Duration::from_secs(60);

/// Background work that proceeds in steps.
pub trait BackgroundTask: Send {
    /// Does a bounded piece of work.
    ///
    /// # Errors
    /// *Internal*, *corrupt* and *invalid* errors count as failures, which the health report shows. After any other
    /// error, such as a lost quorum, the step is just retried.
    fn step(&mut self, meter: &WorkMeter) -> impl Future<Output = Result<NextStep, Error>> + Send;
}

/// When the next step is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextStep {
    /// Immediately: there is more to do.
    More,
    /// After this time: there is nothing to do now.
    Wait(Duration),
}

/// Runs steps forever, whenever `is_active` returns true. The worker is dropped when it becomes inactive or panics, and
/// recreated with `new`.
pub async fn run<W: BackgroundTask>(
    worker: Worker,
    meter: WorkMeter,
    is_active: impl Fn() -> bool,
    mut new: impl FnMut() -> W,
) {
    let mut task = None;
    // The length of the last pause after a failure, and when it ended.
    let mut last_backoff: Option<(Duration, Instant)> = None;
    loop {
        let outcome = if is_active() {
            let step = async { task.get_or_insert_with(&mut new).step(&meter).await };
            AssertUnwindSafe(step).catch_unwind().await
        } else {
            task = None;
            Ok(Ok(NextStep::Wait(INACTIVE_POLL_INTERVAL)))
        };
        meter.set_busy(matches!(outcome, Ok(Ok(NextStep::More))));
        let reason = match outcome {
            Ok(Ok(NextStep::More)) => {
                tokio::task::yield_now().await;
                continue;
            }
            Ok(Ok(NextStep::Wait(time))) => {
                if last_backoff.take_if(|(_, end)| end.elapsed() >= RECOVERY_PERIOD).is_some() {
                    meter.set_error(None);
                }
                if !time.is_zero() {
                    sleep(time).await;
                }
                continue;
            }
            Ok(Err(error)) if !is_failure(&error) => {
                tracing::debug!(%worker, %error, "a background worker hit a transient error and will retry");
                sleep(INITIAL_BACKOFF).await;
                continue;
            }
            Ok(Err(error)) => error.to_string(),
            Err(panic) => {
                task = None;
                format!("the worker panicked: {}", panic_message(&*panic))
            }
        };
        let pause = last_backoff.map_or(INITIAL_BACKOFF, |(last, _)| (2 * last).min(MAX_BACKOFF));
        tracing::error!(%worker, reason, ?pause, "a background worker failed and will retry after a pause");
        meter.set_error(Some(reason));
        sleep(pause).await;
        last_backoff = Some((pause, Instant::now()));
    }
}

fn is_failure(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::Internal | ErrorKind::Corrupt | ErrorKind::Invalid)
}

/// The text of a panic that was caught.
pub fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    formatted.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    };

    /// Cycles through the records 1 to 9, and panics at one of them.
    struct RecordWalker {
        at: u32,
        bad: Arc<AtomicU32>,
    }

    impl BackgroundTask for RecordWalker {
        async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
            self.at = self.at % 9 + 1;
            assert!(self.at != self.bad.load(Relaxed), "record {} is bad", self.at);
            meter.count(1);
            Ok(if self.at == 9 { NextStep::Wait(Duration::from_secs(1)) } else { NextStep::More })
        }
    }

    /// Starts a worker, and returns its meter and the number of its starts.
    fn start(
        bad: &Arc<AtomicU32>,
        is_active: impl Fn() -> bool + Send + 'static,
    ) -> (WorkMeter, Arc<AtomicU32>) {
        let (meter, starts, bad) = (WorkMeter::default(), Arc::<AtomicU32>::default(), bad.clone());
        let counted = starts.clone();
        let new = move || {
            counted.fetch_add(1, Relaxed);
            RecordWalker { at: 0, bad: bad.clone() }
        };
        tokio::spawn(run(Worker::Census, meter.clone(), is_active, new));
        (meter, starts)
    }

    #[tokio::test(start_paused = true)]
    async fn a_panicking_worker_is_reported_backs_off_and_stops_no_other() {
        let bad = Arc::new(AtomicU32::new(5));
        let ((failing, starts), (healthy, _)) =
            (start(&bad, || true), start(&Arc::default(), || true));
        sleep(Duration::from_secs(3600)).await;
        assert_eq!(failing.read().error.as_deref(), Some("the worker panicked: record 5 is bad"));
        assert_eq!(starts.load(Relaxed), 15, "ten pauses double, and four take ten minutes");
        assert_eq!(healthy.read().error, None);
        assert!(healthy.read().per_second >= 9);

        bad.store(0, Relaxed);
        sleep(MAX_BACKOFF + 2 * RECOVERY_PERIOD).await;
        assert_eq!(failing.read().error, None);
    }

    #[tokio::test(start_paused = true)]
    async fn an_inactive_worker_runs_no_step_and_is_recreated_later() {
        let began = Instant::now();
        let (meter, starts) =
            start(&Arc::default(), move || !(10..100).contains(&began.elapsed().as_secs()));
        sleep(Duration::from_secs(90)).await;
        assert_eq!((meter.read().per_second, starts.load(Relaxed)), (0, 1));
        sleep(Duration::from_secs(20)).await;
        assert!(meter.read().per_second > 0 && starts.load(Relaxed) == 2);
    }
}
