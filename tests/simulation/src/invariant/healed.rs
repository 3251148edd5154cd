//! 34. Every version that is whole at one site becomes whole at both.
//!
//! The versions are decoded from the chunk files before and after the loss of disks, and again when faults have stopped.
//! A known loss must heal by itself, and any other after a comparison that reads the data. Each site must then have the
//! bytes that it had before.

use crate::sites::{Site, data::StoredVersions};
use model::VersionPosition;

/// The data of both sites around a loss of disks.
pub struct Damage {
    /// The data before the loss.
    pub before: [StoredVersions; 2],
    /// The data right after it.
    pub after: [StoredVersions; 2],
}

impl Damage {
    /// Whether a site had a version, and could not decode it after the loss.
    pub fn has_lost(&self, site: Site, at: &VersionPosition) -> bool {
        self.after[site as usize].get(at).is_some_and(|version| version.bytes.is_none())
    }

    /// Whether both sites have lost a version without a hash. The source then tries to send it again, and reports its
    /// name as failed until the version is deleted.
    pub fn blocks_a_name(&self) -> bool {
        self.after[Site::B as usize]
            .keys()
            .any(|at| self.may_stay_lost(at) && self.lacks_hash(Site::B, at))
    }

    fn lacks_hash(&self, site: Site, at: &VersionPosition) -> bool {
        self.after[site as usize].get(at).is_some_and(|version| {
            version.shape.entry.hash.is_none() && version.shape.entry.parts.is_none()
        })
    }

    fn may_stay_lost(&self, at: &VersionPosition) -> bool {
        Site::BOTH.iter().all(|site| self.has_lost(*site, at))
    }
}

/// Checks the versions on the disks. Those for which `is_due` is false need not have been healed yet.
pub fn check(
    damage: &Damage,
    stored: &[StoredVersions; 2],
    is_due: impl Fn(Site, &VersionPosition) -> bool,
) -> Option<String> {
    for site in Site::BOTH {
        for (at, version) in &stored[site as usize] {
            let before = damage.before[site as usize].get(at);
            if version.bytes.is_some() && before.is_some_and(|it| it.bytes != version.bytes) {
                return Some(format!("site {site:?} has other bytes of {at:?} than before"));
            }
            if version.bytes.is_none() && is_due(site, at) && !damage.may_stay_lost(at) {
                return Some(format!("{at:?} was whole at one site, but stays lost at {site:?}"));
            }
        }
    }
    None
}
