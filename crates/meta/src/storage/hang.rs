//! Detects a hung log disk: one whose writes neither fail nor complete.

use parking_lot::Mutex;

use tokio::sync::watch;

/// The disk counts as hung after this many consecutive checks find the same write in flight: 3 to 4
/// seconds. A leader that waits for its disk sends no heartbeats, and the other nodes start an election
/// after about 3 seconds. So a shorter hang is tolerated, and a longer one would cost the leadership anyway.
const HUNG_AFTER_CHECKS: u32 = 4;

/// The state of the log disk at the last check.
#[derive(Debug, Default)]
pub struct HangDetector {
    checks: Mutex<WriteChecks>,
    state: watch::Sender<HangState>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum HangState {
    #[default]
    Responsive,
    /// The disk hangs, and other nodes can lead meanwhile.
    Yielding,
    /// The disk hangs, and there are too few other nodes to elect a leader.
    Stuck,
}

impl HangDetector {
    /// Checks the write in flight. Returns whether the state changed.
    pub fn check(&self, write: Option<u64>, others_can_lead: bool) -> bool {
        let new_state = match (self.checks.lock().check(write), others_can_lead) {
            (false, _) => HangState::Responsive,
            (true, true) => HangState::Yielding,
            (true, false) => HangState::Stuck,
        };
        self.state.send_if_modified(|state| std::mem::replace(state, new_state) != new_state)
    }

    /// Whether the disk hangs.
    pub fn is_hung(&self) -> bool {
        *self.state.borrow() != HangState::Responsive
    }

    /// Whether the disk hangs and no other node can lead.
    pub fn is_stuck(&self) -> bool {
        *self.state.borrow() == HangState::Stuck
    }

    /// Whether the disk hangs and other nodes can lead.
    pub fn is_yielding(&self) -> bool {
        *self.state.borrow() == HangState::Yielding
    }

    /// Returns once the disk hangs and other nodes can lead.
    pub async fn wait_until_yielding(&self) {
        let mut state = self.state.subscribe();
        // This cannot fail, because `self` holds the sender.
        let _ = state.wait_for(|state| *state == HangState::Yielding).await;
    }
}

/// Counts checks rather than seconds, so that a pause of the whole process is not mistaken for a hang.
#[derive(Debug, Default)]
struct WriteChecks {
    write: Option<u64>,
    /// The number of consecutive checks that found this write in flight.
    consecutive: u32,
}

impl WriteChecks {
    fn check(&mut self, write: Option<u64>) -> bool {
        self.consecutive = match write {
            None => 0,
            Some(_) if write == self.write => self.consecutive + 1,
            Some(_) => 1,
        };
        self.write = write;
        self.consecutive >= HUNG_AFTER_CHECKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_hangs_when_one_write_stays_in_flight() {
        let mut checks = WriteChecks::default();
        let mut hangs = |write, count| (0..count).fold(false, |_, _| checks.check(write));
        assert!(!hangs(None, 100), "no write is in flight");
        assert!(!hangs(Some(1), HUNG_AFTER_CHECKS - 1));
        assert!(
            !hangs(Some(3), HUNG_AFTER_CHECKS - 1),
            "a busy disk completes one write after another"
        );
        assert!(hangs(Some(3), 1));
        assert!(hangs(Some(3), 100));
        assert!(!hangs(Some(5), 1), "the write has completed");
        assert!(!hangs(None, 1));
    }
}
