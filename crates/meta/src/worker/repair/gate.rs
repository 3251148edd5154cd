//! Lets the concurrent repairs of a partition share log entries.
//!
//! A partition puts the commands that arrive together into one entry, with one sync. Repairs end one at a time, so
//! their commands rarely arrive together unless they wait for each other.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};
use tokio::{sync::Notify, time::timeout};

/// The commands that pass together: half of the default number of concurrent repairs, so the rest keep the disks busy.
pub const GROUP_SIZE: usize = 4;

/// How long a command waits for its group to fill.
const MAX_WAIT: Duration = Duration::from_millis(5);

/// Releases commands in groups. It affects only when a command is proposed.
#[derive(Default)]
pub struct CommandGate {
    waiting: AtomicUsize,
    opened: Notify,
}

impl CommandGate {
    /// Returns when the group is full, or its first command has waited for [`MAX_WAIT`].
    pub async fn wait(&self) {
        let opened = self.opened.notified();
        let is_full = self.waiting.fetch_add(1, Ordering::Relaxed) + 1 >= GROUP_SIZE;
        if is_full || timeout(MAX_WAIT, opened).await.is_err() {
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
        let (gate, start) = (CommandGate::default(), Instant::now());
        let pass = async |arrival_millis| {
            sleep(Duration::from_millis(arrival_millis)).await;
            gate.wait().await;
            start.elapsed().as_millis()
        };
        assert_eq!(join_all([0, 1, 2, 3, 4, 6, 20].map(pass)).await, [3, 3, 3, 3, 9, 9, 25]);
    }
}
