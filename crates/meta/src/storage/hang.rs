//! Whether the disk of this node's log hangs. Such a disk fails no write: it never answers one.

use crate::node::Node;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::sync::watch;

/// Between two looks at the log.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Looks in a row that find the same write under way, after which the disk hangs: they take 3 to 4
/// seconds. While a leader waits for its disk it sends no heartbeats, and after about 3 seconds the other
/// nodes begin to elect another. So a shorter hang is waited for, and a longer one would cost the node
/// its lead anyway.
const PATIENCE: u32 = 4;

/// Members of a cluster of which one can be missing in an election.
const ENOUGH: usize = 3;

/// The disk of the log, as of the last look.
#[derive(Debug, Default)]
pub struct Hang {
    looks: Mutex<Looks>,
    state: watch::Sender<State>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Answers,
    /// It hangs, and other nodes can lead meanwhile.
    LeftToOthers,
    /// It hangs, and there are too few other nodes.
    Stuck,
}

impl Hang {
    /// Looks at the write that is under way. Returns whether the disk began or ceased to hang.
    fn look(&self, write: Option<u64>, others_can_lead: bool) -> bool {
        let now = match (self.looks.lock().look(write), others_can_lead) {
            (false, _) => State::Answers,
            (true, true) => State::LeftToOthers,
            (true, false) => State::Stuck,
        };
        self.state.send_if_modified(|state| std::mem::replace(state, now) != now)
    }

    /// Whether the disk hangs.
    pub fn is_on(&self) -> bool {
        *self.state.borrow() != State::Answers
    }

    /// Whether the disk hangs and no other node can lead.
    pub fn is_stuck(&self) -> bool {
        *self.state.borrow() == State::Stuck
    }

    /// Whether the disk hangs and other nodes can lead.
    pub fn is_left_to_others(&self) -> bool {
        *self.state.borrow() == State::LeftToOthers
    }

    /// Returns once the disk hangs and other nodes can lead.
    pub async fn left_to_others(&self) {
        let mut state = self.state.subscribe();
        // The sender is in `self`.
        let _ = state.wait_for(|state| *state == State::LeftToOthers).await;
    }
}

/// Looks are counted, not seconds: after a pause of the whole process nothing has hung.
#[derive(Debug, Default)]
struct Looks {
    write: Option<u64>,
    /// How many in a row found this write under way.
    same: u32,
}

impl Looks {
    fn look(&mut self, write: Option<u64>) -> bool {
        self.same = match write {
            None => 0,
            Some(_) if write == self.write => self.same + 1,
            Some(_) => 1,
        };
        self.write = write;
        self.same >= PATIENCE
    }
}

impl Node {
    /// Looks at the log. A node whose disk hangs leaves it to others to lead, if they can, and takes
    /// part again as soon as the disk answers.
    pub(crate) fn look_at_log(&self) {
        let hang = self.0.standing.hang();
        let others_can_lead = self.circle().voters().len() >= ENOUGH;
        if hang.look(self.0.wal.under_way(), others_can_lead) {
            let dir = self.0.config.data_dir.display();
            match hang.is_on() {
                true => tracing::error!(
                    %dir, others_can_lead,
                    "the disk hangs: this node takes no changes and does not lead until it answers"
                ),
                false => tracing::info!(%dir, "the disk answers again"),
            }
        }
        let full = others_can_lead && self.0.room.is_exhausted();
        let leads = self.0.partitions.values().any(|partition| partition.leads());
        self.0.standing.look_at_room(full, leads);
        self.lead_or_stand_aside();
    }
}

/// Looks at the log for as long as the node runs. Nothing here waits for the disk.
pub async fn run(node: Node) {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        node.look_at_log();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_hangs_when_the_same_write_is_under_way_for_long() {
        let mut looks = Looks::default();
        let mut hangs = |write, count| (0..count).fold(false, |_, _| looks.look(write));
        assert!(!hangs(None, 100), "nothing is asked of it");
        assert!(!hangs(Some(1), PATIENCE - 1));
        assert!(!hangs(Some(3), PATIENCE - 1), "a busy disk ends one write after the other");
        assert!(hangs(Some(3), 1));
        assert!(hangs(Some(3), 100));
        assert!(!hangs(Some(5), 1), "it goes on");
        assert!(!hangs(None, 1));
    }
}
