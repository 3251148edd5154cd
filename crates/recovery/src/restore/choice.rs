//! Chooses the newest state of each partition: by generation, and then by position in the partition's log.

use super::evidence::{Candidate, Kind};
use meta::backup::{LogPosition, Replica, StateTimes, Voter};
use model::{PartitionId, SetLayout, clock::is_future};
use std::{cmp::Reverse, collections::BTreeMap};

/// The chosen states. Sources are indexes of candidates.
#[derive(Debug)]
pub(super) struct Selection {
    /// The source of the directory.
    pub directory: usize,
    /// Lacks the partitions that no source has.
    pub partitions: BTreeMap<PartitionId, Choice>,
    /// The candidates of the newest generation. Each restore has its own logs, so no other is used.
    pub usable: Vec<usize>,
    /// The usable directories that are older copies, with the reason.
    pub outdated: BTreeMap<usize, String>,
}

#[derive(Debug)]
pub(super) struct Choice {
    pub source: usize,
    pub times: StateTimes,
    /// Whether the source dates the state later than now, so that its real age is unknown.
    pub is_from_future: bool,
    /// Whether the directories of so many voters are here that the state has every acknowledged change.
    pub is_current: bool,
    /// Whether the source is a node's replica that was in service.
    pub is_survivor: bool,
}

impl Selection {
    /// The times by which a partition is compared with the others. An idle partition's last entry is minutes old,
    /// although it has missed nothing. So the replicas of one node have one age, as the partitions of a backup have,
    /// and a current directory is as new as any survivor.
    pub fn aligned_times(&self, id: PartitionId, choice: &Choice) -> StateTimes {
        let reaches_all = id == PartitionId::DIRECTORY && choice.is_current;
        let is_peer = |other: &&Choice| {
            choice.is_survivor
                && other.is_survivor
                && (reaches_all || other.source == choice.source)
        };
        let latest = self.partitions.values().filter(is_peer).map(|other| other.times.time).max();
        StateTimes { time: latest.unwrap_or(choice.times.time), ..choice.times }
    }
}

/// `None` if there is no candidate.
pub(super) fn select(candidates: &[Candidate], now: u64) -> Option<Selection> {
    let generation = |index: usize| candidates[index].summary.directory.generation;
    let newest = (0..candidates.len()).map(generation).max()?;
    let usable = Vec::from_iter((0..candidates.len()).filter(|index| generation(*index) == newest));
    let outdated =
        usable.iter().filter_map(|index| Some((*index, candidates[*index].outdated.clone()?)));
    let mut chooser = Chooser { candidates, outdated: outdated.collect(), usable, now };
    let directory = chooser.newest(PartitionId::DIRECTORY, |_| true)?;
    let summary = &candidates[directory].summary;
    let all = (0..=summary.partitions).map(PartitionId);
    for id in all.clone() {
        chooser.mark_overtaken_nodes(id);
    }
    let layout = &summary.directory.layout;
    let mut partitions: BTreeMap<_, _> =
        all.filter_map(|id| Some((id, chooser.choose(id, layout)?))).collect();
    if summary.directory.was_rolled_back {
        for choice in partitions.values_mut() {
            choice.is_current = false;
            choice.times.complete_until = 0;
        }
    }
    Some(Selection {
        directory: partitions.get(&PartitionId::DIRECTORY)?.source,
        partitions,
        usable: chooser.usable,
        outdated: chooser.outdated,
    })
}

/// Whether a replica belongs to the set that has the partition, or to a later one. A move leaves replicas that look
/// intact, but are half copied or no longer get changes.
pub(super) fn is_in_service(replica: &Replica, id: PartitionId, layout: &SetLayout) -> bool {
    // The log of a move's source may end with the entry that removes the source.
    let has_handed_over =
        replica.voters.iter().flatten().any(|voter| voter.incarnation > replica.incarnation);
    replica.incarnation >= layout.assignment(id).home.incarnation
        && (replica.is_member || has_handed_over)
}

