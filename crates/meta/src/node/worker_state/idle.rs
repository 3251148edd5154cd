//! Lets the workers of an idle single server look for work less often.

use std::time::Duration;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

/// A node is idle after this many checks without activity. There is one check a second.
const IDLE_AFTER_CHECKS: u32 = 20;

/// How much longer a worker of an idle node pauses. Work that becomes due by time alone starts at most this much later.
const EXTRA_PAUSE: Duration = Duration::from_secs(29);

/// The number of checks since the node's last activity.
#[derive(Default)]
pub struct IdleTracker(watch::Sender<u32>);

impl IdleTracker {
    /// Records something that may give a worker work, and ends all longer pauses.
    pub fn note_activity(&self) {
        self.0.send_if_modified(|checks| {
            let must_wake_workers = *checks >= IDLE_AFTER_CHECKS;
            *checks = 0;
            must_wake_workers
        });
    }

    /// Records a check that found no activity. No worker is woken.
    pub(crate) fn note_quiet_check(&self) {
        self.0.send_if_modified(|checks| {
            *checks = checks.saturating_add(1);
            false
        });
    }

    pub(crate) fn is_idle(&self) -> bool {
        *self.0.borrow() >= IDLE_AFTER_CHECKS
    }

    /// Pauses for `interval`. On an idle node the pause is longer, but ends with the next activity.
    pub(crate) fn pause(&self, interval: Duration) -> impl Future<Output = ()> + use<> {
        let mut checks = self.0.subscribe();
        let is_idle = self.is_idle();
        async move {
            if is_idle {
                let _ = timeout(interval + EXTRA_PAUSE, checks.changed()).await;
            } else {
                sleep(interval).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn an_idle_node_pauses_longer_until_its_next_activity() {
        let tracker = IdleTracker::default();
        let timed_pause = async || {
            let start = Instant::now();
            tracker.pause(SECOND).await;
            start.elapsed()
        };
        for _ in 0..IDLE_AFTER_CHECKS {
            assert_eq!(timed_pause().await, SECOND);
            tracker.note_quiet_check();
        }
        assert_eq!(timed_pause().await, SECOND + EXTRA_PAUSE);
        let activity = async {
            sleep(3 * SECOND).await;
            tracker.note_activity();
        };
        assert_eq!(tokio::join!(timed_pause(), activity).0, 3 * SECOND);
        assert_eq!(timed_pause().await, SECOND);
    }
}
