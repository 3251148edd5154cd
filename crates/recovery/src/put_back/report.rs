//! The plan and the result of `cairn recovery put-back`.

use super::{
    Work,
    bucket::BucketState,
    select::{Verdict, replaced_by},
};
use crate::salvage::{
    Listed, ObjectPath, Reason, SalvageSummary, encrypted::stand_in_text, reason::list_text,
    survey::History,
};
use diagnosis::words::{format_bytes, format_count, format_number};
use logging::printable;
use model::Version;
use serde::Serialize;

/// The text of a plan names at most this many objects of each kind.
const NAMES_IN_PLAN: usize = 10;

/// What would be put back.
#[derive(Default, Serialize)]
pub struct Plan {
    /// The uploads that become versions in their own buckets.
    pub objects: u64,
    pub bytes: u64,
    /// The unreadable versions that get their data back from a copy, as after a rename.
    pub healed: u64,
    /// Those of the uploads whose completion is unknown.
    pub unknown_completion: Vec<Listed>,
    /// The versions that they remove, as any write to these buckets would. A locked version stays.
    pub replaced: Vec<Replacement>,
    /// The buckets that are created, as `ACCOUNT/BUCKET`.
    pub new_buckets: Vec<String>,
    /// The uploads that are in their buckets already.
    pub present: u64,
    /// All other uploads.
    pub left: Vec<Listed>,
    /// How many of them are copied into a new bucket.
    pub set_aside: u64,
    #[serde(skip)]
    pub(super) work: Option<Work>,
}

/// A version that a salvaged upload removes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Replacement {
    #[serde(flatten)]
    pub path: ObjectPath,
    pub version: Version,
}

impl Plan {
    pub(super) fn add(&mut self, history: &History, verdicts: &[Verdict], bucket: &BucketState) {
        let mut count = 0;
        for (found, verdict) in history.found.iter().zip(verdicts) {
            match *verdict {
                Verdict::Write => {
                    count += 1;
                    self.objects += 1;
                    self.bytes += found.size();
                    let doubt = history.doubt_about(found);
                    self.unknown_completion.extend(doubt.map(|doubt| found.listed(doubt, None)));
                }
                Verdict::Present => self.present += 1,
                Verdict::Heals | Verdict::Left(Reason::Copy) => {
                    self.left.extend(found.listed_copies(None));
                }
                Verdict::Left(reason) => self.left.push(found.listed(reason, None)),
            }
        }
        for entry in replaced_by(count, &history.revisions, bucket.versioning) {
            self.replaced.push(Replacement { path: history.path.clone(), version: entry.version });
        }
    }

    /// Whether the plan writes nothing.
    pub fn is_empty(&self) -> bool {
        self.objects == 0 && self.healed == 0 && self.set_aside == 0
    }

    /// Whether the plan leaves uploads that return on request.
    pub fn leaves_unknown_completion(&self) -> bool {
        has_unknown_completion(&self.left)
    }

    /// The plan for people.
    pub fn text(&self) -> String {
        let mut text = format!(
            "{}, {}, can be put back\n",
            format_count(self.objects, "object"),
            format_bytes(self.bytes)
        );
        if self.objects > 0 {
            text += &self.consequences();
        }
        text += &healed_text(self.healed, "can be");
        text += &present_text(self.present);
        if !self.left.is_empty() {
            text += &format!("These are not put back:\n{}", list_text(&self.left, NAMES_IN_PLAN));
        }
        if self.set_aside > 0 {
            text += &format!(
                "The data of {} of them goes into a new private bucket of each account, unless the \
                 listed source keeps the same bytes.\n",
                format_number(self.set_aside)
            );
        }
        if self.leaves_unknown_completion() {
            text += "--unknown-completion puts those of unknown completion back too. Decide now: they \
                     cannot be inserted below a later version.\n";
        }
        text
    }

    fn consequences(&self) -> String {
        let mut text = String::from(
            "Objects that were deleted may return, and so may an upload that failed at its very end.\n\
             They return with new version IDs, without their locks, tags, ACLs and user metadata; a bucket's \
             default retention begins anew.\n\
             Empty objects, and small ones that were not packed yet, have left no chunks and cannot return.\n\
             The restored policies decide who reads them: first set again any Deny that was newer.\n",
        );
        if !self.replaced.is_empty() {
            text += &format!(
                "{} will be deleted for good, because the buckets do not keep every version; turn \
                 versioning on first to keep them:\n",
                format_count(self.replaced.len() as u64, "older version")
            );
            text += &names(self.replaced.iter().map(|replaced| replaced.path.to_string()));
        }
        if !self.new_buckets.is_empty() {
            text += &format!(
                "{} will be created, private and without the former settings:\n",
                format_count(self.new_buckets.len() as u64, "bucket")
            );
            text += &names(self.new_buckets.iter().cloned());
        }
        if !self.unknown_completion.is_empty() {
            let list = list_text(&self.unknown_completion, NAMES_IN_PLAN);
            text += &format!("These return on request, and may be cut short or unwanted:\n{list}");
        }
        text
    }
}