struct Chooser<'a> {
    candidates: &'a [Candidate],
    usable: Vec<usize>,
    outdated: BTreeMap<usize, String>,
    now: u64,
}

impl Chooser<'_> {
    fn choose(&self, id: PartitionId, layout: &SetLayout) -> Option<Choice> {
        let newest = self.newest(id, |_| true)?;
        let current = self.newest_node_with_quorum(id).filter(|node| {
            let replica = self.replica(*node, id);
            replica.is_some_and(|replica| is_in_service(replica, id, layout))
                && self.position(*node, id) == self.position(newest, id)
        });
        let source = current.unwrap_or(newest);
        let stated = self.candidates[source].state(id)?.times;
        let is_from_future = is_future(stated.time, self.now);
        let times = match is_from_future {
            true => StateTimes { time: self.now, complete_until: 0 },
            // To a recovery, 0 means that there was no backup.
            false => StateTimes { time: stated.time.max(1), ..stated },
        };
        let is_survivor = self.replica(source, id).is_some_and(|it| is_in_service(it, id, layout));
        Some(Choice { source, times, is_from_future, is_current: current.is_some(), is_survivor })
    }

    /// Among equal states, prefers one with a credible date, and then the source that is newest as a whole.
    fn newest(&self, id: PartitionId, is_wanted: impl Fn(&Candidate) -> bool) -> Option<usize> {
        let rank = |index: &usize| {
            let candidate = &self.candidates[*index];
            let state = candidate.state(id).filter(|_| is_wanted(candidate))?;
            let has_credible_date = !is_future(state.times.time, self.now);
            let directory = self.position(*index, PartitionId::DIRECTORY);
            Some((state.position, has_credible_date, directory, Reverse(*index)))
        };
        self.usable.iter().filter_map(rank).max().map(|(.., Reverse(index))| index)
    }

    fn position(&self, index: usize, id: PartitionId) -> Option<LogPosition> {
        Some(self.candidates[index].state(id)?.position)
    }

    fn replica(&self, index: usize, id: PartitionId) -> Option<&Replica> {
        let candidate = &self.candidates[index];
        candidate.state(id).filter(|_| candidate.kind == Kind::Node)?.replica.as_ref()
    }

    /// The directory of a voter, unless it is missing or outdated.
    fn directory_of(&self, voter: &Voter, id: PartitionId) -> Option<usize> {
        self.usable.iter().copied().find(|index| {
            self.candidates[*index].summary.node == Some(voter.id)
                && !self.outdated.contains_key(index)
                && self.replica(*index, id).is_some_and(|it| it.incarnation == voter.incarnation)
        })
    }

    /// The node with the newest replica, if every majority of that replica's voters includes a node that is here.
    fn newest_node_with_quorum(&self, id: PartitionId) -> Option<usize> {
        let node = self.newest(id, |candidate| candidate.kind == Kind::Node)?;
        let has_quorum = |voters: &Vec<Voter>| {
            let here = voters.iter().filter_map(|voter| self.directory_of(voter, id)).count();
            2 * here >= voters.len().max(1)
        };
        let lists = &self.replica(node, id)?.voters;
        (!lists.is_empty() && lists.iter().all(has_quorum)).then_some(node)
    }

    /// A quorum has every committed entry. So if a backup has more, some of those directories are older copies, which
    /// no node had on record.
    fn mark_overtaken_nodes(&mut self, id: PartitionId) {
        let Some(node) = self.newest_node_with_quorum(id) else { return };
        let Some(newest) = self.newest(id, |_| true) else { return };
        if self.position(newest, id) == self.position(node, id) {
            return;
        }
        let voters = self.replica(node, id).into_iter().flat_map(|it| it.voters.iter().flatten());
        let overtaken = Vec::from_iter(voters.filter_map(|voter| self.directory_of(voter, id)));
        let why = format!("{} is newer", self.candidates[newest].name);
        self.outdated.extend(overtaken.into_iter().map(|index| (index, why.clone())));
    }
}
