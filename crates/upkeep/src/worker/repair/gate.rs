//! Lets the concurrent repairs of a partition share log entries.
//!
//! A partition puts the commands that arrive together into one entry, with one sync. Repairs end one at a time, so
//! their commands rarely arrive together unless they wait for each other.
//!
//! A repair proposes two commands: the *announcement* of its new chunk before the rebuild, and the *swap* that puts the
//! chunk into the chunk map afterwards.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};
use tokio::{sync::Notify, time::timeout};

/// How long an announcement waits for its group. Repairs that start together announce at almost the same time.
const ANNOUNCEMENT_WAIT: Duration = Duration::from_millis(5);

/// How long a swap waits for its group. The repairs of a group end together, so their successors start together, and
/// share their footer checks and announcements too.
const SWAP_WAIT: Duration = Duration::from_millis(50);

/// The gates for the two commands of a rebuild.
pub struct CommandGates {
    pub announcements: CommandGate,
    pub swaps: CommandGate,
}

impl CommandGates {
    /// Creates gates that hold back at most half of the concurrent repairs, so that the rest keep the disks busy.
    pub fn new(concurrent_repairs: usize) -> Self {
        let gate = |max_wait| CommandGate {
            group_size: concurrent_repairs / 2,
            max_wait,
            waiting: AtomicUsize::new(0),
            opened: Notify::new(),
        };
        Self { announcements: gate(ANNOUNCEMENT_WAIT), swaps: gate(SWAP_WAIT) }
    }
}

/// Releases commands in groups. It affects only when a command is proposed.
pub struct CommandGate {
    group_size: usize,
    max_wait: Duration,
    waiting: AtomicUsize,
    opened: Notify,
}

impl CommandGate {
    /// Returns when the group is full, or its first command has waited for `max_wait`.
    pub async fn wait(&self) {
        let opened = self.opened.notified();
        let is_full = self.waiting.fetch_add(1, Ordering::Relaxed) + 1 >= self.group_size;
        if is_full || timeout(self.max_wait, opened).await.is_err() {
            self.waiting.store(0, Ordering::Relaxed);
            self.opened.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;
    use tokio::time::{Instant, sleep};

    #[tokio::test(start_paused = true)]
    async fn a_group_passes_when_it_is_full_or_has_waited() {
        let (gate, start) = (CommandGates::new(8).announcements, Instant::now());
        let pass = async |arrival_millis| {
            sleep(Duration::from_millis(arrival_millis)).await;
            gate.wait().await;
            start.elapsed().as_millis()
        };
        assert_eq!(join_all([0, 1, 2, 3, 4, 6, 20].map(pass)).await, [3, 3, 3, 3, 9, 9, 25]);
    }
}
