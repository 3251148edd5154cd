//! Finds the changes that MinIO has taken since the takeover. It holds no lock, so it may run at any time.

use super::{
    Record, Records, open_with_key,
    record::{Finished, Starts, last_activity},
};
use crate::output::printable;
use ::minio::MasterKey;
use anyhow::Result;
use std::{
    sync::atomic::AtomicU64,
    time::{Duration, SystemTime},
};

/// A MinIO that has not touched its drives for this long has stopped. An idle one writes every two minutes.
const QUIET_TIME: Duration = Duration::from_mins(5);

/// Compares MinIO's files with those of the finish, whenever MinIO has touched them.
#[derive(Clone)]
pub struct ChangeFinder {
    records: Records,
    master_key: Option<MasterKey>,
    last: Option<Comparison>,
}

#[derive(Clone)]
struct Comparison {
    starts: Starts,
    /// Whether MinIO had stopped before it. Otherwise it may miss a change that leaves no trace in `starts`.
    is_final: bool,
    change: Option<String>,
}

impl ChangeFinder {
    pub(super) fn new(records: Records, master_key: Option<MasterKey>) -> Self {
        Self { records, master_key, last: None }
    }

    /// What Cairn's copy lacks, as the end of a sentence. May walk all drives, and blocks.
    pub fn find(&mut self) -> Result<Option<String>> {
        let Some(Record::Finished(finished)) = self.records.read()? else { return Ok(None) };
        let starts = self.records.starts_of_minio();
        // After the removal, Cairn has the only copy, and whatever a MinIO writes is another store.
        if starts.is_subset(&finished.starts) || self.records.removal_script().is_none() {
            return Ok(None);
        }
        let is_final = last_activity(&starts) + QUIET_TIME < SystemTime::now();
        if let Some(last) = &self.last
            && last.starts == starts
            && last.is_final == is_final
        {
            return Ok(last.change.clone());
        }
        tracing::warn!(
            "MinIO may have run since the takeover: comparing its files with those of then"
        );
        let change = match self.compare(&finished).as_deref() {
            Ok([]) => None,
            Ok([subject]) => Some(format!("{subject} has changed")),
            Ok(all) => {
                Some(format!("{} parts of its data have changed: {}", all.len(), all.join(", ")))
            }
            Err(error) => Some(format!("its files cannot be compared ({error:#})")),
        };
        if is_final && change.is_none() {
            let compared = Finished { starts: starts.clone(), ..finished };
            self.records.write(&Record::Finished(compared))?;
        }
        self.last = Some(Comparison { starts, is_final, change: change.clone() });
        Ok(change)
    }

    /// A bucket that has only lost its directory is no change, because the operator may remove MinIO's files in any
    /// order.
    fn compare(&self, finished: &Finished) -> Result<Vec<String>> {
        let drives = open_with_key(&self.records.directories, self.master_key.clone())?;
        let mut changed = Vec::new();
        if drives.users_digest().to_string() != finished.users {
            changed.push("a user or a policy".to_owned());
        }
        let has_changed = |bucket: &String| {
            let digest = || drives.survey(bucket, &AtomicU64::new(0)).digest.to_string();
            finished.buckets.get(bucket).is_none_or(|then| then.digest != digest())
        };
        let (present, undeleted) = (drives.buckets()?, drives.undeleted_buckets());
        let is_deleted =
            |bucket: &&String| !present.contains(bucket) && !undeleted.contains(*bucket);
        let deleted = finished.buckets.keys().filter(is_deleted);
        for bucket in deleted.chain(present.iter().filter(|it| has_changed(it))) {
            changed.push(format!("the bucket {}", printable(bucket)));
        }
        Ok(changed)
    }
}
