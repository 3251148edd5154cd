//! Takes the steps of a worker.

use crate::Meter;
use futures::FutureExt;
use model::{Error, ErrorKind, Worker};
use std::{any::Any, panic::AssertUnwindSafe, time::Duration};
use tokio::time::{Instant, sleep};

/// How often a worker that is off duty looks whether it still is.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The pause after a first failure, and after every error that comes from outside.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// The longest pause after failures; each doubles the last.
const LONGEST_PAUSE: Duration = Duration::from_secs(10 * 60);

/// A worker has recovered when it runs out of work so long after it was last begun again.
const RECOVERY: Duration = Duration::from_secs(60);

/// Background work that goes in steps.
pub trait Work: Send {
    /// Does a bounded piece of work.
    ///
    /// # Errors
    /// Defects and damage are failures, which health names. Any other error, such as a lost quorum,
    /// only has the step repeated.
    fn step(&mut self, meter: &Meter) -> impl Future<Output = Result<Next, Error>> + Send;
}

/// When the next step is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// At once: there is more to do.
    More,
    /// After this time: there is nothing to do now.
    Wait(Duration),
}

/// Takes steps for ever, while `on_duty` holds. The worker is dropped when its duty ends or it panics,
/// and made by `new` when it goes on.
pub async fn run<W: Work>(
    worker: Worker,
    meter: Meter,
    on_duty: impl Fn() -> bool,
    mut new: impl FnMut() -> W,
) {
    let mut work = None;
    // The last pause after a failure, and its end.
    let mut failed: Option<(Duration, Instant)> = None;
    loop {
        let outcome = if on_duty() {
            let step = async { work.get_or_insert_with(&mut new).step(&meter).await };
            AssertUnwindSafe(step).catch_unwind().await
        } else {
            work = None;
            Ok(Ok(Next::Wait(LOOK_EVERY)))
        };
        meter.set_busy(matches!(outcome, Ok(Ok(Next::More))));
        let why = match outcome {
            Ok(Ok(Next::More)) => {
                tokio::task::yield_now().await;
                continue;
            }
            Ok(Ok(Next::Wait(time))) => {
                if failed.take_if(|(_, end)| end.elapsed() >= RECOVERY).is_some() {
                    meter.set_trouble(None);
                }
                if !time.is_zero() {
                    sleep(time).await;
                }
                continue;
            }
            Ok(Err(error)) if !is_failure(&error) => {
                tracing::debug!(%worker, %error, "a background worker waits");
                sleep(FIRST_PAUSE).await;
                continue;
            }
            Ok(Err(error)) => error.to_string(),
            Err(panic) => {
                work = None;
                format!("it panicked: {}", words(&*panic))
            }
        };
        let pause = failed.map_or(FIRST_PAUSE, |(last, _)| (2 * last).min(LONGEST_PAUSE));
        tracing::error!(%worker, why, ?pause, "a background worker failed: it goes on after a pause");
        meter.set_trouble(Some(why));
        sleep(pause).await;
        failed = Some((pause, Instant::now()));
    }
}

fn is_failure(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::Internal | ErrorKind::Corrupt | ErrorKind::Invalid)
}

fn words(panic: &(dyn Any + Send)) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    formatted.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no reason is known")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    };

    /// Goes through the records 1 to 9 again and again, and panics at one of them.
    struct Walk {
        at: u32,
        bad: Arc<AtomicU32>,
    }

    impl Work for Walk {
        async fn step(&mut self, meter: &Meter) -> Result<Next, Error> {
            self.at = self.at % 9 + 1;
            assert!(self.at != self.bad.load(Relaxed), "record {} is bad", self.at);
            meter.count(1);
            Ok(if self.at == 9 { Next::Wait(Duration::from_secs(1)) } else { Next::More })
        }
    }

    /// Starts a worker, and returns its meter and the number of its starts.
    fn start(
        bad: &Arc<AtomicU32>,
        on_duty: impl Fn() -> bool + Send + 'static,
    ) -> (Meter, Arc<AtomicU32>) {
        let (meter, starts, bad) = (Meter::default(), Arc::<AtomicU32>::default(), bad.clone());
        let counted = starts.clone();
        let new = move || {
            counted.fetch_add(1, Relaxed);
            Walk { at: 0, bad: bad.clone() }
        };
        tokio::spawn(run(Worker::Census, meter.clone(), on_duty, new));
        (meter, starts)
    }

    #[tokio::test(start_paused = true)]
    async fn a_panic_at_one_record_is_named_slows_its_worker_and_stops_no_other() {
        let bad = Arc::new(AtomicU32::new(5));
        let ((failing, starts), (sound, _)) =
            (start(&bad, || true), start(&Arc::default(), || true));
        sleep(Duration::from_secs(3600)).await;
        assert_eq!(failing.read().trouble.as_deref(), Some("it panicked: record 5 is bad"));
        assert_eq!(starts.load(Relaxed), 15, "ten pauses double, and four take ten minutes");
        assert_eq!(sound.read().trouble, None);
        assert!(sound.read().per_second >= 9);

        bad.store(0, Relaxed);
        sleep(LONGEST_PAUSE + 2 * RECOVERY).await;
        assert_eq!(failing.read().trouble, None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_off_duty_takes_no_step_and_then_begins_anew() {
        let began = Instant::now();
        let (meter, starts) =
            start(&Arc::default(), move || !(10..100).contains(&began.elapsed().as_secs()));
        sleep(Duration::from_secs(90)).await;
        assert_eq!((meter.read().per_second, starts.load(Relaxed)), (0, 1));
        sleep(Duration::from_secs(20)).await;
        assert!(meter.read().per_second > 0 && starts.load(Relaxed) == 2);
    }
}
