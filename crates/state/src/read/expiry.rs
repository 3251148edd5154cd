//! Expired versions.

use crate::{
    Date, Failure, LogTime,
    kv::{
        self, clock,
        containers::container,
        objects::{expiry, version},
        partition::PartitionRecord,
    },
};
use kvstore::Read;
use model::{ContainerId, ObjectName, Version};
use std::{collections::BTreeMap, ops::Bound, time::Duration};

/// Maximum number of index entries that one page visits.
const MAX_STEPS: usize = 4096;

/// A position in the expiry index.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExpiryCursor(Vec<u8>);

impl ExpiryCursor {
    /// The position before the versions that expire in the second of `date`.
    pub fn before(date: Date) -> Self {
        Self(expiry::all().u64(date.second().as_secs()).into_bytes())
    }
}

/// A page of expired versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpiryPage {
    /// The versions that can be removed. May be empty even if more pages follow.
    pub versions: Vec<(ContainerId, ObjectName, Version)>,
    /// Where the next page starts; `None` if no entry was visited.
    pub upto: Option<ExpiryCursor>,
    /// Whether more pages may follow.
    pub more: bool,
}

/// Up to `limit` versions after `after` that have expired by `clock`, earliest first. Skips versions in containers that
/// are replicas, fenced, or frozen at `log_time`, and those that an unconfirmed jump of the clock has made due.
pub fn expired(
    view: &dyn Read,
    after: Option<&ExpiryCursor>,
    clock: Date,
    log_time: LogTime,
    limit: usize,
) -> Result<ExpiryPage, Failure> {
    let all = expiry::all();
    let from = match after {
        Some(cursor) => Bound::Excluded(&cursor.0[..]),
        None => Bound::Included(all.as_bytes()),
    };
    let next_second = clock.second().as_secs() + 1;
    let end = expiry::all().u64(next_second);
    let mut page = ExpiryPage { versions: Vec::new(), upto: None, more: false };
    let mut containers = WritableContainers { view, log_time, known: BTreeMap::new() };
    let mut pairs = view.range(from, Bound::Excluded(end.as_bytes()), false).peekable();
    if pairs.peek().is_none() {
        return Ok(page);
    }
    let partition = PartitionRecord::read(view)?;
    let clock_steps = partition.clock.all_steps(view)?;
    let has_delays = clock_steps.longest_delay() > 0;
    for (step, pair) in pairs.enumerate() {
        if step >= MAX_STEPS || page.versions.len() >= limit {
            page.more = true;
            break;
        }
        let (key, _) = pair?;
        let (seconds, id, object, version) = expiry::parse(&key)?;
        let is_writable = containers.is_writable(id)?;
        let mut is_due = true;
        // The time that the clock has skipped since a version was created does not count.
        if has_delays && let Some(record) = version::exact(view, &id, &object, version)? {
            let delay = clock::delay(&clock_steps, record.created, partition.features());
            is_due = seconds.date() + delay <= clock;
        }
        if is_writable && is_due {
            page.versions.push((id, object, version));
        }
        page.upto = Some(ExpiryCursor(key));
    }
    Ok(page)
}

/// The container of a version that has expired by `clock`, and whose removal an unconfirmed jump of the clock delays.
/// Visits only the first entries of the index, which are those that have waited longest.
pub fn delayed_expiry(view: &dyn Read, clock: Date) -> Result<Option<ContainerId>, Failure> {
    let partition = PartitionRecord::read(view)?;
    let clock_steps = partition.clock.all_steps(view)?;
    let log_time = partition.log_time;
    let mut containers = WritableContainers { view, log_time, known: BTreeMap::new() };
    for pair in kv::scan(view, &expiry::all()).take(MAX_STEPS) {
        let (key, _) = pair?;
        let (seconds, id, object, version) = expiry::parse(&key)?;
        if seconds > clock.second() {
            break;
        }
        if containers.is_writable(id)?
            && let Some(record) = version::exact(view, &id, &object, version)?
            && clock::delay(&clock_steps, record.created, partition.features()) > Duration::ZERO
        {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

/// Tells which containers take writes at a log time, and reads each container only once.
struct WritableContainers<'a> {
    view: &'a dyn Read,
    log_time: LogTime,
    known: BTreeMap<ContainerId, bool>,
}

impl WritableContainers<'_> {
    fn is_writable(&mut self, id: ContainerId) -> Result<bool, Failure> {
        if let Some(&is_writable) = self.known.get(&id) {
            return Ok(is_writable);
        }
        let is_writable = container::read(self.view, &id)?.is_some_and(|container| {
            !container.frozen.at(self.log_time.as_micros())
                && !container.role.replica
                && !container.role.fenced
        });
        self.known.insert(id, is_writable);
        Ok(is_writable)
    }
}

/// The whole expiry index, each entry with its time in seconds since 1970. Unbounded: for comparing
/// the index with the version records.
pub fn expiry_entries(
    view: &dyn Read,
) -> Result<Vec<(u64, ContainerId, ObjectName, Version)>, Failure> {
    let mut entries = Vec::new();
    for pair in kv::scan(view, &expiry::all()) {
        let (key, _) = pair?;
        let (second, container, object, version) = expiry::parse(&key)?;
        entries.push((second.as_secs(), container, object, version));
    }
    Ok(entries)
}
