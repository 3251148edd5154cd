//! 35. A switch loses no acknowledged write.
//!
//! Clients add versions and delete markers at whichever site takes them, before, during and after the switch. The new
//! source must then have each one that either site has acknowledged, with its bytes on the disks. Ciphertext must only
//! decode. No object's current version may be a write that was acknowledged before another one began.

use crate::{
    sites::{Site, bucket::Objects, data::StoredVersions},
    versions::swift::format_id,
};
use bytes::Bytes;
use model::{CurrentVersion, ObjectName, Version, VersionPosition, Which};
use std::ops::Range;

/// A write, as its client saw it.
pub struct AcknowledgedWrite {
    /// The site that acknowledged it.
    pub site: Site,
    /// The object.
    pub name: ObjectName,
    /// The version id in the response.
    pub id: String,
    /// The data; `None` for a delete marker.
    pub data: Option<Bytes>,
    /// The simulated time from the request to the response.
    pub micros: Range<u64>,
}

impl AcknowledgedWrite {
    fn has_version(&self, version: Version) -> bool {
        format_id(Which::Number(version)).as_ref() == Some(&self.id)
    }

    fn describe(&self) -> String {
        let Self { site, name, id, micros, .. } = self;
        format!("version {id} of {name}, which site {site:?} acknowledged at {} µs,", micros.end)
    }
}

/// Checks the records and the disks of the new source.
pub fn check(
    writes: &[AcknowledgedWrite],
    objects: &Objects,
    stored: &StoredVersions,
) -> Option<String> {
    writes.iter().find_map(|write| {
        let fault = check_kept(write, objects, stored).or(check_order(write, writes, objects))?;
        Some(format!("{} {fault}", write.describe()))
    })
}

fn check_kept(
    write: &AcknowledgedWrite,
    objects: &Objects,
    stored: &StoredVersions,
) -> Option<&'static str> {
    let mut versions = objects[&write.name].versions.keys().copied();
    let Some(version) = versions.find(|version| write.has_version(*version)) else {
        return Some("is missing at the new source");
    };
    let on_disks = stored.get(&VersionPosition { name: write.name.clone(), version });
    let is_kept = match (&write.data, on_disks) {
        (None, None) => true,
        (Some(_), Some(on_disks)) if on_disks.shape.is_encrypted => on_disks.bytes.is_some(),
        (Some(data), Some(on_disks)) => on_disks.bytes.as_deref() == Some(&data[..]),
        _ => false,
    };
    (!is_kept).then_some("has other data at the new source")
}

fn check_order(
    write: &AcknowledgedWrite,
    writes: &[AcknowledgedWrite],
    objects: &Objects,
) -> Option<&'static str> {
    let CurrentVersion::Version { version, .. } = objects[&write.name].current? else {
        return None;
    };
    let is_hidden = writes.iter().any(|other| {
        other.name == write.name
            && other.has_version(version)
            && other.micros.end < write.micros.start
    });
    is_hidden.then_some("is hidden by an earlier write")
}
