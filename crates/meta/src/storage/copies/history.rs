//! Decides which of two states of a node's directory is newer, such as the directory itself and one of its copies.
//!
//! The length of the log cannot tell, because a rolled-back directory grows again. So each state lists the boots that
//! led to it. A state is older if the other lists its last boot, and has all that this boot wrote. If neither is older,
//! the states have *forked*.
//!
//! The exception is a *takeover*: a start that replaces the directory with the newest copy on the *members*, the
//! volumes that keep copies. The copies lack the changes whose replies were still waiting, and those within the lag, so a
//! takeover knowingly *gives up* the directory's last changes. If that directory turns up again, it counts as older
//! although it has those changes.

use model::NodeId;
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;

/// The number of boots that a history lists. A state whose last boot precedes all of them counts as older.
const KEPT_BOOTS: usize = 64;

/// A start after which the node served. Two directories that start from the same state get different nonces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct ServedBoot {
    number: u64,
    nonce: u64,
    /// The log sequence that the previous boot had reached.
    after: u64,
}

/// How a directory came to its state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// The cluster's generation, which rises with each restore. Unknown for a directory of a release without copies.
    pub generation: Option<u64>,
    /// For each takeover, oldest first, the checksum of the list of members whose copies it chose from.
    pub takeovers: Vec<u32>,
    /// The last boots, oldest first.
    boots: Vec<ServedBoot>,
}

impl History {
    pub fn has_boots(&self) -> bool {
        !self.boots.is_empty()
    }

    pub fn add_boot(&mut self, nonce: u64, after: u64) {
        self.boots.push(ServedBoot { number: self.boot_number().saturating_add(1), nonce, after });
        if self.boots.len() > KEPT_BOOTS {
            self.boots.remove(0);
        }
    }

    fn boot_number(&self) -> u64 {
        self.boots.last().map_or(0, |boot| boot.number)
    }
}

/// A state of a node's directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub node: NodeId,
    pub history: History,
    /// The sequence of the log's last frame.
    pub sequence: u64,
    /// The lists of members, by checksum, whose copies lag behind this state by no more than the allowed time. Empty if
    /// replies did not wait for the copies.
    pub copied_to: Vec<u32>,
}

