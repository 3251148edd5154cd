//! What a restore takes from where, and what it loses.

use super::{choice::Selection, evidence::Evidence};
use diagnosis::words::format_count;
use logging::printable;
use model::{ClusterId, PartitionId, SetId};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// How many names a sentence lists.
const MAX_NAMES: usize = 10;

/// The source of a partition that starts empty.
const NO_SOURCE: &str = "no source";

/// The state that each partition gets.
#[derive(Debug, Clone, Serialize)]
pub struct Plan {
    pub cluster: ClusterId,
    /// By number. The first is the directory, which holds the users and their keys.
    pub partitions: Vec<PartitionPlan>,
    /// The reasons for a refusal that the operator has overruled.
    pub accepted: Vec<String>,
    pub warnings: Vec<String>,
}

/// The state that one partition gets. Times are microseconds since 1970.
#[derive(Debug, Clone, Serialize)]
pub struct PartitionPlan {
    pub partition: PartitionId,
    /// The replica set that had the partition.
    pub set: SetId,
    /// Where the state comes from, in words.
    pub source: String,
    /// When the backup started, or the date of the last change. 0 if the partition starts empty.
    pub time: u64,
    /// The state has every change that was acknowledged before this time. 0 if no such time is known.
    pub complete_until: u64,
    /// Whether the state has all that a majority of the nodes' directories has. It then has all later changes too,
    /// unless those directories were rolled back together.
    pub is_current: bool,
    /// The buckets that the state knows, each as `ACCOUNT/BUCKET`.
    pub buckets: Vec<String>,
}

impl Plan {
    pub(super) fn new(evidence: &Evidence, selection: &Selection, warnings: Vec<String>) -> Self {
        let summary = &evidence.candidates[selection.directory].summary;
        let partitions = (0..=summary.partitions).map(PartitionId).map(|id| {
            let choice = selection.partitions.get(&id);
            let source = choice.map(|choice| &evidence.candidates[choice.source]);
            let state = source.and_then(|source| source.state(id));
            let times = choice.map(|choice| choice.times).unwrap_or_default();
            PartitionPlan {
                partition: id,
                set: summary.directory.layout.assignment(id).voting().set,
                source: source.map_or(NO_SOURCE.to_owned(), |source| source.name.clone()),
                time: times.time,
                complete_until: times.complete_until,
                is_current: choice.is_some_and(|choice| choice.is_current),
                buckets: state.map(|state| state.buckets.clone()).unwrap_or_default(),
            }
        });
        let partitions = partitions.collect();
        Self { cluster: summary.cluster, partitions, accepted: Vec::new(), warnings }
    }

    /// Whether changes of users, keys and their policies may be lost.
    pub fn rights_go_back(&self) -> bool {
        !self.partitions.first().is_some_and(|directory| directory.is_current)
    }

    /// A paragraph for the current partitions, one for each other source, and the warnings.
    pub fn text(&self) -> String {
        let mut times = BTreeMap::<_, BTreeSet<_>>::new();
        for partition in &self.partitions {
            times.entry(&partition.source).or_default().insert(partition.time);
        }
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for partition in &self.partitions {
            // An offline backup may have sets of very different ages.
            let set = (times[&partition.source].len() > 1).then_some(partition.set);
            let group = (!partition.is_current).then_some((&partition.source, set));
            groups.entry(group).or_default().push(partition);
        }
        let has_sets = self.partitions.iter().any(|partition| partition.set != SetId::FIRST);
        let mut lines = Vec::from_iter(groups.values().map(|group| paragraph(group, has_sets)));
        lines.push(match self.partitions.first().filter(|_| self.rights_go_back()) {
            Some(directory) => format!(
                "warning: users and keys go back to {}. Users and access keys that were deleted \
                 since then may work again; newer policies, Denies and KMS keys may be lost. \
                 Repeat those changes, or run `cairn apply FILE`, before clients connect",
                date(directory.complete_until)
            ),
            None => "Users and keys do not go back, unless the directories are older copies: then \
                     deleted users and access keys work again."
                .to_owned(),
        });
        let warnings = self.warnings.iter().chain(&self.accepted);
        lines.extend(warnings.map(|warning| format!("warning: {warning}")));
        lines.join("\n")
    }
}

fn paragraph(group: &[&PartitionPlan], has_sets: bool) -> String {
    let sources = BTreeSet::from_iter(group.iter().map(|partition| partition.source.clone()));
    let sources = bounded_list(&Vec::from_iter(sources));
    let sets = BTreeSet::from_iter(group.iter().map(|partition| partition.set));
    let sets = bounded_list(&Vec::from_iter(sets.iter().map(|set| format!("set {set}"))));
    let sets = if has_sets { format!(" ({sets})") } else { String::new() };
    if group.iter().all(|partition| partition.time == 0) {
        return format!(
            "Empty{sets}, for lack of a source:\n  {}\n  Their buckets, settings and locks are lost. \
             The recovery then puts back the objects that the volumes have.",
            format_count(group.len() as u64, "partition")
        );
    }
    let mut buckets =
        Vec::from_iter(group.iter().flat_map(|it| &it.buckets).map(|it| printable(it)));
    buckets.sort();
    let buckets = match buckets.len() {
        0 => "no bucket".to_owned(),
        count => format!("{}: {}", format_count(count as u64, "bucket"), bounded_list(&buckets)),
    };
    if group.iter().all(|partition| partition.is_current) {
        let last_change = date(group.iter().map(|partition| partition.time).max().unwrap_or(0));
        return format!(
            "As of the last change at {last_change}{sets}, from {sources}:\n  {buckets}\n  These \
             directories have all that was acknowledged until then. If the cluster ran longer, \
             they are older copies, such as snapshots, and lack the later changes."
        );
    }
    let time = date(group.iter().map(|partition| partition.complete_until).min().unwrap_or(0));
    let text = format!(
        "As of {time}{sets}, from {sources}:\n  {buckets}\n  Later changes of their objects, \
         settings and policies may be lost, and buckets that were created later are unknown. The \
         quotas, Swift ACLs and temporary URL keys of accounts may go back too."
    );
    // A node proves its state only until the last change of its idlest partition.
    let last_change = date(group.iter().map(|partition| partition.time).max().unwrap_or(0));
    if last_change == time {
        return text;
    }
    format!("{text} The source may have some changes until {last_change}.")
}

/// Microseconds since 1970 as `2026-01-31T12:00:00Z`.
pub(super) fn date(micros: u64) -> String {
    match micros / 1_000_000 {
        0 => "an unknown time".to_owned(),
        seconds => s3::time::iso(seconds).replace(".000Z", "Z"),
    }
}

/// The first names with commas between them, and the number of the others.
pub(super) fn bounded_list(names: &[String]) -> String {
    match names.split_at_checked(MAX_NAMES) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
