//! Drops the versions and open uploads whose data is gone. The leaders of the partitions decide which those are.

use crate::{Notes, steps};
use boxed::boxed;
use client::{Client, Error, KeepReason, LostEntry};
use diagnosis::words::format_count;
use logging::printable;
use model::{AccountName, BlobId, ContainerName, ObjectName, UploadId, Version};
use serde::Serialize;
use std::collections::BTreeMap;

/// The number of entries between two notes about the progress.
const NOTE_INTERVAL: usize = 10_000;

/// What an order drops and keeps, or would.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct DropReport {
    /// False for a plan.
    pub applied: bool,
    pub dropped: Vec<Lost>,
    /// What cannot be read, and stays.
    pub kept: Vec<Kept>,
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

/// Drops what is lost at this moment. Can be repeated, also after a failure.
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
    let mut entries = Vec::new();
    for partition in &cluster.map().await?.partitions {
        let mut next = Some((BlobId::NONE, model::Losses::None));
        while let Some(from) = next {
            let page = cluster.drop_lost(partition.id, from, force, applies).await?;
            let notes_before = entries.len() / NOTE_INTERVAL;
            entries.extend(page.entries);
            if entries.len() / NOTE_INTERVAL > notes_before {
                note(&format!("found {} unreadable versions so far", entries.len()));
            }
            next = page.next;
        }
    }
    Ok(DropReport::new(entries, applies))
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
        }
    }

    /// Every entry, and the sums, for people.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for lost in &self.dropped {
            text += &format!("drop  {}", lost.label());
            if let Some(version) = lost.becomes_current {
                text += &format!("; version {version} becomes current");
            }
            text.push('\n');
        }
        for Kept { lost, reason } in &self.kept {
            text += &format!("keep  {}: {}\n", lost.label(), reason_text(*reason));
        }
        text + &self.summary()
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
    fn a_version_with_several_lost_blobs_is_listed_once() {
        let kept = LostEntry { kept: Some(KeepReason::Damaged), ..entry(1, true, None) };
        let report = DropReport::new(vec![entry(1, true, None), kept, entry(1, true, None)], true);
        assert_eq!(report.text(), "drop  a/c/o, version 1\ndropped 1 version whose data is gone\n");
    }
}
