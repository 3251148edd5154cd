//! When a volume was last used, and whether its disk is left to sleep.

use parking_lot::Mutex;
use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};
use tokio::time::Instant;

/// A volume that is unused for this long is checked only once in [`IDLE_ROUNDS`] rounds.
const IDLE_AFTER: Duration = Duration::from_secs(20);
const IDLE_ROUNDS: u32 = 10;

/// The use of a volume by requests and by the scrub. The server's periodic checks do not count.
pub(crate) struct Activity {
    sleep_after: Option<Duration>,
    last_use: Mutex<Instant>,
    is_asleep: AtomicBool,
}

impl Activity {
    pub(crate) fn new(sleep_after: Option<Duration>) -> Self {
        Self {
            sleep_after,
            last_use: Mutex::new(Instant::now()),
            is_asleep: AtomicBool::new(false),
        }
    }

    pub(crate) fn note_use(&self) {
        *self.last_use.lock() = Instant::now();
    }

    /// The number of rounds, of one second each, between two routine checks.
    pub(crate) fn rounds_per_check(&self) -> u32 {
        if self.last_use.lock().elapsed() >= IDLE_AFTER { IDLE_ROUNDS } else { 1 }
    }

    pub(crate) fn may_sleep(&self) -> bool {
        self.sleep_after.is_some()
    }

    /// Whether the volume has been unused for so long that no check may touch its disk.
    pub(crate) fn should_sleep(&self) -> bool {
        self.sleep_after.is_some_and(|time| self.last_use.lock().elapsed() >= time)
    }

    /// Whether checks were left out, and have not been repeated yet. This is also true while the disk spins up.
    pub(crate) fn is_asleep(&self) -> bool {
        self.is_asleep.load(Relaxed)
    }

    pub(crate) fn set_asleep(&self, is_asleep: bool) {
        self.is_asleep.store(is_asleep, Relaxed);
    }
}
