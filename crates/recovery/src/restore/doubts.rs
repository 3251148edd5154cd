//! Asks whether something newer than the chosen states may exist, and where.

use super::{
    choice::{Choice, Selection, is_in_service},
    evidence::{Candidate, Evidence, Kind, Trace, VolumeEvidence},
    plan::{bounded_list, date},
};
use diagnosis::words::format_count;
use meta::backup::{DirectorySummary, MAX_IDLE_TIME, PartitionState};
use model::{Administrative, MoveStage, NodeId, PartitionId, SetId, Volume, clock::is_future};
use std::collections::{BTreeMap, BTreeSet};

/// A cluster with more volumes than this stores each backup on at least this many.
const SPREAD_BACKUP_VOLUMES: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Restore,
    /// A backup of some survivors replaces nothing, so the absence of other nodes is only a warning.
    Backup,
}

#[derive(Default)]
pub(super) struct Review {
    /// The reasons to stop, unless the operator accepts the loss.
    pub doubts: Vec<String>,
    pub warnings: Vec<String>,
    /// The chunk servers that should be among the sources.
    pub servers: Vec<String>,
}

pub(super) fn review(evidence: &Evidence, selection: &Selection, purpose: Purpose) -> Review {
    let directory = &evidence.candidates[selection.directory].summary.directory;
    let mut reviewer = Reviewer { evidence, selection, directory, review: Review::default() };
    reviewer.review.warnings.clone_from(&evidence.skipped);
    reviewer.review.doubts.extend(evidence.failures.iter().map(|it| it.message.clone()));
    reviewer.check_traces();
    reviewer.check_other_generations();
    reviewer.check_rollbacks();
    reviewer.check_dates();
    reviewer.check_running_survivors();
    reviewer.check_nodes(purpose);
    if let Some(volumes) = &evidence.volumes {
        reviewer.check_volumes(volumes);
    }
    reviewer.review
}

/// Whether a state has committed entries that the chosen one cannot have. Within one history, the state with the later
/// position has them all.
fn has_commits_beyond(other: &PartitionState, chosen: &PartitionState) -> bool {
    let committed_until = other.times.complete_until.min(other.position.log_time);
    // Any other source may end with uncommitted entries.
    let is_live_backup = other.replica.is_none() && other.times.complete_until == other.times.time;
    committed_until > chosen.position.log_time
        || is_live_backup && other.position.index > chosen.position.index
}

struct Reviewer<'a> {
    evidence: &'a Evidence,
    selection: &'a Selection,
    directory: &'a DirectorySummary,
    review: Review,
}

/// What a set's partitions lack, if they are not current.
#[derive(Default)]
struct SetGaps {
    /// A partition that no source has, or only a replica that a move has left behind.
    unserved: Option<PartitionId>,
    /// The addresses of the voters whose directories are not here.
    absent: BTreeMap<NodeId, String>,
    is_from_older_copy: bool,
}

