//! When a revision was current, and when a version was last changed in place. A *revision* is a version or a delete
//! marker. All times are in microseconds since 1970.
//!
//! Version records and the replica API store these types, so add variants only at the end.

use crate::{Authorship, Version};
use serde::{Deserialize, Serialize};

/// Maximum number of turns in a [`Timeline`]. Listings read them, so they must stay few.
pub const MAX_TURNS: usize = 16;

/// What happened at a [`Turn`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TurnKind {
    /// The revision became current again.
    Current,
    /// The revision stopped being current.
    Noncurrent,
    /// The object was left without a current revision. Any of its revisions may record that.
    Absent,
}

/// A change of an object's current revision that the creation of a revision does not show.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// What happened.
    pub kind: TurnKind,
    /// The date of the change.
    pub date: u64,
    /// Its place among the object's version numbers, which are log times too.
    pub log_time: u64,
}

impl Turn {
    /// Its place in the object's history.
    pub fn recency(self) -> Recency {
        Recency { log_time: self.log_time, date: self.date }
    }
}

/// Orders the creations and turns of one object, even if the clock went back between them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Recency {
    log_time: u64,
    date: u64,
}

impl Recency {
    /// The place of a revision's creation, which follows the turns of the same log time.
    pub fn of_creation(version: Version) -> Self {
        Self { log_time: version.0, date: u64::MAX }
    }
}

/// The history of a revision. Without turns, it was current from its creation until that of the next newer revision.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// The last [`MAX_TURNS`] turns, the oldest first.
    pub turns: Vec<Turn>,
    /// The date up to which the dropped turns may have had an effect, or 0.
    pub forgotten_until: u64,
    /// No change of the tags, ACL, metadata or expiry is later than this date. Absent until a change in place.
    pub edited: Option<u64>,
}

impl Timeline {
    /// Adds a turn, and drops the oldest if there are too many.
    pub fn push(&mut self, turn: Turn) {
        self.turns.push(turn);
        if self.turns.len() > MAX_TURNS {
            self.turns.remove(0);
            let next = self.own_turns().next().unwrap_or(turn);
            self.forgotten_until = self.forgotten_until.max(next.date);
        }
    }

    /// The turns at which the revision itself became current or noncurrent.
    pub fn own_turns(&self) -> impl DoubleEndedIterator<Item = Turn> + '_ {
        self.turns.iter().copied().filter(|turn| turn.kind != TurnKind::Absent)
    }

    /// The last of [`Self::own_turns`].
    pub fn last_turn(&self) -> Option<Turn> {
        self.own_turns().next_back()
    }

    /// The date at which the revision last became current again, or 0 if it never did.
    pub fn last_return(&self) -> u64 {
        self.turns.iter().rfind(|turn| turn.kind == TurnKind::Current).map_or(0, |turn| turn.date)
    }

    /// When the revision with this number last became current. "The newest versions" are the highest in this order.
    pub fn recency(&self, version: Version) -> Recency {
        let returns = self.turns.iter().filter(|turn| turn.kind == TurnKind::Current);
        returns.map(|turn| turn.recency()).fold(Recency::of_creation(version), Recency::max)
    }

    /// The date since which a version has had its tags, ACL, metadata and expiry. Before feature level 15, any change in
    /// place may have changed them.
    pub fn last_edit(&self, modified: u64, authorship: Option<&Authorship>) -> u64 {
        let edit = authorship.and_then(|authorship| authorship.edit.as_ref());
        self.edited.unwrap_or(edit.map_or(modified, |edit| edit.date.max(modified)))
    }
}
