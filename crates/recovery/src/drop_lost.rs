//! Drops the versions and open uploads whose data is gone. The leaders of the partitions decide which those are.

use crate::{Notes, steps};
use boxed::boxed;
use client::{Client, Error};
use diagnosis::words::format_count;
use logging::printable;
use model::{AccountName, BlobId, ContainerName, ObjectName, UploadId, Version};
use operator::{ClientExt, KeepReason, LostEntry};
use serde::Serialize;
use std::collections::BTreeMap;

/// The number of entries between two notes about the progress.
const NOTE_INTERVAL: usize = 10_000;

/// A report holds about this many entries. A longer list goes into the notes, in portions of this size.
const MAX_ENTRIES: usize = 100_000;

/// What an order drops and keeps, or would.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct DropReport {
    /// False for a plan.
    pub applied: bool,
    pub dropped: Vec<Lost>,
    /// What cannot be read, and stays.
    pub kept: Vec<Kept>,
    /// The further entries of a very long list, which only the notes have named.
    pub noted: Noted,
}

/// Numbers of entries. A version with several lost blobs may count more than once.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Noted {
    pub dropped: u64,
    pub kept: u64,
}

/// A version or an open upload that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Lost {
    pub account: AccountName,
    pub container: ContainerName,
    pub object: ObjectName,
    /// `None` for an upload.
    pub version: Option<Version>,
    /// `None` for a version.
    pub upload: Option<UploadId>,
    /// The version that becomes current in place of a dropped one.
    pub becomes_current: Option<Version>,
}

/// A [`Lost`] that is not dropped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Kept {
    #[serde(flatten)]
    pub lost: Lost,
    pub reason: KeepReason,
}

/// What [`run`] would do now. With `force`, also the versions go whose data may be in unread blobs.
///
/// # Errors
/// A conflict outside a recovery, and while a disk is neither searched nor marked out.
#[boxed]
pub async fn plan(client: &Client, force: bool, note: Notes<'_>) -> Result<DropReport, Error> {
    walk(client, force, false, note).await
}

/// Drops what is lost at this moment. Can be repeated, also after a failure. The notes then name what was dropped.
#[boxed]
pub async fn run(client: &Client, force: bool, note: Notes<'_>) -> Result<DropReport, Error> {
    walk(client, force, true, note).await
}

async fn walk(
    client: &Client,
    force: bool,
    applies: bool,
    note: Notes<'_>,
) -> Result<DropReport, Error> {
    // Each leader knows of other servers, so all are asked before the first one drops anything.
    steps::require_search(&steps::progress(client).await?)?;
    let cluster = client.cluster();
    let mut list = List { entries: Vec::new(), noted: Noted::default(), applies, note };
    for partition in &cluster.map().await?.partitions {
        let mut next = Some((BlobId::NONE, model::Losses::None));
        while let Some(from) = next {
            let page = cluster.drop_lost(partition.id, from, force, applies).await;
            // A repeated order cannot list what this one has dropped.
            if page.is_err() && applies {
                list.move_to_notes();
            }
            let page = page?;
            list.add(page.entries);
            next = page.next;
        }
    }
    Ok(list.into_report())
}

/// Collects the entries in bounded memory.
struct List<'a> {
    entries: Vec<LostEntry>,
    noted: Noted,
    applies: bool,
    note: Notes<'a>,
}

impl List<'_> {
    fn add(&mut self, entries: Vec<LostEntry>) {
        let notes_before = self.entries.len() / NOTE_INTERVAL;
        self.entries.extend(entries);
        if self.entries.len() > MAX_ENTRIES {
            self.move_to_notes();
        } else if self.entries.len() / NOTE_INTERVAL > notes_before {
            let found = self.noted.dropped + self.noted.kept + self.entries.len() as u64;
            (self.note)(&format!("found {found} unreadable versions so far"));
        }
    }

    fn move_to_notes(&mut self) {
        let portion = self.take_portion();
        self.noted.dropped += portion.dropped.len() as u64;
        self.noted.kept += portion.kept.len() as u64;
        portion.lines().for_each(|line| (self.note)(&line));
    }

    /// Names no version that becomes current, because another portion may drop it.
    fn take_portion(&mut self) -> DropReport {
        let mut portion = DropReport::new(std::mem::take(&mut self.entries), self.applies);
        portion.dropped.iter_mut().for_each(|lost| lost.becomes_current = None);
        portion
    }

    fn into_report(mut self) -> DropReport {
        if self.noted == Noted::default() {
            return DropReport::new(self.entries, self.applies);
        }
        let last = self.take_portion();
        DropReport { noted: self.noted, ..last }
    }
}

impl DropReport {
    fn new(entries: Vec<LostEntry>, applied: bool) -> Self {
        let mut older = BTreeMap::new();
        let mut successors = BTreeMap::new();
        let mut kept = BTreeMap::new();
        for entry in entries {
            let LostEntry { account, container, object, version, upload, .. } = entry;
            let lost = Lost { account, container, object, version, upload, becomes_current: None };
            if let Some(reason) = entry.kept {
                kept.insert(lost, reason);
                continue;
            }
            if let Some(successor) = entry.successor.filter(|_| entry.is_current) {
                successors.insert(lost.clone(), successor);
            }
            older.insert(lost, entry.older);
        }
        // One blob that is gone for good decides for the whole version.
        kept.retain(|lost, _| !older.contains_key(lost));
        let dropped = older.keys().map(|lost| Lost {
            becomes_current: successors.get(lost).and_then(|first| survivor(lost, *first, &older)),
            ..lost.clone()
        });
        Self {
            applied,
            dropped: dropped.collect(),
            kept: kept.into_iter().map(|(lost, reason)| Kept { lost, reason }).collect(),
            noted: Noted::default(),
        }
    }

