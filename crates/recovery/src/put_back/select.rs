//! Decides which uploads of one name are put back. No I/O.

#[cfg(test)]
mod tests;

use super::{Options, bucket::BucketState};
use crate::salvage::{Need, Reason, found::Found, survey::History};
use model::{Condition, ContainerId, EncryptionMark, ObjectEntry, Precondition, Versioning};

/// What happens to an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Write,
    /// The metadata has it, or an earlier run has put it back.
    Present,
    /// It is a copy, and a healed version gets its bytes.
    Heals,
    Left(Reason),
}

impl Verdict {
    /// Where versions are kept, a client's later write or delete would not have removed the upload.
    pub fn need(self, keeps_versions: bool) -> Need {
        match self {
            Self::Write | Self::Present | Self::Heals => Need::AtHand,
            Self::Left(Reason::Unreadable | Reason::KeyLost) => Need::Nothing,
            Self::Left(Reason::Newer | Reason::Deleted) if !keeps_versions => Need::Nothing,
            Self::Left(_) => Need::Copy,
        }
    }
}

/// All that the verdicts depend on, besides the name's history.
pub struct Situation<'a> {
    pub bucket: &'a BucketState,
    /// Whether a client has deleted the name since the restore.
    pub is_deleted: bool,
    /// The date of the restore, in microseconds since 1970.
    pub restored: u64,
    pub options: Options,
}

impl Situation<'_> {
    /// A verdict for each upload of the history.
    pub fn select(&self, history: &History) -> Vec<Verdict> {
        let mut verdicts: Vec<_> =
            history.found.iter().map(|found| self.verdict_alone(history, found)).collect();
        let keeps_versions = self.bucket.versioning.is_some_and(Versioning::keeps_versions);
        if keeps_versions {
            // A new version can only be added on top.
            let top = verdicts.iter().rposition(|it| *it == Verdict::Present).unwrap_or(0);
            for verdict in verdicts[..top].iter_mut().filter(|it| **it == Verdict::Write) {
                *verdict = Verdict::Left(Reason::Newer);
            }
        } else {
            choose_one(history, &mut verdicts);
        }
        verdicts
    }

    fn verdict_alone(&self, history: &History, found: &Found) -> Verdict {
        let revisions = &history.revisions;
        let is_copy = found.copies.is_some();
        let is_readable = history.readable().any(|entry| found.is_committed_as(entry));
        if !is_copy && (is_readable || found.is_back_in(revisions)) {
            return Verdict::Present;
        }
        if !is_copy && revisions.iter().any(|entry| found.is_committed_as(entry)) {
            return Verdict::Left(Reason::NotAdopted);
        }
        match &found.copies {
            Some(copies) if copies.returns_as.is_some() => return Verdict::Heals,
            Some(_) => return Verdict::Left(Reason::Copy),
            None => {}
        }
        match self.obstacle(history, found) {
            Some(reason) => Verdict::Left(reason),
            None => Verdict::Write,
        }
    }

    fn obstacle(&self, history: &History, found: &Found) -> Option<Reason> {
        if self.is_deleted || self.bucket.obstacle == Some(Reason::Deleted) {
            return Some(Reason::Deleted);
        }
        if let Some(flaw) = found.flaw.filter(|flaw| flaw.is_incomplete()) {
            return Some(flaw);
        }
        if history.revisions.iter().any(|entry| is_later(entry, history, found)) {
            return Some(Reason::Newer);
        }
        if history.revisions.iter().any(|entry| self.is_edited(entry)) {
            return Some(Reason::Edited);
        }
        if found.flaw.is_some() && history.is_earlier(found) {
            return Some(Reason::Abandoned);
        }
        if let Some(reason) = self.bucket.obstacle {
            return Some(reason);
        }
        let forbids_overwrite = self.bucket.versioning == Some(Versioning::Disabled);
        if forbids_overwrite && current(&history.revisions).is_some() {
            return Some(Reason::NoOverwrite);
        }
        if found.mark == EncryptionMark::Unknown {
            return Some(Reason::MaybeEncrypted);
        }
        // The chunks of an interrupted run would make an older version current.
        let doubt = history.doubt_about(found);
        doubt.filter(|doubt| *doubt == Reason::MaybeRepeated || !self.options.unknown_completion)
    }

    /// Whether a client has changed this revision since the restore, or has made it current.
    fn is_edited(&self, entry: &ObjectEntry) -> bool {
        let is_changed = entry.modified > entry.created && entry.modified >= self.restored;
        is_changed || entry.current_since.is_some_and(|since| since >= self.restored)
    }
}

