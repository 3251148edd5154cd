//! Hides idle sources, so that an excerpt for the list of due sources does not grow with their number.

use crate::{
    Failure, LogTime,
    kv::{
        self, RecordKind,
        key::RecordKey,
        objects::version,
        partition::PartitionRecord,
        replication::{generation, queue::Queue, source::SourceRecord},
    },
};
use kvstore::{Pairs, Read};
use std::ops::Bound;

/// A view whose scans omit the sources that are not due. Only for [`super::replications`] with `due_only` and the same
/// `now`, whose result stays the same.
pub fn without_idle_sources(view: &dyn Read, now: LogTime) -> Result<Box<dyn Read + '_>, Failure> {
    let now = now.max(PartitionRecord::read(view)?.log_time);
    Ok(Box::new(DueSources { view, now, generation: generation(view)? }))
}

struct DueSources<'a> {
    view: &'a dyn Read,
    now: LogTime,
    generation: u64,
}

impl DueSources<'_> {
    fn is_due(&self, key: &[u8], value: &[u8]) -> Result<bool, Failure> {
        let record: SourceRecord = kv::decode(key, value)?;
        let id = version::container(key)?;
        let is_running = record.pause(self.generation).is_none();
        Ok(is_running && record.due(&Queue::read(self.view, &id)?) <= self.now)
    }
}

impl Read for DueSources<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, kvstore::Error> {
        self.view.get(key)
    }

    fn range<'a>(&'a self, from: Bound<&[u8]>, to: Bound<&[u8]>, descending: bool) -> Pairs<'a> {
        let sources = RecordKey::new(RecordKind::Replication);
        Box::new(self.view.range(from, to, descending).filter(move |pair| match pair {
            // An unreadable source stays, so that the reader gets the error.
            Ok((key, value)) if key.starts_with(sources.as_bytes()) => {
                self.is_due(key, value).unwrap_or(true)
            }
            _ => true,
        }))
    }
}
