//! How short of processor time this process is, so that its timeouts do not take load for a failure.
//!
//! A timer that fires late measures every cause at once: other processes, a CPU quota, and the queue of the runtime.
//! Only daemons [`watch`] their load. In a library or a simulation there is no lag, and a [`Stopwatch`] never pauses.

mod processors;

pub use processors::are_processors_exhausted;

use parking_lot::Mutex;
use std::{pin::pin, time::Duration};
use tokio::time::{Instant, sleep_until};

/// The interval of the timer while it is late, and while it is punctual. An idle server should seldom wake up.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);
const QUIET_INTERVAL: Duration = Duration::from_millis(500);

/// A timer is this late even on an idle machine.
const TIMER_RESOLUTION: Duration = Duration::from_millis(2);

/// The lag is derived from this many timers.
const SAMPLES: usize = 16;

/// A single suspension of the process must not count as a heavy load.
const MAX_SAMPLE: Duration = Duration::from_secs(1);

/// A message passes through about this many tasks of a process, each of which waits as a timer does.
const WAITS_PER_MESSAGE: u32 = 8;

/// The highest [`lag`], which also bounds what other processes report.
const MAX_LAG: Duration = MAX_SAMPLE.saturating_mul(WAITS_PER_MESSAGE);

/// While a timer is later than this, the process counts as not running.
const MAX_RUNNING_DELAY: Duration = Duration::from_millis(100);

static TIMER: Mutex<TimerDelays> = Mutex::new(TimerDelays::NONE);

struct TimerDelays {
    samples: [Duration; SAMPLES],
    due: Option<Instant>,
    /// For how long the process has not run, up to the last timer.
    paused: Duration,
}

impl TimerDelays {
    const NONE: Self =
        Self { samples: [Duration::ZERO; SAMPLES], due: None, paused: Duration::ZERO };

    /// Records the delay of the timer that has fired, and returns when the next one is due.
    fn restart(&mut self) -> Instant {
        self.paused = self.paused_time();
        self.samples.rotate_right(1);
        self.samples[0] = self.overdue().saturating_sub(TIMER_RESOLUTION).min(MAX_SAMPLE);
        let is_quiet = self.lag() < TIMER_RESOLUTION;
        *self.due.insert(Instant::now() + if is_quiet { QUIET_INTERVAL } else { BUSY_INTERVAL })
    }

    fn overdue(&self) -> Duration {
        self.due.map_or(Duration::ZERO, |due| due.elapsed())
    }

    /// Includes the pending timer, because other tasks may run first after a pause.
    fn paused_time(&self) -> Duration {
        self.paused + self.overdue().saturating_sub(MAX_RUNNING_DELAY)
    }

    fn lag(&self) -> Duration {
        self.samples.iter().sum::<Duration>() * WAITS_PER_MESSAGE / SAMPLES as u32
    }
}

/// Starts to measure the load of this process. Call it once.
pub fn watch() {
    tokio::spawn(processors::watch());
    tokio::spawn(async {
        loop {
            let due = TIMER.lock().restart();
            sleep_until(due).await;
        }
    });
}

/// The delay that busy processors currently add to a message in this process; at most eight seconds.
pub fn lag() -> Duration {
    TIMER.lock().lag()
}

/// [`lag`], as it is reported to other processes.
pub fn lag_millis() -> u32 {
    lag().as_millis() as u32
}

/// The lag that another process has reported.
pub fn reported_lag(millis: u32) -> Duration {
    Duration::from_millis(millis.into()).min(MAX_LAG)
}

/// Measures only the time in which this process runs. During a pause, messages wait unseen in its sockets.
#[derive(Debug, Clone, Copy)]
pub struct Stopwatch {
    started: Instant,
    paused_before: Duration,
}

impl Stopwatch {
    /// Starts at zero.
    pub fn start() -> Self {
        Self { started: Instant::now(), paused_before: TIMER.lock().paused_time() }
    }

    /// When it was started.
    pub fn started(&self) -> Instant {
        self.started
    }

    /// The time since the start, without the pauses of this process and its [`lag`].
    pub fn elapsed(&self) -> Duration {
        let elapsed = self.started.elapsed();
        let timer = TIMER.lock();
        elapsed.saturating_sub(timer.paused_time().saturating_sub(self.paused_before) + timer.lag())
    }
}

/// Waits for `future` until a [`Stopwatch`] shows `limit`.
pub async fn timeout<T>(limit: Duration, future: impl Future<Output = T>) -> Option<T> {
    let stopwatch = Stopwatch::start();
    let mut future = pin!(future);
    let mut remaining = limit;
    while !remaining.is_zero() {
        if let Ok(output) = tokio::time::timeout(remaining, &mut future).await {
            return Some(output);
        }
        remaining = limit.saturating_sub(stopwatch.elapsed());
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn fire(timer: &mut TimerDelays, count: usize, delay: Duration) {
        for _ in 0..count {
            tokio::time::advance(timer.restart() + delay - Instant::now()).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_lag_comes_and_goes_with_late_timers() {
        let mut timer = TimerDelays::NONE;
        fire(&mut timer, 20, Duration::from_millis(52)).await;
        assert_eq!(timer.lag(), Duration::from_millis(400));
        fire(&mut timer, 20, TIMER_RESOLUTION).await;
        assert_eq!([timer.lag(), timer.paused_time()], [Duration::ZERO; 2]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_suspension_counts_before_the_timer_has_noticed_it() {
        let suspension = Duration::from_secs(60);
        let mut timer = TimerDelays::NONE;
        fire(&mut timer, 1, suspension + MAX_RUNNING_DELAY).await;
        assert_eq!(timer.paused_time(), suspension);
        timer.restart();
        assert_eq!([timer.paused_time(), timer.lag()], [suspension, MAX_SAMPLE / 2]);
    }
}
