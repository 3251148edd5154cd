//! Notices new data that misses its redundancy goal, and that the census has not seen.
//!
//! The *census* walks a partition's chunk maps to find out whether the goals are met. An upload may begin under an old
//! code, lose a chunk, or take a spare on a crowded host, and commit after the census has passed its key.
//!
//! So from the start of a census, the leader checks every chunk map that it applies, before the command is
//! acknowledged. It checks records and not commands, so that no way of storing data is overlooked. A record that fails
//! the check raises an *alarm*, which means that the result of the census is out of date.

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
    /// The volumes that are unavailable, so their chunks do not count.
    pub off: BTreeSet<VolumeId>,
}

impl GoalCheck {
    /// Whether an extent misses its goal or needs rewriting.
    pub fn finds_work(&self, extent: &Extent, usage: ExtentUse) -> bool {
        usage.kind.follows_goals()
            && (self.rules.needs_rewrite(extent) || !self.rules.survives_without(extent, &self.off))
    }

    /// Whether any extent in these records needs work. Records that cannot be read count as such.
    fn finds_work_in(&self, store: &dyn Store, records: &[Pair]) -> bool {
        if records.is_empty() {
            return false;
        }
        let Ok(page) = read::chunk_maps_of_records(&*store.snapshot(), records) else {
            return true;
        };
        page.extents.iter().zip(page.uses).any(|(extent, usage)| self.finds_work(extent, usage))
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
    /// Replaces the check, and returns the number of alarms so far. No record escapes both the census and the check:
    /// it is visible in every view taken after this call, or else it is checked.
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
        if state.check.take().is_some() {
            state.alarms += 1;
        }
    }

    /// Writes the changes of a log entry to the store, and checks them.
    pub fn write(&self, store: &dyn Store, changes: Vec<Change>) -> Result<(), kvstore::Error> {
        let is_set = self.0.lock().check.is_some();
        let records = is_set.then(|| records_with_chunk_maps(&changes));
        store.write(changes)?;
        let Some(check) = self.0.lock().check.clone() else { return Ok(()) };
        let needs_alarm = match records {
            Some(records) => check.finds_work_in(store, &records),
            // The check was set during the write, so the records were not kept for it.
            None => true,
        };
        if needs_alarm {
            self.raise_alarm();
        }
        Ok(())
    }
}

/// The records with chunk maps that `changes` adds or replaces.
fn records_with_chunk_maps(changes: &[Change]) -> Vec<Pair> {
    let relevant = changes.iter().filter(|(key, _)| read::has_chunk_maps(key));
    relevant.filter_map(|(key, value)| Some((key.clone(), value.clone()?))).collect()
}
