//! When a volume was last used, and whether its disk is left to sleep.

use parking_lot::Mutex;
use std::{
    path::Path,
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
    /// What the metadata nodes last said; `None` before their first response.
    is_sleep_allowed: Mutex<Option<bool>>,
}

impl Activity {
    pub(crate) fn new(sleep_after: Option<Duration>) -> Self {
        Self {
            sleep_after,
            last_use: Mutex::new(Instant::now()),
            is_asleep: AtomicBool::new(false),
            is_sleep_allowed: Mutex::new(None),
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

    /// Metadata nodes of older releases wake no disk, so their proofs would count a sleeping one unchecked.
    pub(crate) fn allow_sleep(&self, is_allowed: bool, volume: &Path) {
        let previous = self.is_sleep_allowed.lock().replace(is_allowed);
        if self.may_sleep() && !is_allowed && previous != Some(false) {
            tracing::warn!(
                path = %volume.display(),
                "the disk stays awake despite disk_sleep_after: upgrade the metadata nodes, and run \
                 `cairn cluster upgrade`"
            );
        }
    }

    /// Whether the volume has been unused for so long that no check may touch its disk.
    pub(crate) fn should_sleep(&self) -> bool {
        *self.is_sleep_allowed.lock() == Some(true)
            && self.sleep_after.is_some_and(|time| self.last_use.lock().elapsed() >= time)
    }

    /// Whether checks were left out, and have not been repeated yet. This is also true while the disk spins up.
    pub(crate) fn is_asleep(&self) -> bool {
        self.is_asleep.load(Relaxed)
    }

    pub(crate) fn set_asleep(&self, is_asleep: bool) {
        self.is_asleep.store(is_asleep, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_sleeps_only_while_the_metadata_nodes_would_wake_it() {
        let activity = Activity::new(Some(Duration::ZERO));
        assert!(!activity.should_sleep());
        for is_allowed in [false, true, false] {
            activity.allow_sleep(is_allowed, Path::new("/disks/a"));
            assert_eq!(activity.should_sleep(), is_allowed);
        }
    }
}
