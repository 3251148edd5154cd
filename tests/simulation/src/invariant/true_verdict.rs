//! 33. EQUAL implies that neither site knows of an unreadable version, and after reading the data that none exists.
//!
//! Checked after each comparison that follows a loss of disks. The chunk files decide which versions are unreadable. A
//! site knows of those that it had listed as lost before the comparison, and of all whose volumes it had marked out
//! before a census.

use crate::sites::{
    Site,
    data::{StoredVersions, unreadable},
};
use model::{Comparison, ReplicationStatus, VersionPosition};
use std::collections::BTreeSet;

/// For each site, the versions that it knows to be unreadable.
pub type KnownLosses = [BTreeSet<VersionPosition>; 2];

/// The result that `cairn replication verify` prints.
#[derive(Debug)]
pub struct Verdict {
    /// Whether it is EQUAL.
    pub is_equal: bool,
    /// Whether the data of the compared versions was read at both sites.
    pub has_read_data: bool,
    /// The comparison.
    pub comparison: Comparison,
}

impl Verdict {
    /// The verdict of the last comparison that ended.
    pub fn of(status: &ReplicationStatus) -> Option<Self> {
        let comparison = status.compared.clone()?;
        let has_read_data = status.data_check.is_some_and(|check| {
            check.number == comparison.number
                && check.reads_data
                && check.versions_read >= comparison.versions
        });
        Some(Self {
            is_equal: comparison.differing + status.failed == 0,
            has_read_data,
            comparison,
        })
    }
}

/// Checks a verdict against the disks of both sites.
pub fn check(
    verdict: &Verdict,
    known: &KnownLosses,
    stored: &[StoredVersions; 2],
) -> Option<String> {
    if !verdict.is_equal {
        return None;
    }
    // The command says so if it has left out unsent objects.
    let has_read_all = verdict.has_read_data && verdict.comparison.skipped == 0;
    for site in Site::BOTH {
        for at in unreadable(&stored[site as usize]) {
            if known[site as usize].contains(at) {
                return Some(format!("EQUAL, but site {site:?} knows that it has lost {at:?}"));
            }
            if has_read_all {
                return Some(format!("EQUAL after reading, but site {site:?} has lost {at:?}"));
            }
        }
    }
    None
}
