//! A replica set that has no majority, while the directory has a leader.

use super::{RestoreAdvice, SetOutage, short_list};
use crate::{Finding, status::released::is_silent_member, words::format_count};
use model::{ClusterMap, MemberReport, NodeId, PartitionId, SetId, SetReport, SetsReport};
use std::collections::{BTreeMap, BTreeSet};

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
    pub fn all(problems: &[Finding]) -> Vec<Self> {
        let outages = problems.iter().filter_map(|problem| match problem {
            Finding::SetWithoutMajority { outage, .. } => Some(outage.clone()),
            _ => None,
        });
        outages.collect()
    }

    /// The steps for a set without a majority, from the report on the nodes of all sets.
    pub fn steps_for<'a>(
        nodes: impl IntoIterator<Item = &'a MemberReport>,
        is_member: impl Fn(NodeId) -> bool,
    ) -> String {
        let voters = nodes.into_iter().filter(|node| node.votes).map(|node| SetNode {
            address: &node.address,
            is_member: is_member(node.id),
            is_working: !is_silent_member(node.trouble.as_deref()),
        });
        advice_for(voters.collect()).text()
    }

    /// The set's number, if the report has it.
    pub(crate) fn set_in(&self, report: &SetsReport) -> Option<SetId> {
        let is_this_set = |set: &&SetReport| {
            set.nodes.iter().any(|node| self.members.contains(&node.id))
                && set.partitions.iter().any(|id| self.partitions.contains(id))
        };
        report.sets.iter().find(is_this_set).map(|set| set.set)
    }

    /// The buckets of its partitions, sorted.
    pub(crate) fn buckets_in(&self, all: &BTreeMap<PartitionId, Vec<String>>) -> Vec<String> {
        let buckets = self.partitions.iter().filter_map(|id| all.get(id)).flatten();
        let mut buckets = Vec::from_iter(buckets.cloned());
        buckets.sort();
        buckets
    }

    pub(crate) fn text(&self, set: Option<SetId>, buckets: &[String]) -> String {
        let set = set.map_or("a replica set".to_owned(), |set| format!("replica set {set}"));
        let examples = match buckets {
            [] => String::new(),
            _ => format!(", among them {}", short_list(buckets)),
        };
        format!(
            "{set} has no majority, so the buckets in its {} cannot be read or written{examples}; {}",
            format_count(self.partitions.len() as u64, "partition"),
            self.advice.text()
        )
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