impl Position {
    /// Which state is newer. `None` if they have forked: each may have acknowledged changes that the other lacks.
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        if self.node != other.node {
            // Only a restore gives the metadata another node.
            let order = self.history.generation?.cmp(&other.history.generation?);
            return if order.is_eq() { None } else { Some(order) };
        }
        match (self.leads_to(other), other.leads_to(self)) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Less),
            (false, true) => Some(Ordering::Greater),
            (false, false) if self.was_given_up_by(other) => Some(Ordering::Less),
            (false, false) if other.was_given_up_by(self) => Some(Ordering::Greater),
            (false, false) => None,
        }
    }

    /// Whether `later` comes from a takeover that lost only this state's last, uncopied changes. That is certain only
    /// if the takeover chose among the members to which this state was being copied.
    fn was_given_up_by(&self, later: &Self) -> bool {
        // The first takeover that `later` has been through and this state has not.
        let next_takeover = later.history.takeovers.get(self.history.takeovers.len());
        next_takeover.is_some_and(|members| self.copied_to.contains(members))
    }

    /// Like [`Self::compare`], for two directories of the node instead of a directory and a copy.
    ///
    /// The directory that a takeover left behind may have been started again. The changes of that boot were never given
    /// up, so the two directories have then forked.
    pub fn compare_directories(&self, other: &Self) -> Option<Ordering> {
        self.as_known_to(other).compare(&other.as_known_to(self))
    }

    /// This state, prepared for a comparison with `other`. If `other` does not list this state's last boot, that boot
    /// may have come after the takeover. `copied_to` is then cleared, which makes `was_given_up_by` false.
    fn as_known_to(&self, other: &Self) -> Self {
        let is_last_boot_listed = self.is_last_boot_covered_by(other).is_some();
        if is_last_boot_listed {
            return self.clone();
        }
        Self { copied_to: Vec::new(), ..self.clone() }
    }

    /// Whether `later` has passed through this state, or is this state.
    pub fn is_ancestor_of(&self, later: &Self) -> bool {
        self.node == later.node && self.is_last_boot_covered_by(later) == Some(true)
    }

    /// Like [`Self::is_ancestor_of`], but also true for a state from before all boots that `later` lists.
    fn leads_to(&self, later: &Self) -> bool {
        // If `later` has no boots, it can follow only a state that has none either, and the logs decide.
        let Some(first) = later.history.boots.first() else {
            return !self.history.has_boots() && self.sequence <= later.sequence;
        };
        if !self.history.has_boots() {
            // This state is from a release that recorded no boots. It leads to `later` only if its log has not grown
            // beyond the point at which the very first boot of `later` began.
            return first.number == 1 && self.sequence <= first.after;
        }
        let precedes_listed_boots = self.history.boot_number() < first.number;
        self.is_last_boot_covered_by(later).unwrap_or(precedes_listed_boots)
    }

    /// Whether `later` has all that this state's last boot wrote; `None` if it does not list that boot.
    fn is_last_boot_covered_by(&self, later: &Self) -> Option<bool> {
        let last = self.history.boots.last()?;
        let boots = &later.history.boots;
        let index = boots.iter().position(|boot| boot == last)?;
        // In `later`, that boot ended where the next one began, or else lasts until the end of the log.
        let end_of_boot = boots.get(index + 1).map_or(later.sequence, |next| next.after);
        Some(self.sequence <= end_of_boot)
    }

    /// A sort key that agrees with [`Self::compare`] for the positions of copies: the newer state has the greater key.
    /// The generation decides first, then the number of takeovers, the last boot, and the log.
    pub fn rank(&self) -> impl Ord + use<> {
        let history = &self.history;
        (history.generation, history.takeovers.len(), history.boot_number(), self.sequence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Ordering::{Equal, Greater, Less};

    /// A state whose boots have these nonces and began after these sequences.
    fn state(boots: &[(u64, u64)], sequence: u64) -> Position {
        let mut history = History { generation: Some(0), ..History::default() };
        boots.iter().for_each(|(nonce, after)| history.add_boot(*nonce, *after));
        Position { node: NodeId(1), history, sequence, copied_to: Vec::new() }
    }

    fn assert_order(first: &Position, second: &Position, expected: Option<Ordering>) {
        assert_eq!(first.compare(second), expected, "{first:?} against {second:?}");
        assert_eq!(second.compare(first), expected.map(Ordering::reverse));
    }

    #[test]
    fn a_rolled_back_directory_is_older_until_it_serves_again() {
        let copy = state(&[(1, 10), (2, 50)], 90);
        assert_order(&state(&[(1, 10), (2, 50)], 90), &copy, Some(Equal));
        assert_order(&state(&[(1, 10), (2, 50)], 95), &copy, Some(Greater));
        assert_order(&state(&[(1, 10), (2, 50)], 70), &copy, Some(Less));
        assert_order(&state(&[(1, 10)], 50), &copy, Some(Less));
        // The longer log of another boot does not make it newer.
        assert_order(&state(&[(1, 10), (3, 50)], 500), &copy, None);
        assert_order(&state(&[(1, 10), (2, 50), (3, 70)], 500), &copy, None);
    }

    /// `late_disk` has a last second of changes, sequences 51 to 60, which the takeover did not find in the copies.
    #[test]
    fn a_takeover_wins_over_the_second_that_it_gave_up() {
        let mut late_disk = Position { copied_to: vec![7], ..state(&[(1, 10)], 60) };
        let mut taken_over = state(&[(1, 10), (2, 50)], 55);
        assert_order(&late_disk, &taken_over, None);
        taken_over.history.takeovers.push(7);
        assert_order(&late_disk, &taken_over, Some(Less));
        assert!(!late_disk.is_ancestor_of(&taken_over));
        // The takeover used disks that were given up long ago, or replies had not waited for the copies.
        for copied_to in [vec![8], vec![]] {
            late_disk.copied_to = copied_to;
            assert_order(&late_disk, &taken_over, None);
        }
    }

    #[test]
    fn a_directory_that_served_again_after_a_takeover_has_forked() {
        let mut taken_over = state(&[(1, 10), (2, 50)], 55);
        taken_over.history.takeovers.push(7);
        let left_behind = Position { copied_to: vec![7], ..state(&[(1, 10)], 60) };
        assert_eq!(left_behind.compare_directories(&taken_over), Some(Less));
        let served_again = Position { copied_to: vec![7], ..state(&[(1, 10), (3, 60)], 70) };
        assert_eq!(served_again.compare_directories(&taken_over), None);
    }

    #[test]
    fn a_takeover_that_never_served_wins_over_nothing() {
        let mut abandoned = state(&[(1, 10)], 50);
        abandoned.history.takeovers.push(7);
        let real = Position { copied_to: vec![7], ..state(&[(1, 10), (2, 50)], 900) };
        assert_order(&abandoned, &real, Some(Less));
    }

    #[test]
    fn a_directory_of_an_older_release_is_older_only_if_it_has_not_run_since() {
        let mut copy = state(&[(1, 10)], 60);
        copy.history.takeovers.push(7);
        let unrecorded =
            |sequence| Position { history: History::default(), ..state(&[], sequence) };
        assert_order(&unrecorded(10), &copy, Some(Less));
        assert_order(&unrecorded(11), &copy, None);
        assert_order(&Position { node: NodeId(2), ..unrecorded(1) }, &copy, None);
    }

    #[test]
    fn a_restore_wins_by_its_generation() {
        let mut restored = Position { node: NodeId(2), ..state(&[], 3) };
        restored.history.generation = Some(7);
        assert_order(&restored, &state(&[(1, 10)], 60), Some(Greater));
    }

    #[test]
    fn a_state_from_before_all_remembered_boots_is_older() {
        let boots = Vec::from_iter((1..200).map(|boot| (boot, boot * 10)));
        assert_order(&state(&boots[..3], 35), &state(&boots, 3000), Some(Less));
    }
}
