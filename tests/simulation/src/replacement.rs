//! Detects the progress of a metadata node's replacement from the replicas' state stores.

use crate::{
    cluster::Cluster, invariant::convergence::partitions, network::address, raft_group::Group,
};
use kvstore::{MemoryStore, Store};

/// The steps of a membership change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The new node has created its data directory.
    Started,
    /// The directory lists the new node, but no Raft group includes it.
    Joined,
    /// The new node is a learner in a group, and has not caught up.
    Learner,
    /// The new node has caught up in all groups, but the target voter set is unchanged.
    CaughtUp,
    /// The target voter set includes the new node, but no group has changed.
    Goal,
    /// The directory's group is in joint consensus.
    Joint,
    /// All groups have the target voter set, but the directory still lists the leaving node.
    Uniform,
}

impl Step {
    /// All steps, in order.
    pub const ALL: [Self; 7] = {
        use Step::*;
        [Started, Joined, Learner, CaughtUp, Goal, Joint, Uniform]
    };
}

/// The role of the node that crashes during a replacement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Victim {
    /// The new node.
    Joiner,
    /// The directory's leader, which may also be the leaving node.
    Leader,
    /// An old voter that stays, and does not lead the directory.
    Follower,
    /// The node that is replaced.
    Leaver,
}

impl Victim {
    /// All roles.
    pub const ALL: [Self; 4] = [Self::Joiner, Self::Leader, Self::Follower, Self::Leaver];
}

/// A replacement, by the names of the two machines.
pub struct Replacement {
    /// The new node.
    pub joiner: String,
    /// The node that is replaced.
    pub leaver: String,
}

impl Replacement {
    /// The current step, or `None` between two steps.
    pub fn step(&self, cluster: &Cluster<'_>) -> Option<Step> {
        let (joiner, leaver) = (address(&self.joiner), address(&self.leaver));
        let joiner_stores = cluster.machine(&self.joiner).stores()?.all();
        let (members, groups) = newest_membership(cluster)?;
        let Ok(id) = members.find_by_name(&joiner).map(|member| member.id) else {
            return (!joiner_stores.is_empty()).then_some(Step::Started);
        };
        let includes_joiner = |group: &Group| group.nodes.contains_key(&id.0);
        let has_caught_up = |store: &MemoryStore| {
            Group::of(&*store.snapshot()).is_some_and(|group| includes_joiner(&group))
        };
        let voter_sets =
            |group: &Group| group.voter_sets.iter().filter(|voters| voters.contains(&id.0)).count();
        if !groups.iter().any(includes_joiner) {
            Some(Step::Joined)
        } else if !joiner_stores.iter().all(|(_, store)| has_caught_up(store)) {
            Some(Step::Learner)
        } else if !members.voters.contains(&id) {
            Some(Step::CaughtUp)
        } else if groups.iter().all(|group| voter_sets(group) == 0) {
            Some(Step::Goal)
        } else if groups[0].voter_sets.len() == 2 {
            Some(Step::Joint)
        } else {
            let is_uniform = groups.iter().all(|group| voter_sets(group) == group.voter_sets.len());
            (is_uniform && members.find_by_name(&leaver).is_ok()).then_some(Step::Uniform)
        }
    }

    /// The machine that currently has a role.
    pub fn machine(&self, victim: Victim, cluster: &Cluster<'_>) -> Option<String> {
        let (_, groups) = newest_membership(cluster)?;
        let leads = |name: &String| groups[0].leader() == Some(name.as_str());
        let mut names = cluster.metas().into_iter().map(|machine| machine.name().to_owned());
        match victim {
            Victim::Joiner => Some(self.joiner.clone()),
            Victim::Leader => names.find(leads),
            Victim::Follower => {
                names.find(|name| !leads(name) && ![&self.joiner, &self.leaver].contains(&name))
            }
            Victim::Leaver => Some(self.leaver.clone()),
        }
    }
}

/// Reads the directory's members and all Raft groups, the directory's first, from the most up-to-date replicas.
fn newest_membership(cluster: &Cluster<'_>) -> Option<(model::Members, Vec<Group>)> {
    let (metas, mut members, mut groups) = (cluster.metas(), None, Vec::new());
    for replicas in partitions(&metas).values() {
        let read =
            replicas.iter().filter_map(|(_, store)| Some((Group::of(&*store.snapshot())?, store)));
        let (group, store) = read.max_by_key(|(group, _)| group.last.index)?;
        if groups.is_empty() {
            members = state::read::members(&*store.snapshot()).ok();
        }
        groups.push(group);
    }
    Some((members?, groups))
}
