//! 23. "Goal met" is true, and is reached when faults stop.
//!
//! For each covered metachunk, the checker removes every set of as many hosts and further disks as the goal names.
//! While faults are injected, a disk may have losses that the cluster cannot know, so the remaining chunks are counted
//! in the chunk map. After the final repair they are decoded from the disks. By then every version must also have the
//! code of its policy.

use crate::{
    layouts::{Layout, Layouts},
    small::blobs::{self, DurableChunkReader},
};
use model::{ClusterMap, Extent, Failures, Goal, Goals, Metachunk, VolumeId};
use std::collections::{BTreeMap, BTreeSet};

/// The machine of each volume.
pub type Hosts = BTreeMap<VolumeId, String>;

/// Checks the chunk maps that were the same before and after a report that said "met".
pub fn check_maps(goal: &Goal, before: &Layouts, after: &Layouts, hosts: &Hosts) -> Option<String> {
    let (before, mut extents) = (covered(goal, before), covered(goal, after));
    extents.retain(|extent| before.contains(extent));
    extents.into_iter().find_map(|extent| {
        let rows = extent.metachunks.iter();
        let mut sets = rows.flat_map(|row| survivors(row, goal.failures, hosts));
        let left = sets.find(|left| left.len() < extent.method.data())?;
        Some(format!("{goal:?} is reported as met, but may leave only {left:?} of {extent:?}"))
    })
}

/// Decodes all covered data after each loss that the goal names.
pub fn check_disks(
    goal: &Goal,
    layouts: &Layouts,
    hosts: &Hosts,
    durable: DurableChunkReader<'_>,
) -> Option<String> {
    for extent in covered(goal, layouts) {
        for (number, row) in (0..).zip(&extent.metachunks) {
            let files = blobs::valid_files(extent, number, durable);
            let expected = blobs::decode(extent.method, row.stored_length(), &files);
            for left in survivors(row, goal.failures, hosts) {
                let is_left = |volume: Option<VolumeId>| volume.is_some_and(|v| left.contains(&v));
                let files = files.iter().zip(&row.volumes);
                let files: Vec<_> =
                    files.map(|(file, volume)| file.clone().filter(|_| is_left(*volume))).collect();
                let decoded = blobs::decode(extent.method, row.stored_length(), &files);
                if decoded.is_none() || decoded != expected {
                    return Some(format!(
                        "{goal:?} is reported as met, but {left:?} cannot decode metachunk {number} of {extent:?}"
                    ));
                }
            }
        }
    }
    None
}

/// Checks that all data has the code of its version's policy.
pub fn check_codes(map: &ClusterMap, goals: &Goals, layouts: &Layouts) -> Option<String> {
    layouts.iter().find_map(|((name, version), layout)| {
        let target = goals.resolve(&layout.object.entry.policy);
        let method = map.policies.iter().find(|policy| policy.name == *target).map(|p| p.method);
        // A lock may keep another code. Invariant 31 covers that.
        let is_kept = |extent: &Extent| {
            let policy = map.policy(target).ok();
            layout.object.entry.lock.hold
                && policy.is_some_and(|policy| {
                    map.weakens(map.encoding_of(extent), map.encoding_for(policy))
                })
        };
        let extent =
            layout.extents().find(|extent| Some(extent.method) != method && !is_kept(extent))?;
        Some(format!("version {version} of {name} has policy {target}, but keeps {extent:?}"))
    })
}

fn covered<'a>(goal: &Goal, layouts: &'a Layouts) -> Vec<&'a Extent> {
    let extents = layouts.values().flat_map(Layout::extents);
    extents.filter(|extent| goal.covers(&extent.policy)).collect()
}

/// The volumes of a metachunk that remain after each worst case of the failures.
fn survivors(row: &Metachunk, failures: Failures, hosts: &Hosts) -> BTreeSet<Vec<VolumeId>> {
    let mut sets = BTreeSet::from([Vec::from_iter(row.volumes.iter().flatten().copied())]);
    for loss in 0..failures.hosts + failures.disks {
        for set in std::mem::take(&mut sets) {
            sets.extend(set.is_empty().then(Vec::new));
            for lost in &set {
                let survives = |volume: &VolumeId| match loss < failures.hosts {
                    true => hosts.get(volume) != hosts.get(lost),
                    false => volume != lost,
                };
                sets.insert(set.iter().copied().filter(survives).collect());
            }
        }
    }
    sets
}
