//! Finds the revision of an object that was current at the time of a rewind.

use model::{AuthoredEntry, ObjectEntry, Recency, TurnKind};

/// The last creation or turn up to a time. Its size does not depend on the number of revisions.
pub(super) struct CurrentThen {
    time: u64,
    /// The place of that change, and the revision that it made current.
    last: Option<(Recency, Option<ObjectEntry>)>,
    /// Whether a link names the revision. It has been current ever since, so nothing outranks it.
    is_linked: bool,
    has_forgotten_turns: bool,
}

impl CurrentThen {
    pub(super) fn new(time: u64) -> Self {
        Self { time, last: None, is_linked: false, has_forgotten_turns: false }
    }

    /// Takes every revision, in any order.
    pub(super) fn add(&mut self, revision: &AuthoredEntry) {
        let AuthoredEntry { entry, timeline, .. } = revision;
        self.has_forgotten_turns |= timeline.forgotten_until > self.time;
        let creation = Recency::of_creation(entry.version);
        if entry.current_since.is_some_and(|since| since <= self.time) {
            self.last = Some((creation, Some(entry.clone())));
            self.is_linked = true;
        }
        if entry.created <= self.time {
            self.consider(creation, Some(entry));
        }
        let time = self.time;
        for turn in timeline.turns.iter().filter(|turn| turn.date <= time) {
            match turn.kind {
                TurnKind::Current => self.consider(turn.recency(), Some(entry)),
                TurnKind::Absent => self.consider(turn.recency(), None),
                TurnKind::Noncurrent => {}
            }
        }
    }

    fn consider(&mut self, recency: Recency, current: Option<&ObjectEntry>) {
        if !self.is_linked && self.last.as_ref().is_none_or(|(last, _)| *last < recency) {
            self.last = Some((recency, current.cloned()));
        }
    }

    /// Whether the object existed, and a turn that was dropped may have decided its current revision.
    pub(super) fn is_unknown(&self) -> bool {
        self.has_forgotten_turns && self.last.is_some()
    }

    /// The version that reads returned then.
    pub(super) fn into_version(self) -> Option<ObjectEntry> {
        let (_, current) = self.last?;
        current.filter(|entry| !entry.marker)
    }
}
