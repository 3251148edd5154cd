//! 13. The expiry index and a container's counters match its version records.
//!
//! Checked after every log entry that changes a container. A version record has one entry in the index, at the time
//! when the version expires. The entry of an object's newest revision (version or delete marker) is earlier if the
//! current version stops being current before that.

use crate::version_records::ContainerRecords;
use model::{ContainerId, ObjectName, Version};

/// An entry of the expiry index, with its time in Unix seconds.
pub type ExpiryIndexEntry = (u64, ContainerId, ObjectName, Version);

/// Checks a container's counters and its entries in the index.
pub fn check(records: &ContainerRecords, index: &[ExpiryIndexEntry]) -> Option<String> {
    check_counters(records).or_else(|| check_index(records, index))
}

/// Checks a container's counters.
pub fn check_counters(
    ContainerRecords { container, revisions, .. }: &ContainerRecords,
) -> Option<String> {
    let counted =
        [container.objects, container.bytes, container.live_objects, container.live_bytes];
    let versions = revisions.iter().filter(|revision| !revision.marker);
    let actual = versions.fold([0; 4], |[objects, bytes, live_objects, live_bytes], version| {
        let live = u64::from(version.latest);
        [objects + 1, bytes + version.size, live_objects + live, live_bytes + live * version.size]
    });
    (counted != actual)
        .then(|| format!("the container counts {counted:?}, but contains {actual:?}"))
}

fn check_index(records: &ContainerRecords, index: &[ExpiryIndexEntry]) -> Option<String> {
    let mut expected = Vec::new();
    for revisions in records.objects() {
        let mut until = revisions.iter().find_map(|revision| revision.current_until);
        for revision in revisions {
            let at = until.take().into_iter().chain(revision.expires()).min();
            expected.extend(at.map(|at| (at, &revision.name, revision.version)));
        }
    }
    let in_container = index.iter().filter(|(_, container, ..)| *container == records.container.id);
    let mut indexed: Vec<_> =
        in_container.map(|(at, _, name, version)| (*at, name, *version)).collect();
    expected.sort();
    indexed.sort();
    (expected != indexed).then(|| {
        format!("the expiry index has {indexed:?}, but the version records require {expected:?}")
    })
}
