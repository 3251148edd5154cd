//! Detects a hung log disk: one whose writes neither fail nor complete.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::sync::watch;

/// Interval between checks of the log.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A node lets others lead once a write has waited for this long, if their disks do better. Its clients then wait no
/// longer than for a dead leader.
const YIELD_AFTER: Duration = Duration::from_secs(3);

/// The other nodes' disks do better if this node's write has waited more than this many times as long as theirs.
const PEER_FACTOR: u32 = 3;

/// If no other node would do better, commands queue until a write has waited for this long. On a disk that also holds
/// chunks, one sync can wait for hundreds of megabytes.
const STUCK_AFTER: Duration = Duration::from_secs(30);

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
    /// The disk hangs, and there are too few other nodes with working disks to elect a leader.
    Stuck,
}

impl HangDetector {
    /// Updates the state, and returns whether it changed. Called once in each [`CHECK_INTERVAL`].
    ///
    /// `write` identifies the log's write in flight, if any. `peak_of_peers` is the longest recent wait of the other
    /// nodes for their disks, if there are enough of them to elect a leader.
    pub fn check(&self, write: Option<u64>, peak_of_peers: Option<Duration>) -> bool {
        let mut checks = self.checks.lock();
        let is_same_write = write.is_some() && write == checks.write;
        let repeats = if is_same_write { checks.repeats + 1 } else { 0 };
        *checks = WriteChecks { write, repeats };
        let wait = CHECK_INTERVAL * repeats;
        let peers_do_better = peak_of_peers.is_some_and(|peak| wait > peak * PEER_FACTOR);
        let new_state = if wait >= YIELD_AFTER && (peers_do_better || self.is_yielding()) {
            HangState::Yielding
        } else if wait >= STUCK_AFTER {
            HangState::Stuck
        } else {
            HangState::Responsive
        };
        self.state.send_if_modified(|state| std::mem::replace(state, new_state) != new_state)
    }

    /// For how long the write in flight had waited at the last check, at least.
    pub fn wait(&self) -> Duration {
        CHECK_INTERVAL * self.checks.lock().repeats
    }

    /// Whether a write has waited for [`YIELD_AFTER`], but the disk does not count as hung because no peers do better.
    pub fn is_unresponsive(&self) -> bool {
        self.wait() >= YIELD_AFTER && !self.is_hung()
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
    /// The number of later checks that found this write still in flight.
    repeats: u32,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The state after a write has waited this long.
    fn state_after(seconds: u32, peak_of_peers: Option<u64>) -> HangState {
        let detector = HangDetector::default();
        for _ in 0..=seconds {
            detector.check(Some(1), peak_of_peers.map(Duration::from_secs));
        }
        *detector.state.borrow()
    }

    #[test]
    fn a_node_gives_up_early_only_if_its_peers_would_do_better() {
        assert_eq!(state_after(2, Some(0)), HangState::Responsive);
        assert_eq!(state_after(3, Some(0)), HangState::Yielding);
        assert_eq!(state_after(12, Some(4)), HangState::Responsive);
        assert_eq!(state_after(13, Some(4)), HangState::Yielding);
        assert_eq!(state_after(30, Some(29)), HangState::Stuck);
        assert_eq!(state_after(29, None), HangState::Responsive);
        assert_eq!(state_after(30, None), HangState::Stuck);
    }

    #[test]
    fn a_disk_hangs_only_while_one_write_stays_in_flight() {
        let detector = HangDetector::default();
        let hangs = |write, checks| {
            for _ in 0..checks {
                detector.check(write, Some(Duration::ZERO));
            }
            detector.is_hung()
        };
        assert!(!hangs(None, 100), "no write is in flight");
        assert!(!hangs(Some(1), 3));
        assert!(!hangs(Some(3), 3), "a busy disk completes one write after another");
        assert!(hangs(Some(3), 1));
        assert!(hangs(Some(3), 100));
        assert!(!hangs(Some(5), 1), "the write has completed");
    }
}