fn healed_text(healed: u64, when: &str) -> String {
    if healed == 0 {
        return String::new();
    }
    let versions = format_count(healed, "unreadable version");
    format!("{versions} {when} healed with the data of renamed objects or copies\n")
}

fn present_text(present: u64) -> String {
    if present == 0 {
        return String::new();
    }
    format!("{} in their buckets already\n", format_number(present))
}

fn names(names: impl ExactSizeIterator<Item = String>) -> String {
    let more = names.len().saturating_sub(NAMES_IN_PLAN);
    let mut text: String =
        names.take(NAMES_IN_PLAN).map(|name| ["  ", &printable(&name), "\n"].concat()).collect();
    if more > 0 {
        text += &format!("  and {more} more; --json lists all\n");
    }
    text
}

fn has_unknown_completion(entries: &[Listed]) -> bool {
    entries.iter().any(|entry| entry.reason.is_unknown_completion())
}

/// What was put back.
#[derive(Default, Serialize)]
pub struct Report {
    /// The versions that were written.
    pub objects: u64,
    pub bytes: u64,
    /// The versions that got their data back from a copy.
    pub healed: u64,
    /// The uploads of unknown completion that the plan had on request.
    pub unknown_completion: Vec<Listed>,
    /// As in the [`Plan`].
    pub replaced: Vec<Replacement>,
    pub present: u64,
    /// The uploads that the plan leaves, and those that could not be written.
    pub left: Vec<Listed>,
    /// The copies of those that this run has made in a new bucket.
    pub set_aside: Option<SalvageSummary>,
    /// The disabled KMS keys that stand in for keys that the metadata lacks, as `ACCOUNT:NAME`.
    pub stand_in_keys: Vec<String>,
}

impl Report {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            unknown_completion: plan.unknown_completion.clone(),
            replaced: plan.replaced.clone(),
            present: plan.present,
            left: plan.left.clone(),
            ..Self::default()
        }
    }

    pub(super) fn add(&mut self, outcome: Result<u64, Listed>) {
        match outcome {
            Ok(bytes) => {
                self.objects += 1;
                self.bytes += bytes;
            }
            Err(entry) => self.left.push(entry),
        }
    }

    /// The number of objects that a repeated run may put back.
    pub fn failed(&self) -> u64 {
        let unwritten = self.left.iter().filter(|entry| entry.reason == Reason::Failed).count();
        unwritten as u64 + self.set_aside.as_ref().map_or(0, |copies| copies.failed)
    }

    /// Why the run counts as failed, if it does. An object that a client has since removed is no loss.
    pub fn failure(&self) -> Option<String> {
        if self.failed() > 0 {
            return Some(format!(
                "{} could not be written: fix the cause, and repeat the command",
                format_count(self.failed(), "object")
            ));
        }
        let missed = self.left.iter().filter(|entry| !entry.reason.is_superseded()).count() as u64;
        let overwritten = self.left.iter().filter(|entry| entry.reason == Reason::Overwritten);
        let copies = self.set_aside.as_ref().map_or(0, |copies| copies.objects);
        let missed = missed.max(copies.saturating_sub(overwritten.count() as u64));
        (missed > 0)
            .then(|| format!("{} did not return: see the list", format_count(missed, "object")))
    }

    /// The result for people. `with_options` completes an advised command.
    pub fn text(&self, with_options: &dyn Fn(&str) -> String) -> String {
        let mut text = format!(
            "put back {}, {}\n",
            format_count(self.objects, "object"),
            format_bytes(self.bytes)
        );
        text += &healed_text(self.healed, "now");
        text += &present_text(self.present);
        text += &stand_in_text(&self.stand_in_keys);
        if !self.unknown_completion.is_empty() {
            let list = list_text(&self.unknown_completion, usize::MAX);
            text += &format!("Have their owners check these:\n{list}");
        }
        if self.left.is_empty() {
            return text;
        }
        text += &format!("These were not put back:\n{}", list_text(&self.left, usize::MAX));
        if let Some(copies) = self.set_aside.as_ref().filter(|copies| !copies.accounts.is_empty()) {
            text += &copies.place_text();
        }
        if has_unknown_completion(&self.left) {
            let command = with_options("cairn recovery put-back --unknown-completion");
            text += &format!(
                "Until the recovery is finished, `{command}` puts back those of unknown completion.\n"
            );
        }
        if self.failed() > 0 {
            let command = with_options("cairn recovery claim found");
            text += &format!(
                "If the failures remain, `{command}` copies all that is readable into new private buckets.\n"
            );
        }
        text
    }
}
