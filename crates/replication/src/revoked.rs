//! Grants that a former source has taken from an object's ACL, and has not sent. They stay revoked at that site.

use crate::entry::Entry;
use model::{Grant, ObjectName};

/// Takes from the source's entries the grants that the replica lacks in a version which it has changed later. Returns the
/// names of those entries.
pub fn keep_revocations(source: &mut [Entry], replica: &[Entry]) -> Vec<ObjectName> {
    let mut names = Vec::new();
    for entry in source.iter_mut() {
        let Some(granted) = &entry.grants else { continue };
        let Ok(index) = replica.binary_search_by_key(&entry.position(), Entry::position) else {
            continue;
        };
        let stored = &replica[index];
        let kept = stored.grants.as_deref().unwrap_or_default();
        let is_later =
            stored.modified > entry.modified && stored.data_identity() == entry.data_identity();
        if is_later && granted.iter().any(|grant| !grant.is_in(kept)) {
            entry.grants = stored.grants.as_ref().map(|kept| Grant::common(kept, granted));
            entry.modified = stored.modified;
            names.push(entry.name.clone());
        }
    }
    names
}