    /// Whether the order removes nothing.
    pub fn drops_nothing(&self) -> bool {
        self.dropped.is_empty() && self.noted.dropped == 0
    }

    /// Every entry, and the sums, for people.
    pub fn text(&self) -> String {
        String::from_iter(self.lines().map(|line| line + "\n")) + &self.summary()
    }

    fn lines(&self) -> impl Iterator<Item = String> {
        let dropped = self.dropped.iter().map(|lost| match lost.becomes_current {
            Some(version) => format!("drop  {}; version {version} becomes current", lost.label()),
            None => format!("drop  {}", lost.label()),
        });
        let kept = self.kept.iter();
        dropped
            .chain(kept.map(|it| format!("keep  {}: {}", it.lost.label(), reason_text(it.reason))))
    }

    /// The sums, for people.
    pub fn summary(&self) -> String {
        let uploads = self.dropped.iter().filter(|lost| lost.upload.is_some()).count();
        let versions = format_count((self.dropped.len() - uploads) as u64, "version");
        let mut text =
            format!("{} {versions}", if self.applied { "dropped" } else { "would drop" });
        if uploads > 0 {
            text += &format!(" and {}", format_count(uploads as u64, "open upload"));
        }
        text += " whose data is gone";
        if !self.kept.is_empty() {
            let verb = if self.applied { "kept" } else { "would keep" };
            text += &format!(", and {verb} {} that cannot be read", self.kept.len());
        }
        let uncovered = self.dropped.iter().filter(|lost| lost.becomes_current.is_some()).count();
        if uncovered > 0 {
            let objects = format_count(uncovered as u64, "object");
            text += &format!("; in {objects}, another version becomes current");
        }
        if self.noted != Noted::default() {
            let Noted { dropped, kept } = self.noted;
            text += &format!(
                "; so too the {dropped} to drop and the {kept} to keep that were listed before. Other \
                 versions of these objects may become current"
            );
        }
        text + "\n"
    }
}

/// The first version of an object, from `first` down, that is not dropped. `older` has the dropped versions.
fn survivor(of: &Lost, first: Version, older: &BTreeMap<Lost, Option<Version>>) -> Option<Version> {
    let mut candidate = Lost { version: Some(first), ..of.clone() };
    while let Some(next) = older.get(&candidate) {
        candidate.version = Some((*next)?);
    }
    candidate.version
}

impl Lost {
    fn label(&self) -> String {
        let name = format!("{}/{}/{}", self.account, self.container, self.object);
        match self.version {
            Some(version) => format!("{}, version {version}", printable(&name)),
            None => format!("{}, an open upload", printable(&name)),
        }
    }
}

fn reason_text(reason: KeepReason) -> &'static str {
    match reason {
        KeepReason::Locked => "it is under object lock",
        KeepReason::Replicated => "its bucket is replicated, so the other site may have it",
        KeepReason::Frozen => "its bucket is frozen",
        KeepReason::Unread => "its data may be in an unread blob; --force gives it up",
        KeepReason::Damaged => "its chunks are damaged, and a repair may still rebuild them",
        KeepReason::Unverified => {
            "a volume gave no answer about its chunks; start that volume, or mark it out"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

    fn entry(version: u64, is_current: bool, older: Option<u64>) -> LostEntry {
        LostEntry {
            account: "a".parse().unwrap(),
            container: "c".parse().unwrap(),
            object: "o".parse().unwrap(),
            version: Some(Version(version)),
            upload: None,
            kept: None,
            is_current,
            successor: older.map(Version),
            older: older.map(Version),
        }
    }

    fn becoming_current(entries: Vec<LostEntry>) -> Vec<Version> {
        let report = DropReport::new(entries, false);
        report.dropped.iter().filter_map(|lost| lost.becomes_current).collect()
    }

    #[test]
    fn the_version_that_becomes_current_is_not_dropped_itself() {
        let newest = || entry(3, true, Some(2));
        assert_eq!(becoming_current(vec![newest(), entry(2, false, Some(1))]), [Version(1)]);
        assert_eq!(becoming_current(vec![newest(), entry(2, false, None)]), []);
        assert_eq!(becoming_current(vec![entry(2, false, Some(1))]), []);
        let made_current = LostEntry { successor: Some(Version(3)), ..entry(2, true, Some(1)) };
        assert_eq!(becoming_current(vec![made_current, entry(3, false, Some(2))]), [Version(1)]);
    }

    #[test]
    fn a_long_list_is_named_in_full_but_not_kept() {
        let lines = AtomicU64::new(0);
        let note = |line: &str| _ = lines.fetch_add(u64::from(line.starts_with("drop")), Relaxed);
        let mut list =
            List { entries: Vec::new(), noted: Noted::default(), applies: true, note: &note };
        let count = MAX_ENTRIES as u64 + 1;
        list.add((0..count).map(|version| entry(version, false, None)).collect());
        assert!(list.entries.is_empty());
        list.add(vec![entry(count, true, Some(0))]);
        let report = list.into_report();
        assert_eq!([lines.load(Relaxed), report.noted.dropped], [count; 2]);
        assert_eq!(Vec::from_iter(report.dropped.iter().map(|it| it.becomes_current)), [None]);
    }

    #[test]
    fn a_version_with_several_lost_blobs_is_listed_once() {
        let kept = LostEntry { kept: Some(KeepReason::Damaged), ..entry(1, true, None) };
        let report = DropReport::new(vec![entry(1, true, None), kept, entry(1, true, None)], true);
        assert_eq!(report.text(), "drop  a/c/o, version 1\ndropped 1 version whose data is gone\n");
    }
}
