//! The part of the observer that follows the Raft groups, in the scenario of replica sets.

use super::Observer;
use crate::sets::tracker::GroupTracker;
use meta::LogEvent;
use model::PartitionId;

impl Observer {
    /// Starts to follow the groups. The metadata nodes must report to [`Self::on_log`].
    pub fn track_groups(&self) {
        self.0.lock().tracks_groups = true;
    }

    /// Calls `access` while the observer is locked.
    pub fn with_groups<T>(&self, access: impl FnOnce(&mut GroupTracker) -> T) -> T {
        access(&mut self.0.lock().groups)
    }

    /// Records a change of a replica's log.
    pub fn on_log(&self, machine: &str, partition: PartitionId, event: LogEvent) {
        self.note(format_args!("{machine} p{partition} {event:?}"));
        self.0.lock().groups.on_log(machine, partition, event);
    }

    /// Checks the groups that have changed since the last tick.
    pub fn verify_groups(&self) {
        for (invariant, message) in self.with_groups(GroupTracker::take_violations) {
            self.report_violation(invariant, message);
        }
    }
}
