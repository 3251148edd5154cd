//! Compliance locks that only the replica has. A former source or a drill leaves them, and nothing removes them.

use crate::entry::Entry;
use model::{LockMode, Retention, sites::SET_ASIDE};
use std::collections::BTreeSet;

/// A lock that ends within this many seconds may already have ended by the clock that deleted its version at the source.
const CLOCK_MARGIN: u64 = 3600;

/// Lets the replica keep what its compliance locks protect, so that the rest of the object is still mirrored. A version
/// that the source lacks stays as an older one, and a longer retention stays in place of the source's.
#[derive(Debug, Clone, Copy)]
pub struct ReplicaLocks {
    /// The date, in seconds since 1970.
    pub now: u64,
}

impl ReplicaLocks {
    /// The retention that keeps an entry of the replica.
    pub(crate) fn retention(self, stored: &Entry) -> Option<Retention> {
        compliance(stored).filter(|retention| retention.until > self.now + CLOCK_MARGIN)
    }

    /// Gives the source's entries the retentions that the replica cannot shorten. Returns the changed entries' indexes.
    pub(crate) fn adopt(self, source: &mut [Entry], replica: &[Entry]) -> Vec<usize> {
        let mut changed = Vec::new();
        for stored in replica {
            let Some(retention) = self.retention(stored) else { continue };
            let Some(index) = find(source, stored) else { continue };
            if compliance(&source[index]).is_none_or(|own| own.until < retention.until) {
                source[index].lock.retention = Some(retention);
                changed.push(index);
            }
        }
        changed
    }

    /// Takes the replica's own locks out of two listings of one range, and returns the number of their objects. With
    /// `keeps_unlocked`, a version that only the replica has also stays after its lock has ended.
    pub fn set_aside(
        self,
        source: &mut [Entry],
        replica: &mut Vec<Entry>,
        keeps_unlocked: bool,
    ) -> u64 {
        let adopted = self.adopt(source, replica);
        let mut names = BTreeSet::from_iter(adopted.into_iter().map(|at| source[at].name.clone()));
        let is_kept = |stored: &mut Entry| {
            let was_locked = keeps_unlocked && compliance(stored).is_some();
            // An initial comparison has the planner take the version out of the history.
            let is_locked = self.retention(stored).is_some() && stored.delete_at == Some(SET_ASIDE);
            (is_locked || was_locked) && stored.current.is_none() && find(source, stored).is_none()
        };
        names.extend(replica.extract_if(.., is_kept).map(|stored| stored.name));
        names.len() as u64
    }
}

/// An entry's compliance retention, which may have ended.
pub(crate) fn compliance(entry: &Entry) -> Option<Retention> {
    entry.lock.retention.filter(|retention| retention.mode == LockMode::Compliance)
}

fn find(source: &[Entry], stored: &Entry) -> Option<usize> {
    source.binary_search_by_key(&stored.position(), Entry::position).ok()
}
