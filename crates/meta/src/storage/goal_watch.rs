//! Notices data that is stored behind the census's back and misses its goal.
//!
//! An upload may begin under an old code, lose a chunk, or take a spare on a crowded host, and commit after the census
//! has passed its key. So from the start of a census, the leader checks every chunk map that it applies, before the
//! command is acknowledged. It checks records and not commands, so that no way of storing data is overlooked.

use kvstore::{Change, Pair, Store};
use model::{Extent, ExtentUse, VolumeId};
use parking_lot::Mutex;
use placement::GoalRules;
use state::read;
use std::{collections::BTreeSet, sync::Arc};

/// The goals and the unavailable volumes of one census.
#[derive(Debug)]
pub struct GoalCheck {
    pub rules: GoalRules,
    pub off: BTreeSet<VolumeId>,
}

impl GoalCheck {
    /// Whether an extent misses its goal or needs rewriting.
    pub fn finds_work(&self, extent: &Extent, usage: ExtentUse) -> bool {
        usage.kind.follows_goals()
            && (self.rules.needs_rewrite(extent) || !self.rules.survives_without(extent, &self.off))
    }
}

/// The watch of one replica.
#[derive(Debug, Default)]
pub struct GoalWatch(Mutex<WatchState>);

#[derive(Debug, Default)]
struct WatchState {
    /// `None` on a follower, without goals, and from an alarm until the next census.
    check: Option<Arc<GoalCheck>>,
    alarms: u64,
}

impl GoalWatch {
    /// Replaces the check, and returns the number of alarms so far. A record is either in every later view, or is
    /// checked.
    pub fn set(&self, check: Option<Arc<GoalCheck>>) -> u64 {
        let mut state = self.0.lock();
        state.check = check;
        state.alarms
    }

    /// The number of alarms so far.
    pub fn alarms(&self) -> u64 {
        self.0.lock().alarms
    }

    /// Raises an alarm, if a check is set.
    pub fn raise_alarm(&self) {
        let mut state = self.0.lock();
        state.alarms += u64::from(state.check.take().is_some());
    }

    /// Writes the changes of a log entry to the store, and checks them.
    pub fn write(&self, store: &dyn Store, changes: Vec<Change>) -> Result<(), kvstore::Error> {
        let is_set = self.0.lock().check.is_some();
        let records: Option<Vec<Pair>> = is_set.then(|| {
            let relevant = changes.iter().filter(|(key, _)| read::has_chunk_maps(key));
            relevant.filter_map(|(key, value)| Some((key.clone(), value.clone()?))).collect()
        });
        store.write(changes)?;
        let Some(check) = self.0.lock().check.clone() else { return Ok(()) };
        let are_harmless = |records: Vec<Pair>| {
            records.is_empty()
                || read::chunk_maps_of_records(&*store.snapshot(), &records).is_ok_and(|page| {
                    !page
                        .extents
                        .iter()
                        .zip(page.uses)
                        .any(|(extent, usage)| check.finds_work(extent, usage))
                })
        };
        // There are no records to check if the check was set during the write.
        if !records.is_some_and(are_harmless) {
            self.raise_alarm();
        }
        Ok(())
    }
}
