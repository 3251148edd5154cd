//! A replica set that has no majority, while the directory has a leader.

use super::{RestoreAdvice, short_list};
use crate::{
    Kind, Problem,
    words::{SILENT_MEMBER, format_count, format_silent_node},
};
use model::{ClusterMap, MemberReport, NodeId, PartitionId, SetReport, SetsReport};
use std::collections::{BTreeMap, BTreeSet};

/// Ends the problem of each silent node of such a set.
const WITHOUT_MAJORITY: &str = ", and its replica set has no majority";

/// A replica set that has no majority.
#[derive(Debug, Clone)]
pub struct SetOutage {
    /// The partitions that it holds.
    pub partitions: BTreeSet<PartitionId>,
    pub(crate) members: BTreeSet<NodeId>,
    advice: RestoreAdvice,
}

/// What the cluster map does not say about the replica sets.
#[derive(Debug, Clone, Default)]
pub struct SetNames {
    /// Empty if the report could not be fetched.
    pub sets: SetsReport,
    /// Some buckets of each partition, as `ACCOUNT/BUCKET`.
    pub buckets: BTreeMap<PartitionId, Vec<String>>,
}

impl SetOutage {
    /// The sets that have no majority without the `silent` nodes.
    pub(crate) fn without(map: &ClusterMap, silent: &BTreeSet<NodeId>) -> Vec<Self> {
        let mut groups = Vec::<(BTreeSet<NodeId>, BTreeSet<PartitionId>)>::new();
        for partition in &map.partitions {
            let members = BTreeSet::from_iter(partition.members.iter().copied());
            if 2 * members.intersection(silent).count() < members.len().max(1) {
                continue;
            }
            // A partition that is changing its set lists the nodes of both.
            match groups.iter_mut().find(|(others, _)| !others.is_disjoint(&members)) {
                Some((others, partitions)) => {
                    others.extend(members);
                    partitions.insert(partition.id);
                }
                None => groups.push((members, [partition.id].into())),
            }
        }
        let outage = |(members, partitions): (BTreeSet<NodeId>, _)| {
            let nodes = map.nodes.iter().map(|node| SetNode {
                address: &node.address,
                is_member: members.contains(&node.id),
                is_working: !silent.contains(&node.id),
            });
            Self { advice: advice_for(nodes.collect()), members, partitions }
        };
        groups.into_iter().map(outage).collect()
    }

    /// The outages that these problems report.
    pub fn all(map: &ClusterMap, problems: &[Problem]) -> Vec<Self> {
        let silent_problems = || problems.iter().filter(|it| it.kind == Kind::NodeSilent);
        if !silent_problems().any(is_consequence) {
            return Vec::new();
        }
        let silent = map.nodes.iter().filter(|node| {
            let name = format!("metadata node {} ", node.address);
            silent_problems().any(|problem| problem.text.starts_with(&name))
        });
        Self::without(map, &silent.map(|node| node.id).collect())
    }

    /// Adds the sets' numbers and buckets to the problems that report outages.
    pub fn add_names(map: &ClusterMap, problems: &mut [Problem], names: &SetNames) {
        let outages = Self::all(map, problems);
        let unnamed = problems.iter_mut().filter(|problem| Self::is_reported_by(problem));
        for (problem, outage) in unnamed.zip(outages) {
            *problem = outage.problem(names);
        }
    }

    /// Whether a problem reports an outage.
    pub fn is_reported_by(problem: &Problem) -> bool {
        problem.kind == Kind::NoLeader && problem.text.contains(" has no majority")
    }

    /// The steps for a set without a majority, from the report on the nodes of all sets.
    pub fn steps_for<'a>(
        nodes: impl IntoIterator<Item = &'a MemberReport>,
        is_member: impl Fn(NodeId) -> bool,
    ) -> String {
        let voters = nodes.into_iter().filter(|node| node.votes).map(|node| SetNode {
            address: &node.member.address,
            is_member: is_member(node.member.id),
            is_working: node.trouble.as_deref() != Some(SILENT_MEMBER),
        });
        advice_for(voters.collect()).text()
    }

    pub(crate) fn problem(&self, names: &SetNames) -> Problem {
        let is_this_set = |set: &&SetReport| {
            set.nodes.iter().any(|node| self.members.contains(&node.member.id))
                && set.partitions.iter().any(|id| self.partitions.contains(id))
        };
        let set = match names.sets.sets.iter().find(is_this_set) {
            Some(set) => format!("replica set {}", set.set),
            None => "a replica set".to_owned(),
        };
        let buckets = self.partitions.iter().filter_map(|id| names.buckets.get(id)).flatten();
        let mut buckets = Vec::from_iter(buckets.cloned());
        buckets.sort();
        let examples = match buckets.is_empty() {
            true => String::new(),
            false => format!(", among them {}", short_list(&buckets)),
        };
        let text = format!(
            "{set} has no majority, so the buckets in its {} cannot be read or written{examples}; {}",
            format_count(self.partitions.len() as u64, "partition"),
            self.advice.text()
        );
        Problem { kind: Kind::NoLeader, text }
    }

    /// The next step, without a command.
    pub(crate) fn short_step(&self) -> String {
        self.advice.start_step()
    }
}

/// A node of the cluster, seen from one of its sets.
struct SetNode<'a> {
    address: &'a str,
    is_member: bool,
    is_working: bool,
}

/// A restore replaces all sets, so the nodes of the other sets are survivors too. The set's own come first.
fn advice_for(mut nodes: Vec<SetNode<'_>>) -> RestoreAdvice {
    nodes.sort_by_key(|node| (!node.is_member, node.address));
    let mut advice = RestoreAdvice::default();
    for node in nodes {
        let address = node.address.to_owned();
        // The empty node that waits to replace a member has that member's address.
        if node.is_working && !advice.missing.contains(&address) {
            advice.survivors.push(address);
        } else if node.is_member {
            advice.missing.push(address);
        }
    }
    advice
}

/// The problem of a silent node that cannot be replaced, because its set has no majority.
pub(crate) fn silent_member_text(address: &str) -> String {
    format_silent_node(address) + WITHOUT_MAJORITY
}

/// Whether a problem only repeats a part of an outage.
pub(crate) fn is_consequence(problem: &Problem) -> bool {
    problem.kind == Kind::NodeSilent && problem.text.ends_with(WITHOUT_MAJORITY)
}