/// Adds the uploads that were renamed after the restored state. Only their links remain, which lack the new name, so they
/// return under the old one. Older uploads do not: the metadata may have them under any name.
pub fn add_renamed(history: &mut History) {
    let History { path, times, found, revisions, .. } = history;
    let slot = ContainerId::of(&path.account, &path.container).slot();
    let mut renamed = Vec::new();
    for copy in found.iter().filter(|it| it.copies.as_ref().is_some_and(|it| it.slot == slot)) {
        let Some(source) = copy.source() else { continue };
        let is_source = |other: &Found| other.is_own_and_complete() && is_same_data(other, &source);
        let is_known = found.iter().any(is_source)
            || revisions.iter().any(|entry| source.is_committed_as(entry));
        let is_newer = times.state < source.time && source.time < times.restored;
        if is_newer && !is_known && source.is_own_and_complete() {
            renamed.push(source);
        }
    }
    found.extend(renamed);
    found.sort_by_key(|upload| (upload.time, upload.flaw.is_some()));
}

/// Re-encoding changes the id of an upload, but not the addresses of its bytes.
fn is_same_data(one: &Found, other: &Found) -> bool {
    let address = |found: &Found| Some(found.segments().first()?.blob.label.origin.address(0));
    one.id == other.id || address(one) == address(other)
}

/// Whether a client has written this revision after the upload.
fn is_later(entry: &ObjectEntry, history: &History, found: &Found) -> bool {
    entry.version.0 > found.time.min(history.times.restored) && !entry.content.is_of_put_back()
}

/// Leaves at most one write, for a bucket that keeps no versions. An upload of unknown completion may never have
/// replaced anything, so it takes only a free place, and makes no other data needless.
fn choose_one(history: &History, verdicts: &mut [Verdict]) {
    let is_placed = |verdict: Verdict| matches!(verdict, Verdict::Write | Verdict::Present);
    let is_whole = |at: &usize| is_placed(verdicts[*at]) && history.found[*at].flaw.is_none();
    let last_whole = (0..verdicts.len()).rfind(is_whole);
    let is_free = last_whole.is_none() && !history.readable().any(|entry| entry.latest);
    let last = verdicts.iter().rposition(|verdict| is_placed(*verdict));
    let chosen = if is_free { last } else { last_whole };
    for (index, verdict) in verdicts.iter_mut().enumerate() {
        match *verdict {
            Verdict::Present | Verdict::Heals | Verdict::Left(Reason::Copy) => {}
            _ if Some(index) < last_whole => *verdict = Verdict::Left(Reason::Overwritten),
            Verdict::Write if Some(index) != chosen => *verdict = Verdict::Left(Reason::Occupied),
            _ => {}
        }
    }
}

fn current(revisions: &[ObjectEntry]) -> Option<&ObjectEntry> {
    revisions.iter().find(|entry| entry.latest && !entry.marker)
}

/// The conditions under which the object is as these revisions show it. The state machine also rejects the write if a
/// client has deleted the object.
pub fn conditions_for(revisions: &[ObjectEntry]) -> Vec<Condition> {
    let Some(current) = current(revisions) else { return vec![Condition::Absent] };
    let mut conditions = vec![Condition::Latest(Precondition::Version(current.version))];
    // These notice an append or an edit. An expired version would never meet them.
    if current.delete_at.is_none() {
        conditions.push(Condition::Size(current.size));
        conditions.push(Condition::Modified(current.modified / 1_000_000));
    }
    conditions
}

/// The versions that the container's versioning removes when `count` new ones are written.
pub fn replaced_by(
    count: usize,
    revisions: &[ObjectEntry],
    versioning: Option<Versioning>,
) -> Vec<&ObjectEntry> {
    let versions = revisions.iter().filter(|entry| !entry.marker);
    let is_null = |entry: &ObjectEntry| !matches!(entry.id, Some(model::VersionId::Number(_)));
    match versioning {
        _ if count == 0 => Vec::new(),
        Some(Versioning::Suspended) => {
            versions.filter(|entry| entry.latest || is_null(entry)).take(1).collect()
        }
        Some(Versioning::Paused) => versions.filter(|entry| is_null(entry)).take(1).collect(),
        Some(Versioning::Newest(kept)) => {
            versions.skip((kept as usize).saturating_sub(count)).collect()
        }
        _ => Vec::new(),
    }
}
