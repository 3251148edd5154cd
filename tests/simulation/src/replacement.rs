//! The replacement of a metadata node, as the state stores of the replicas show it.

use crate::{cluster::Cluster, invariant::converges::partitions, network::address};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use store::{MemoryStore, Store};

/// Keys under which a replica writes its last applied entry, and its last applied membership.
const APPLIED_KEY: &[u8] = &[0, 1];
const MEMBERSHIP_KEY: &[u8] = &[0, 2];

/// The steps of a change of members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The joiner has made its data directory.
    Started,
    /// The directory names it, and no group does.
    Joined,
    /// It is a learner of a group, and has not caught up.
    Learner,
    /// It has caught up in all groups, and the goal is the old one.
    CaughtUp,
    /// The goal names it, and no group has changed.
    Goal,
    /// The directory's group has both sets of voters.
    Joint,
    /// All groups have reached the goal, and the directory still names the leaving node.
    Uniform,
}

impl Step {
    /// All, in their order.
    pub const ALL: [Self; 7] = {
        use Step::*;
        [Started, Joined, Learner, CaughtUp, Goal, Joint, Uniform]
    };
}

/// The part of a node in a replacement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Victim {
    /// The new node.
    Joiner,
    /// The directory's leader. It may be the leaving node too.
    Leader,
    /// An old voter that stays, and does not lead the directory.
    Follower,
    /// The node that is replaced.
    Leaver,
}

impl Victim {
    /// All.
    pub const ALL: [Self; 4] = [Self::Joiner, Self::Leader, Self::Follower, Self::Leaver];
}

/// The names of the two machines.
pub struct Replacement {
    /// The new node.
    pub joiner: String,
    /// The node that is replaced.
    pub leaver: String,
}

impl Replacement {
    /// The step that it is at; none between two steps.
    pub fn step(&self, cluster: &Cluster<'_>) -> Option<Step> {
        let (joiner, leaver) = (address(&self.joiner), address(&self.leaver));
        let own = cluster.machine(&self.joiner).stores()?.all();
        let (members, groups) = newest(cluster)?;
        let Ok(id) = members.named(&joiner).map(|it| it.id) else {
            return (!own.is_empty()).then_some(Step::Started);
        };
        let knows = |group: &Group| group.nodes.contains_key(&id.0);
        let has_caught_up = |store| Group::of(store).is_some_and(|it| knows(&it));
        let halves = |group: &Group| group.halves.iter().filter(|it| it.contains(&id.0)).count();
        if !groups.iter().any(knows) {
            Some(Step::Joined)
        } else if !own.iter().all(|(_, store)| has_caught_up(store)) {
            Some(Step::Learner)
        } else if !members.voters.contains(&id) {
            Some(Step::CaughtUp)
        } else if groups.iter().all(|it| halves(it) == 0) {
            Some(Step::Goal)
        } else if groups[0].halves.len() == 2 {
            Some(Step::Joint)
        } else {
            let is_uniform = groups.iter().all(|it| halves(it) == it.halves.len());
            (is_uniform && members.named(&leaver).is_ok()).then_some(Step::Uniform)
        }
    }

    /// The machine that has a part now.
    pub fn machine(&self, victim: Victim, cluster: &Cluster<'_>) -> Option<String> {
        let (_, groups) = newest(cluster)?;
        let leads =
            |name: &String| groups[0].nodes.get(&groups[0].last.leader) == Some(&address(name));
        let mut names = cluster.metas().into_iter().map(|it| it.name().to_owned());
        match victim {
            Victim::Joiner => Some(self.joiner.clone()),
            Victim::Leader => names.find(leads),
            Victim::Follower => {
                names.find(|it| !leads(it) && ![&self.joiner, &self.leaver].contains(&it))
            }
            Victim::Leaver => Some(self.leaver.clone()),
        }
    }
}

/// The directory's members and all groups, the directory's first, by the replicas that have applied most.
fn newest(cluster: &Cluster<'_>) -> Option<(model::Members, Vec<Group>)> {
    let (metas, mut members, mut groups) = (cluster.metas(), None, Vec::new());
    for replicas in partitions(&metas).values() {
        let read = replicas.iter().filter_map(|(_, store)| Some((Group::of(store)?, store)));
        let (group, store) = read.max_by_key(|(group, _)| group.last.index)?;
        if groups.is_empty() {
            members = state::read::members(&*store.snapshot()).ok();
        }
        groups.push(group);
    }
    Some((members?, groups))
}

/// The id of a log entry, as the consensus library encodes it.
#[derive(Deserialize)]
struct LogId {
    _term: u64,
    leader: u64,
    index: u64,
}

/// A group, as far as one replica has applied its log.
struct Group {
    last: LogId,
    /// One set of voters; two during a change.
    halves: Vec<BTreeSet<u64>>,
    /// The addresses of voters and learners.
    nodes: BTreeMap<u64, String>,
}

impl Group {
    fn of(store: &MemoryStore) -> Option<Self> {
        let view = store.snapshot();
        let last = postcard::from_bytes(&view.get(APPLIED_KEY).ok()??).ok()?;
        let (_, halves, nodes): (Option<LogId>, _, _) =
            postcard::from_bytes(&view.get(MEMBERSHIP_KEY).ok()??).ok()?;
        Some(Self { last, halves, nodes })
    }
}
