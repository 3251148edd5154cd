//! 18. Each pack's usage, and the counters of inline data, exactly match the version records.
//!
//! Checked by a full recount after every log entry that changes a version record or a pack. No pack is empty, and no
//! inline data exists without a version record.

use kvstore::Read;
use state::read;

/// Describes all inconsistencies in the records of small objects, if any.
pub fn check(view: &dyn Read) -> Option<String> {
    let faults = read::audit_small(view).unwrap_or_else(|error| vec![error.to_string()]);
    (!faults.is_empty()).then(|| faults.join("; "))
}
