//! Pairs the versions of one object on both sides, and numbers the new ones. Pure.

use model::{ObjectName, Version};
use provider::api::ListEntry;
use replication::{Current, Entry, EntryKind};
use std::collections::{BTreeMap, BTreeSet};

/// The distance between version numbers, in microseconds: the precision of Swift's timestamps.
const TICK: u64 = 10;

/// The prefix of a stored foreign ETag that was not checked against the data.
pub const UNCHECKED: &str = "W/";

/// The work on one version. An object's steps can run in any order, and each may fail alone.
#[derive(Debug)]
pub struct Step {
    /// The version at the source.
    pub listed: ListEntry,
    /// The version at the replica.
    pub entry: Entry,
    pub kind: StepKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepKind {
    /// Write the entry, in place of one with the same id.
    Copy { replaces: Option<Version> },
    /// The replica has the data. The attributes may differ.
    Compare,
    /// The source does not list the version.
    Remove,
}

/// The steps that give the replica the listed versions. Both lists, and the result, have the newest first.
pub fn steps(name: &ObjectName, listed: Vec<ListEntry>, stored: Vec<Entry>) -> Vec<Step> {
    let taken: BTreeSet<u64> = stored.iter().map(|entry| entry.version.0).collect();
    let mut stored: BTreeMap<_, _> = stored.into_iter().map(|entry| (id(&entry), entry)).collect();
    // A new version must leave room below the next newer version that the replica has.
    let (mut pairs, mut ceiling) = (Vec::new(), u64::MAX);
    for listed in listed {
        let old = stored.remove(&listed.version_id);
        let same = old.as_ref().filter(|old| has_same_data(&listed, old));
        ceiling = same.map_or(ceiling.saturating_sub(TICK), |old| old.version.0);
        pairs.push((listed, old, ceiling));
    }
    let remove = |entry: Entry| Step { listed: as_listed(&entry), entry, kind: StepKind::Remove };
    let (mut steps, mut floor): (Vec<_>, u64) = (stored.into_values().map(remove).collect(), 0);
    for (listed, old, ceiling) in pairs.into_iter().rev() {
        let (entry, kind) = match old {
            Some(old) if old.version.0 > floor && has_same_data(&listed, &old) => {
                (old, StepKind::Compare)
            }
            old => {
                let replaces = old.map(|old| old.version);
                let mut number = preferred_number(&listed).min(ceiling).max(floor + TICK);
                while taken.contains(&number) && replaces != Some(Version(number)) {
                    number += TICK;
                }
                let replaces = replaces.filter(|old| old.0 != number);
                (new_entry(name, Version(number), &listed), StepKind::Copy { replaces })
            }
        };
        floor = entry.version.0;
        steps.push(Step { listed, entry, kind });
    }
    steps.reverse();
    steps
}

/// The ids of Swift and Cairn are times. They stay the numbers, because Swift's API knows no aliases.
fn preferred_number(listed: &ListEntry) -> u64 {
    match listed.version_id.as_deref().and_then(s3::version::number) {
        Some(Version(number)) if i64::try_from(number).is_ok() => number,
        _ => listed.modified_micros / TICK * TICK,
    }
}

/// The entry for a listed version, without its attributes.
pub fn new_entry(name: &ObjectName, number: Version, listed: &ListEntry) -> Entry {
    let kind = if listed.is_marker { EntryKind::Marker } else { EntryKind::Whole };
    Entry {
        is_null: listed.version_id.is_none(),
        foreign_id: listed.version_id.clone(),
        current: listed.is_latest.then(Current::default),
        ..Entry::new(name.clone(), number, kind, listed.modified_micros)
    }
}

/// The id that S3 shows; `None` for the null version.
fn id(entry: &Entry) -> Option<String> {
    let number = || s3::version::text(model::VersionId::Number(entry.version));
    (!entry.is_null).then(|| entry.foreign_id.clone().unwrap_or_else(number))
}

/// Whether the source may know the entry's id. MinIO rejects that of a version written after an early promotion.
pub fn is_imported(entry: &Entry) -> bool {
    entry.is_null || entry.foreign_id.is_some()
}

fn foreign_etag(entry: &Entry) -> Option<&str> {
    entry.foreign_etag.as_deref().map(|etag| etag.strip_prefix(UNCHECKED).unwrap_or(etag))
}

fn listed_size(entry: &Entry) -> u64 {
    entry.description.notes.bytes.unwrap_or(entry.size)
}

/// A stored version as the source once listed it.
pub fn as_listed(entry: &Entry) -> ListEntry {
    ListEntry {
        key: entry.name.as_str().to_owned(),
        version_id: id(entry),
        is_marker: entry.kind == EntryKind::Marker,
        modified_micros: entry.modified,
        size: listed_size(entry),
        etag: foreign_etag(entry).unwrap_or_default().to_owned(),
        ..ListEntry::default()
    }
}

/// The null version can be overwritten, so its time counts too.
fn has_same_data(listed: &ListEntry, stored: &Entry) -> bool {
    let is_same = match listed.is_marker {
        true => stored.kind == EntryKind::Marker,
        false => {
            stored.has_data()
                && listed_size(stored) == listed.size
                && foreign_etag(stored) == Some(&listed.etag)
        }
    };
    is_same && (!stored.is_null || stored.modified == listed.modified_micros)
}

/// Whether the source's ETag proves the stored bytes.
pub fn is_proved(entry: &Entry) -> bool {
    let unchecked = entry.foreign_etag.as_deref().and_then(|etag| etag.strip_prefix(UNCHECKED));
    unchecked.is_none_or(|etag| entry.md5.is_some_and(|md5| hex::encode(md5) == etag))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Markers with these ids and times. The id 0 is the null version.
    fn markers(versions: &[(u8, u64)]) -> Vec<ListEntry> {
        let mut ids = BTreeSet::new();
        let marker = |(id, time): &(u8, u64)| ListEntry {
            version_id: (*id > 0).then(|| id.to_string()),
            is_marker: true,
            modified_micros: 1000 + time,
            ..ListEntry::default()
        };
        versions.iter().filter(|(id, _)| ids.insert(*id)).map(marker).collect()
    }

    /// Applies the steps whose bits are set in `succeeds`, and returns the number of writes.
    fn apply(replica: &mut BTreeMap<Version, Entry>, listed: &[ListEntry], succeeds: u32) -> usize {
        let stored = replica.values().rev().cloned().collect();
        let mut writes = 0;
        for (index, Step { entry, kind, .. }) in
            steps(&"o".parse().unwrap(), listed.to_vec(), stored).into_iter().enumerate()
        {
            match kind {
                _ if succeeds & (1 << index) == 0 => {}
                StepKind::Compare => {}
                StepKind::Remove => assert_eq!(replica.remove(&entry.version), Some(entry)),
                StepKind::Copy { replaces } => {
                    let replaced = replaces.and_then(|number| replica.remove(&number));
                    let overwritten = replica.insert(entry.version, entry.clone());
                    assert!(replaced.iter().chain(&overwritten).all(|old| id(old) == id(&entry)));
                    writes += 1;
                }
            }
        }
        writes
    }

    fn history() -> impl Strategy<Value = Vec<ListEntry>> {
        prop::collection::vec((0..8u8, 0..60u64), 0..8).prop_map(|versions| markers(&versions))
    }

    proptest! {
        #[test]
        fn one_pass_gives_the_order_of_the_listing(earlier in prop::collection::vec((history(), any::<u32>()), 0..4), last in history()) {
            let mut replica = BTreeMap::new();
            for (listed, succeeds) in earlier {
                apply(&mut replica, &listed, succeeds);
            }
            apply(&mut replica, &last, u32::MAX);
            prop_assert!(replica.values().rev().map(id).eq(last.iter().map(|entry| entry.version_id.clone())));
            prop_assert_eq!(apply(&mut replica, &last, u32::MAX), 0);
        }

        /// A version under a compliance lock could not be written again.
        #[test]
        fn an_interrupted_pass_writes_no_version_twice(listed in history(), succeeds: u32) {
            let mut replica = BTreeMap::new();
            prop_assert_eq!(apply(&mut replica, &listed, succeeds) + apply(&mut replica, &listed, u32::MAX), listed.len());
        }
    }
}
