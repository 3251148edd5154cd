//! The part of the observer that follows re-encoding, and checks reports about redundancy goals.

use super::{Observer, State, small::read_if_durable};
use crate::{
    invariant::{
        Invariant,
        goal_met::{self, Hosts},
    },
    layouts::{LayoutTracker, Layouts},
};
use kvstore::Read;
use model::{ChunkName, Goal};
use parking_lot::{MappedMutexGuard, MutexGuard};

impl Observer {
    /// Starts following the layouts of all versions, which costs a decoding of every blob.
    pub fn track_layouts(&self) {
        self.0.lock().tracks_layouts = true;
    }

    /// The layouts and the steps in progress. The observer is locked while the guard is held.
    pub fn layouts(&self) -> MappedMutexGuard<'_, LayoutTracker> {
        MutexGuard::map(self.0.lock(), |state| &mut state.layouts)
    }

    /// Checks a report that a goal is met. `before` are the layouts when the report was requested.
    pub fn check_goal(&self, goal: &Goal, before: &Layouts, is_repaired: bool) {
        self.count(if is_repaired { "met goals decoded" } else { "met goals compared" });
        let state = &mut *self.0.lock();
        let State { layouts, volumes, .. } = state;
        let hosts: Hosts =
            volumes.iter_mut().filter_map(|v| Some((v.id()?, v.disk.clone()))).collect();
        let mut files = |id, chunk: &ChunkName| read_if_durable(volumes, id, chunk);
        let fault = match is_repaired {
            true => goal_met::check_disks(goal, &layouts.versions, &hosts, &mut files),
            false => goal_met::check_maps(goal, before, &layouts.versions, &hosts),
        };
        fault.into_iter().for_each(|fault| state.violate(Invariant::GoalMet, fault));
    }
}

impl State {
    /// Checks the layouts after a log entry of a data partition.
    pub(super) fn follow_layouts(&mut self, view: &dyn Read, changes_versions: bool) {
        let mut files = |id, chunk: &ChunkName| read_if_durable(&mut self.volumes, id, chunk);
        let faults = match changes_versions {
            true => self.layouts.follow_versions(view, self.restored, &mut files),
            false => Ok(Vec::new()),
        };
        let unreadable =
            |error| vec![(Invariant::LayoutOnly, format!("a record is unreadable: {error}"))];
        let faults = self.layouts.follow_steps(view).and(faults).unwrap_or_else(unreadable);
        faults.into_iter().for_each(|(invariant, fault)| self.violate(invariant, fault));
        if changes_versions && !self.restored {
            // These are still the references before the entry, so they include the chunks that it replaced.
            let referenced = self.partitions.values().flatten();
            let converted = &self.layouts.converted;
            self.part_chunks.extend(referenced.filter(|chunk| converted.contains(&chunk.1.blob)));
        }
        self.count_layout_stages();
    }

    pub(super) fn count_layout_stages(&mut self) {
        self.layouts.reached.drain(..).for_each(|stage| self.tracker.reach(stage));
    }
}
