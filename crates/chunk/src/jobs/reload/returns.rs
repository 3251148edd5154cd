//! Notices that a disk is back at a path whose volume has failed or is not served.
//!
//! Only a change at the path counts. A disk that has failed a write still shows its `volume.json`, and must stay closed.

use crate::inspect::{PathContents, inspect_path_blocking, is_mount_point};
use disk::Disk;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

/// How often a volume is reopened only because its errors have ended. Each return restarts the wait for its rebuild, so
/// a dying disk must stay down in the end.
const MAX_RETURNS_AFTER_ERRORS: u32 = 3;

/// How often the open of a volume that has returned is repeated if it fails.
const MAX_OPEN_RETRIES: u32 = 3;

/// What a look at a path has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PathState {
    /// The volume with this identity.
    Volume(String),
    /// An empty file system.
    NewDisk,
    NoVolume,
    Unreadable,
}

impl PathState {
    /// Blocks.
    pub(super) fn of(disk: &dyn Disk, path: &Path) -> Self {
        match inspect_path_blocking(disk, path) {
            Ok(PathContents::Volume(stored)) => Self::Volume(stored.identity),
            Ok(PathContents::Empty | PathContents::HalfFormatted) if is_mount_point(disk, path) => {
                Self::NewDisk
            }
            Ok(_) => Self::NoVolume,
            Err(_) => Self::Unreadable,
        }
    }
}

/// What was last found at each path.
#[derive(Default)]
pub(super) struct ReturnTracker {
    states: BTreeMap<PathBuf, PathState>,
    returns_after_errors: BTreeMap<PathBuf, u32>,
    retries_left: BTreeMap<PathBuf, u32>,
}

impl ReturnTracker {
    /// Records the state of a path, and returns whether a volume has appeared there. `at_failure` is the state that
    /// ended the volume's service, if that is known.
    pub(super) fn has_returned(
        &mut self,
        path: &Path,
        at_failure: Option<PathState>,
        now: &PathState,
    ) -> bool {
        let before = self.states.insert(path.into(), now.clone()).or(at_failure);
        let Some(before) = before.filter(|before| before != now) else { return false };
        if !matches!(now, PathState::Volume(_)) {
            return false;
        }
        if before == PathState::Unreadable {
            let returns = self.returns_after_errors.entry(path.into()).or_default();
            if *returns == MAX_RETURNS_AFTER_ERRORS {
                return false;
            }
            *returns += 1;
        }
        self.states.remove(path);
        self.retries_left.insert(path.into(), MAX_OPEN_RETRIES);
        true
    }

    /// Ends the retries at a path, so that a later failure does not reopen its volume.
    pub(super) fn record_opened(&mut self, path: &Path) {
        self.retries_left.remove(path);
    }

    /// Whether a volume that has returned, and could not be opened, gets another attempt. Counts that attempt.
    pub(super) fn take_retry(&mut self, path: &Path, now: &PathState) -> bool {
        let Some(left) = self.retries_left.get_mut(path) else { return false };
        let is_due = *left > 0 && matches!(now, PathState::Volume(_));
        *left -= u32::from(is_due);
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn volume() -> PathState {
        PathState::Volume("a".to_owned())
    }

    #[test]
    fn a_volume_returns_only_after_it_was_away() {
        let mut tracker = ReturnTracker::default();
        let mut look = |at_failure, now| tracker.has_returned(Path::new("/a"), at_failure, &now);
        assert!(!look(None, volume()) && !look(None, volume()));
        assert!(!look(None, PathState::NoVolume) && look(None, volume()));
        assert!(look(Some(PathState::NoVolume), volume()));
        assert!(!look(None, volume()), "it could not be opened");
    }

    #[test]
    fn a_failed_open_is_repeated_a_few_times() {
        let path = Path::new("/a");
        let mut tracker = ReturnTracker::default();
        assert!(!tracker.take_retry(path, &volume()));
        assert!(tracker.has_returned(path, Some(PathState::NoVolume), &volume()));
        assert!(!tracker.take_retry(path, &PathState::NoVolume));
        let retries = [(); 4].map(|()| tracker.take_retry(path, &volume()));
        assert_eq!(retries, [true, true, true, false]);

        assert!(tracker.has_returned(path, Some(PathState::NoVolume), &volume()));
        tracker.record_opened(path);
        assert!(!tracker.take_retry(path, &volume()));
    }

    #[test]
    fn a_disk_whose_errors_come_and_go_stays_down_in_the_end() {
        let mut tracker = ReturnTracker::default();
        let mut returns_after = |state| {
            tracker.has_returned(Path::new("/a"), None, &state);
            tracker.has_returned(Path::new("/a"), None, &volume())
        };
        let returns = [(); 5].map(|()| returns_after(PathState::Unreadable));
        assert_eq!(returns, [true, true, true, false, false]);
        assert!(returns_after(PathState::NoVolume));
    }
}
