//! The majorities that each partition needs in a cluster with several replica sets.
//!
//! The map lists a partition's intended voters, and each responding node says where it votes. A silent node counts as a
//! lost voter of every partition in which it could vote. So missing knowledge can only add objections.

use crate::{
    NodeStatus, Survey,
    voters::{SET_SIZES, has_sets, replica_of, votes_in},
};
use model::{NodeId, Partition, PartitionId, SetId, SetsReport};
use std::collections::{BTreeMap, BTreeSet};

/// The voters of the partitions of a cluster with several replica sets.
pub(crate) struct Quorums<'a> {
    survey: &'a Survey,
    /// Empty without a report of the sets. A node never changes its set, so an older report is still right.
    set_of: BTreeMap<NodeId, SetId>,
    silent: BTreeSet<NodeId>,
    /// The nodes that the map lists for any partition.
    listed: BTreeSet<NodeId>,
}

impl<'a> Quorums<'a> {
    /// Returns `None` if the cluster has one set. `report` may be empty.
    pub fn new(survey: &'a Survey, report: &SetsReport) -> Option<Self> {
        if report.sets.len() < 2 && !has_sets(&survey.map, &survey.nodes) {
            return None;
        }
        let mut set_of = BTreeMap::new();
        for set in &report.sets {
            set_of.extend(set.nodes.iter().map(|node| (node.id, set.set)));
        }
        let mut silent: BTreeSet<_> = survey.map.nodes.iter().map(|node| node.id).collect();
        silent.retain(|id| survey.nodes.iter().all(|status| status.id != *id));
        let listed = survey.map.partitions.iter().flat_map(|partition| &partition.members);
        Some(Self { survey, set_of, silent, listed: listed.copied().collect() })
    }

    /// The groups of nodes in each of which a partition needs a majority.
    pub fn voter_sets(&self, id: PartitionId) -> Vec<BTreeSet<NodeId>> {
        match self.survey.map.partitions.iter().find(|partition| partition.id == id) {
            Some(partition) => self.data_voters(partition),
            None => vec![self.directory_voters()],
        }
    }

    /// The same for all partitions together.
    pub fn all_voter_sets(&self) -> BTreeSet<BTreeSet<NodeId>> {
        let partitions = self.survey.map.partitions.iter();
        let data = partitions.flat_map(|partition| self.data_voters(partition));
        data.chain([self.directory_voters()]).collect()
    }

    /// The nodes that vote in the directory, and the silent nodes that could.
    pub fn directory_voters(&self) -> BTreeSet<NodeId> {
        let voting = || self.voting_in(PartitionId::DIRECTORY);
        let is_outside_first_set = |partition: &Partition| {
            let is_holder = |node: &NodeStatus| {
                partition.members.contains(&node.id) || replica_of(node, partition.id).is_some()
            };
            voting().next().is_some() && !voting().any(is_holder)
        };
        let could_vote =
            |id: &NodeId| match self.set_of.get(id) {
                Some(set) => *set == SetId::FIRST,
                None => !self.survey.map.partitions.iter().any(|partition| {
                    partition.members.contains(id) && is_outside_first_set(partition)
                }),
            };
        let silent = self.silent.iter().copied().filter(could_vote);
        voting().map(|node| node.id).chain(silent).collect()
    }

    fn data_voters(&self, partition: &Partition) -> Vec<BTreeSet<NodeId>> {
        let mut groups = Vec::new();
        for intended in self.split_by_set(&partition.members) {
            // A node that is being replaced may still vote, though the map no longer lists it.
            let set = intended.first().and_then(|id| self.set_of.get(id));
            let could_vote = |id: &NodeId| match (set, self.set_of.get(id)) {
                (Some(set), Some(other)) => set == other,
                _ => !self.listed.contains(id),
            };
            let silent = self.silent.iter().copied().filter(could_vote);
            groups.push(intended.iter().copied().chain(silent).collect());
        }
        // Voters that the map does not list prove a change of which nothing else is known.
        let is_unlisted = |id: &NodeId| !partition.members.contains(id);
        let voting = self.voting_in(partition.id).map(|node| node.id);
        let mut unlisted: BTreeSet<_> = voting.filter(is_unlisted).collect();
        if !unlisted.is_empty() {
            unlisted.extend(self.silent.iter().copied().filter(is_unlisted));
            groups.push(unlisted);
        }
        groups
    }

    /// While a partition changes its set, the map lists the old voters and then the new. Without a report, eight
    /// members can be divided in two ways, and both count.
    fn split_by_set<'m>(&self, members: &'m [NodeId]) -> Vec<&'m [NodeId]> {
        let mut parts = Vec::new();
        for size in SET_SIZES {
            let Some((old, new)) = members.split_at_checked(size) else { continue };
            let old_set = old.last().and_then(|id| self.set_of.get(id));
            let new_set = new.first().and_then(|id| self.set_of.get(id));
            let cuts_a_set = old_set.is_some() && old_set == new_set;
            if SET_SIZES.contains(&new.len()) && !cuts_a_set {
                parts.extend([old, new]);
            }
        }
        if parts.is_empty() { vec![members] } else { parts }
    }

    fn voting_in(&self, id: PartitionId) -> impl Iterator<Item = &NodeStatus> {
        self.survey.nodes.iter().filter(move |node| votes_in(node, id))
    }
}

/// The partitions whose voters are changing, or about to change, in a way that could need the `stopping` nodes.
pub(crate) fn changing_partitions(
    report: &SetsReport,
    stopping: &BTreeSet<NodeId>,
) -> BTreeSet<PartitionId> {
    let mut partitions = BTreeSet::new();
    for set in &report.sets {
        let voters = || set.nodes.iter().filter(|node| node.votes);
        let stopped = voters().filter(|node| stopping.contains(&node.id)).count();
        let is_affected = set.nodes.iter().any(|node| stopping.contains(&node.id));
        let is_unsettled = is_affected && set.changed < set.groups;
        if is_unsettled {
            partitions.extend(set.partitions.iter().copied());
            partitions.extend((set.set == SetId::FIRST).then_some(PartitionId::DIRECTORY));
        }
        if is_unsettled || 2 * stopped > voters().count() {
            let arriving = report.moves.iter().filter(|moving| moving.to == set.set);
            partitions.extend(arriving.map(|moving| moving.partition));
        }
    }
    partitions
}
