//! Expired versions.

use crate::{
    Failure,
    kv::{
        self,
        containers::container,
        objects::{expiry, version},
    },
};
use kvstore::Read;
use model::{ContainerId, ObjectName, Version};
use std::{collections::BTreeMap, ops::Bound};

/// Maximum number of index entries that one page visits.
const MAX_STEPS: usize = 4096;

/// A position in the expiry index.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExpiryCursor(Vec<u8>);

impl ExpiryCursor {
    /// The position before the versions that expire in the second of `micros`.
    pub fn before(micros: u64) -> Self {
        Self(expiry::all().u64(micros / 1_000_000).into_bytes())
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
/// are replicas, fenced, or frozen at `log_time`, and those that an unconfirmed jump of the clock has made due. Both times are in microseconds since 1970.
pub fn expired(
    view: &dyn Read,
    after: Option<&ExpiryCursor>,
    clock: u64,
    log_time: u64,
    limit: usize,
) -> Result<ExpiryPage, Failure> {
    let all = expiry::all();
    let from = match after {
        Some(cursor) => Bound::Excluded(&cursor.0[..]),
        None => Bound::Included(all.as_bytes()),
    };
    let end = expiry::all().u64((clock / 1_000_000).saturating_add(1));
    let mut page = ExpiryPage { versions: Vec::new(), upto: None, more: false };
    let mut open = BTreeMap::new();
    let clock_steps = super::clock_steps(view)?;
    let has_delays = clock_steps.longest_delay() > 0;
    let pairs = view.range(from, Bound::Excluded(end.as_bytes()), false);
    for (step, pair) in pairs.enumerate() {
        if step >= MAX_STEPS || page.versions.len() >= limit {
            page.more = true;
            break;
        }
        let (key, _) = pair?;
        let (seconds, id, object, version) = expiry::parse(&key)?;
        let open = match open.get(&id) {
            Some(open) => *open,
            None => {
                let found = container::read(view, &id)?;
                let is_open = found.is_some_and(|found| {
                    !found.frozen.at(log_time) && !found.role.replica && !found.role.fenced
                });
                *open.entry(id).or_insert(is_open)
            }
        };
        let is_due = !has_delays
            || version::exact(view, &id, &object, version)?.is_none_or(|record| {
                let expiry = seconds.saturating_mul(1_000_000);
                expiry.saturating_add(clock_steps.delay(record.created)) <= clock
            });
        if open && is_due {
            page.versions.push((id, object, version));
        }
        page.upto = Some(ExpiryCursor(key));
    }
    Ok(page)
}

/// The whole expiry index, each entry with its time in seconds since 1970. Unbounded: for comparing
/// the index with the version records.
pub fn expiry_entries(
    view: &dyn Read,
) -> Result<Vec<(u64, ContainerId, ObjectName, Version)>, Failure> {
    kv::scan(view, &expiry::all()).map(|pair| Ok(expiry::parse(&pair?.0)?)).collect()
}