impl<'a> Reviewer<'a> {
    fn source(&self, choice: &Choice) -> &'a Candidate {
        &self.evidence.candidates[choice.source]
    }

    /// Any backup is better than an empty partition.
    fn lacks_partitions(&self) -> bool {
        let summary = &self.evidence.candidates[self.selection.directory].summary;
        self.selection.partitions.len() <= summary.partitions as usize
    }

    fn is_all_current(&self) -> bool {
        !self.lacks_partitions() && self.selection.partitions.values().all(|it| it.is_current)
    }

    fn check_traces(&mut self) {
        for trace in &self.evidence.traces {
            let mut choices = self.selection.partitions.iter();
            if self.lacks_partitions()
                || choices.any(|(id, choice)| self.may_be_newer(trace, *id, choice))
            {
                let Trace { name, why, .. } = trace;
                self.review.doubts.push(format!("{name} may be newer, but cannot be read: {why}"));
            }
        }
    }

    /// An unreadable source shows no log position, so its time has to serve.
    fn may_be_newer(&self, trace: &Trace, id: PartitionId, choice: &Choice) -> bool {
        let source = self.source(choice);
        let has_one_age = matches!(source.kind, Kind::Stored | Kind::Copy);
        let states = source.summary.states.iter().filter(|(other, _)| has_one_age || **other == id);
        let reached = states.map(|(_, state)| state.position.log_time.max(state.times.time)).max();
        let idle_time = if choice.is_current { MAX_IDLE_TIME } else { 0 };
        trace.written > reached.unwrap_or(0).saturating_add(idle_time)
    }

    /// An earlier generation may have changes that the last restore did not get. If that restore was never finished, it
    /// may have been a trial or a mistake.
    fn check_other_generations(&mut self) {
        let chosen = &self.evidence.candidates[self.selection.directory].name;
        let restored = date(self.directory.generation.number.saturating_mul(1_000_000));
        for (index, other) in self.evidence.candidates.iter().enumerate() {
            if self.selection.usable.contains(&index) {
                continue;
            }
            let later_change = |(id, choice): (&PartitionId, &Choice)| {
                let restored_from = self.source(choice).state(*id)?.restored_from;
                let state = other.state(*id)?;
                // A backup of an idle partition is later than its last change.
                let last_change = state.times.time.min(state.position.log_time);
                is_future(last_change, restored_from).then_some(last_change)
            };
            let Some(time) = self.selection.partitions.iter().filter_map(later_change).max() else {
                continue;
            };
            let message = format!(
                "{} is not used: it has changes until {} that the restore of {restored} left out, \
                 and {chosen} comes from that restore",
                other.name,
                date(time)
            );
            if self.directory.is_recovering {
                let advice = "If that restore was a trial or a mistake, leave out its sources";
                self.review.doubts.push(format!("{message}. {advice}"));
            } else {
                self.review.warnings.push(message);
            }
        }
    }

    /// A cluster that runs on after a rollback has two histories, and a partition can get only one of them.
    fn check_rollbacks(&mut self) {
        if self.directory.was_rolled_back {
            let name = &self.evidence.candidates[self.selection.directory].name;
            self.review.warnings.push(format!(
                "{name} is from after a rollback of the metadata, and lacks the changes that it \
                 undid: `cairn recovery put-back` returns the objects that the volumes still have"
            ));
        }
        for other in self.selection.usable.iter().map(|index| &self.evidence.candidates[*index]) {
            let fork = self.selection.partitions.iter().find_map(|(id, choice)| {
                let chosen = self.source(choice);
                has_commits_beyond(other.state(*id)?, chosen.state(*id)?).then_some(&chosen.name)
            });
            let Some(chosen) = fork else { continue };
            self.review.doubts.push(format!(
                "{} has changes that {chosen} lacks, because the metadata was rolled back between \
                 the two: to restore it instead, leave out the sources with the other history",
                other.name
            ));
        }
    }

    fn check_dates(&mut self) {
        let from_future = self.selection.partitions.values().filter(|it| it.is_from_future);
        for index in BTreeSet::from_iter(from_future.map(|choice| choice.source)) {
            let source = &self.evidence.candidates[index];
            let message = format!(
                "{} is newer than this machine's clock: correct the clock. If it was written with \
                 a clock that was ahead, its real age is unknown",
                source.name
            );
            match source.kind {
                Kind::Node => self.review.warnings.push(message),
                Kind::File | Kind::Stored | Kind::Copy => self.review.doubts.push(message),
            }
        }
    }

    fn check_running_survivors(&mut self) {
        if self.is_all_current() {
            return;
        }
        for address in &self.evidence.running_survivors {
            self.review.doubts.push(format!(
                "{address} runs, and still has its metadata: stop it, and add its data directory, \
                 or a copy of it"
            ));
        }
    }

    fn check_nodes(&mut self, purpose: Purpose) {
        for (index, why) in &self.selection.outdated {
            let name = &self.evidence.candidates[*index].name;
            self.review.warnings.push(format!("{name} is an older copy of its node: {why}"));
        }
        let usable = self.selection.usable.iter().map(|index| &self.evidence.candidates[*index]);
        let nodes = usable.filter(|candidate| candidate.kind == Kind::Node);
        let here = BTreeSet::from_iter(nodes.filter_map(|node| node.summary.node));
        // An operator who gives no node's directory says that none has survived.
        if here.is_empty() {
            return;
        }
        for (set, gaps) in self.gaps_of_sets(&here) {
            let has_sets = self.directory.layout.has_sets();
            let name = if has_sets { format!("set {set}") } else { "the metadata".to_owned() };
            let mut addresses = BTreeSet::from_iter(gaps.absent.into_values());
            // An empty node has nothing to add. The plan still says that later changes may be lost.
            if gaps.unserved.is_none() {
                addresses.retain(|address| !self.evidence.empty_nodes.contains(address));
            }
            let absent = bounded_list(&Vec::from_iter(addresses));
            if let Some(partition) = gaps.unserved {
                self.review.doubts.push(format!(
                    "partition {partition} needs a complete replica from set {set}, so add the \
                     data directory of one of its nodes ({absent}), or a backup file, or volumes \
                     with a stored backup"
                ));
                continue;
            }
            let message = if !absent.is_empty() {
                format!(
                    "{name} may have later changes on {absent}: add the data directory of each of \
                     these nodes that has survived, or a copy of it"
                )
            } else if gaps.is_from_older_copy {
                format!("{name} had later changes than its directories have: add a newer source")
            } else {
                continue;
            };
            match purpose {
                Purpose::Restore => self.review.doubts.push(message),
                Purpose::Backup => self.review.warnings.push(message),
            }
        }
    }

    fn gaps_of_sets(&self, here: &BTreeSet<NodeId>) -> BTreeMap<SetId, SetGaps> {
        let layout = &self.directory.layout;
        let partitions = self.evidence.candidates[self.selection.directory].summary.partitions;
        let mut sets = BTreeMap::<SetId, SetGaps>::new();
        for id in (0..=partitions).map(PartitionId) {
            let choice = self.selection.partitions.get(&id);
            if choice.is_some_and(|choice| choice.is_current) {
                continue;
            }
            let assignment = layout.assignment(id);
            let gaps = sets.entry(assignment.home.set).or_default();
            let replica = choice.and_then(|it| self.source(it).state(id)?.replica.as_ref());
            let is_left_behind = replica.is_some_and(|it| !is_in_service(it, id, layout));
            if choice.is_none() || is_left_behind && !self.has_backup() {
                gaps.unserved.get_or_insert(id);
            }
            gaps.is_from_older_copy |=
                choice.is_some_and(|choice| self.selection.outdated.contains_key(&choice.source));

            // The replica's log may show a move or new members that the directory lacks.
            let logged = replica.filter(|_| !is_left_behind).into_iter();
            let logged = logged.flat_map(|replica| replica.voters.iter().flatten());
            gaps.absent.extend(logged.map(|voter| (voter.id, voter.address.clone())));
            // During a switch, either set may have the newest entries.
            let switch = assignment.moving.filter(|moving| moving.stage == MoveStage::Switch);
            let holders = [assignment.home.set].into_iter().chain(switch.map(|it| it.to.set));
            for members in holders.filter_map(|set| Some(&layout.sets.get(&set)?.members)) {
                let voters = members.voters.iter().filter_map(|id| members.node(*id));
                gaps.absent.extend(voters.map(|node| (node.id, node.address.clone())));
            }
            gaps.absent.retain(|node, _| !here.contains(node));
        }
        sets
    }

    fn has_backup(&self) -> bool {
        let mut usable = self.selection.usable.iter();
        usable.any(|index| self.evidence.candidates[*index].kind != Kind::Node)
    }

    fn check_volumes(&mut self, volumes: &VolumeEvidence) {
        let in_use =
            |volume: &&Volume| volume.exists() && volume.administrative != Administrative::Out;
        let (searched, absent): (Vec<_>, Vec<_>) = (self.directory.volumes.iter().filter(in_use))
            .partition(|volume| volumes.searched.contains(&volume.id));
        let is_searched = |address: &str| searched.iter().any(|volume| volume.address == address);
        let is_from_copy = self.evidence.candidates[self.selection.directory].kind == Kind::Copy;
        let has_stored = self.evidence.candidates.iter().any(|it| it.kind == Kind::Stored)
            || !self.evidence.traces.is_empty();
        let would_be_spread = !has_stored && searched.len() >= SPREAD_BACKUP_VOLUMES;
        // Any backup that is partly on the one absent disk has left chunks on another.
        let hides_no_backup = (volumes.has_spread_backups || would_be_spread)
            && matches!(absent[..], [only] if is_searched(&only.address));
        let hides_nothing =
            if is_from_copy { volumes.has_quorum_of_copies } else { hides_no_backup };
        if absent.is_empty() || self.is_all_current() || hides_nothing {
            return;
        }
        let mut hosts = BTreeMap::<&str, u64>::new();
        for volume in absent {
            *hosts.entry(&volume.address).or_default() += 1;
        }
        let named = hosts
            .iter()
            .map(|(address, count)| format!("{} of {address}", format_count(*count, "volume")));
        self.review.doubts.push(format!(
            "newer metadata may be on volumes that were not searched: {}",
            bounded_list(&Vec::from_iter(named))
        ));
        let is_new = |address: &&str| !is_searched(address) && !volumes.servers.contains(*address);
        self.review.servers = hosts.into_keys().filter(is_new).map(str::to_owned).collect();
    }
}
