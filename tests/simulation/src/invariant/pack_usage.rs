//! 18. The use of each pack, and the counters of waiting contents, are exactly those of the heads.
//!
//! Checked after every log entry that changes a head or a pack, by counting all heads. No pack is
//! empty, and no bytes wait without a head.

use state::read;
use store::Read;

/// The faults in the records about small contents, if there are any.
pub fn check(view: &dyn Read) -> Option<String> {
    let faults = read::audit_small(view).unwrap_or_else(|error| vec![error.to_string()]);
    (!faults.is_empty()).then(|| faults.join("; "))
}
