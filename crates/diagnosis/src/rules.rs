//! The rules that find the problems of nodes, volumes and repairs. The modules have those of the other findings.

pub(crate) mod copies;
pub(crate) mod daemons;
pub(crate) mod events;
mod layout;
pub(crate) mod nodes;
pub(crate) mod secret;
pub(crate) mod stall;
mod survey;
pub(crate) mod unserved;
pub(crate) mod writable;

use crate::{
    Finding, FullPart, Leaders, NodeStatus, RebuildProgress, RepairStatus, ReplicaStatus,
    VolumeName, WaitingStatus, leaders,
    outage::{NOT_ADMITTED, SetOutage},
    voters::has_sets,
    words::format_count,
};
use model::{
    Administrative, ClusterMap, Liveness, NodeId, PartitionId, Policy, PolicyName, Volume,
};
use std::collections::BTreeSet;

/// The age of an unpacked object at which packing counts as stalled: ten times the default packing delay.
const PACKING_STALL_SECONDS: u64 = 600;

/// A metadata node's response to a status request.
#[derive(Debug, Clone)]
pub struct StatusResponse<'a> {
    /// The node.
    pub node: NodeId,
    /// Its status, or an error message that includes the node's name.
    pub status: Result<&'a NodeStatus, String>,
}

/// Finds all problems of a cluster that the nodes in `reports` know of. With only one node's report, the result has the
/// problems of the cluster map and of the partitions which that node leads.
pub fn problems(map: &ClusterMap, reports: &[StatusResponse<'_>]) -> Vec<Finding> {
    let mut finder = ProblemFinder::new(map, reports);
    finder.check_silent_nodes(reports);
    finder.check_nodes();
    finder.check_leaders();
    finder.check_volumes();
    finder.check_unserved_volumes();
    finder.check_policies();
    finder.check_repairs();
    finder.check_packing();
    finder.problems
}

/// The problems that block writes, as far as the cluster map alone shows them.
pub fn write_problems(map: &ClusterMap) -> Vec<Finding> {
    let mut finder = ProblemFinder::new(map, &[]);
    finder.check_policies();
    finder.problems
}

struct ProblemFinder<'a> {
    map: &'a ClusterMap,
    /// The nodes that responded.
    nodes: Vec<&'a NodeStatus>,
    /// All nodes that were queried.
    queried: BTreeSet<NodeId>,
    leaders: Leaders<'a>,
    outages: Vec<SetOutage>,
    problems: Vec<Finding>,
}

impl<'a> ProblemFinder<'a> {
    fn new(map: &'a ClusterMap, reports: &[StatusResponse<'a>]) -> Self {
        let nodes =
            Vec::from_iter(reports.iter().filter_map(|it| it.status.as_ref().ok().copied()));
        Self {
            map,
            leaders: leaders(nodes.iter().copied()),
            nodes,
            queried: reports.iter().map(|report| report.node).collect(),
            outages: Vec::new(),
            problems: Vec::new(),
        }
    }

    fn report(&mut self, problem: Finding) {
        self.problems.push(problem);
    }

    /// Finds metadata nodes that cannot serve, and an unfinished recovery.
    fn check_nodes(&mut self) {
        if self.nodes.iter().any(|node| node.recovering) {
            self.report(Finding::Recovering { step: None });
        }
        for node in &self.nodes {
            let mut problems = nodes::problems(self.map, node);
            // A survivor waits for the others of its set.
            if self.is_in_outage(node.id) {
                problems.retain(|problem| match problem {
                    Finding::NodeStalled { .. } => false,
                    Finding::NodeNotReady { why, .. } => why != NOT_ADMITTED,
                    _ => true,
                });
            }
            self.problems.extend(problems);
        }
    }

    /// Finds partitions without a leader. If the leader's node was not queried, a replica that follows it is proof
    /// enough. A node knows nothing about the partitions of other replica sets.
    fn check_leaders(&mut self) {
        let has_sets = has_sets(self.map, self.nodes.iter().copied());
        let known = self.map.partitions.iter().filter(|partition| {
            !has_sets || partition.members.iter().any(|id| self.queried.contains(id))
        });
        let ids: Vec<_> = known.map(|partition| partition.id).collect();
        for id in [PartitionId::DIRECTORY].into_iter().chain(ids) {
            let mut replicas = self.nodes.iter().flat_map(|n| &n.replicas);
            let has_unqueried_leader = replicas
                .any(|r| r.partition == id && r.leader.is_some_and(|l| !self.queried.contains(&l)));
            let is_reported = self.outages.iter().any(|outage| outage.partitions.contains(&id));
            if self.leaders.contains_key(&id) || has_unqueried_leader || is_reported {
                continue;
            }
            self.report(Finding::NoLeader { partition: id });
        }
    }

    /// Finds the nodes that do not respond, and the replica sets that have no majority without them.
    fn check_silent_nodes(&mut self, reports: &[StatusResponse<'_>]) {
        let failed = reports.iter().filter(|report| report.status.is_err());
        let may_have_sets = self.map.nodes.len() > model::MAX_VOTERS;
        if may_have_sets && self.leaders.contains_key(&PartitionId::DIRECTORY) {
            self.outages = SetOutage::without(self.map, &failed.map(|it| it.node).collect());
        }
        for outage in self.outages.clone() {
            self.report(Finding::SetWithoutMajority { outage, set: None, buckets: Vec::new() });
        }
        for &StatusResponse { node, ref status } in reports {
            let Err(why) = status else { continue };
            let address = nodes::address_of(self.map, node);
            let in_outage = self.is_in_outage(node);
            self.report(Finding::NodeSilent { node, address, why: why.clone(), in_outage });
        }
    }

    fn is_in_outage(&self, node: NodeId) -> bool {
        self.outages.iter().any(|outage| outage.members.contains(&node))
    }

    fn check_volumes(&mut self) {
        let map = self.map;
        for volume in map.volumes.iter().filter(|volume| volume.exists()) {
            match (volume.administrative, volume.liveness) {
                (Administrative::Out, _) => self.check_out_volume(volume),
                (_, Liveness::Down) => {
                    let why = volume.trouble.clone();
                    self.report(Finding::VolumeDown { volume: volume.into(), why });
                }
                (_, Liveness::Up) => self.check_up_volume(volume),
            }
        }
    }

    /// Finds configured volumes that their chunk server does not serve ("left out", unrelated to the state "out").
    fn check_unserved_volumes(&mut self) {
        let map = self.map;
        for volume in &map.volumes {
            let Some(empty) = volume.empty_path() else { continue };
            let out = volume.administrative == Administrative::Out;
            if !out || !self.is_rebuilt(volume) {
                self.report(Finding::VolumeMissing {
                    volume: VolumeName::new(map, volume),
                    address: volume.address.clone(),
                    path: empty.path.clone().into(),
                    out,
                });
            }
        }
        let reports = self.nodes.iter().flat_map(|node| node.left_out.iter().cloned());
        for report in BTreeSet::from_iter(reports) {
            self.report(Finding::VolumeLeftOut { report });
        }
    }

    fn is_rebuilt(&self, volume: &Volume) -> bool {
        let partitions = Vec::from_iter(self.map.partitions.iter().map(|partition| partition.id));
        !volume.exists() || RebuildProgress::of(volume.id, &partitions, &self.leaders).is_done()
    }

    /// Reports an out volume that still has chunks to rebuild elsewhere.
    fn check_out_volume(&mut self, volume: &Volume) {
        let partitions: Vec<_> =
            self.leaders.keys().copied().filter(|id| *id != PartitionId::DIRECTORY).collect();
        let progress = RebuildProgress::of(volume.id, &partitions, &self.leaders);
        if !progress.is_done() {
            let partitions = partitions.len();
            self.report(Finding::VolumeNotEmpty { volume: volume.into(), progress, partitions });
        }
    }

    fn check_up_volume(&mut self, volume: &Volume) {
        let unheard = self.nodes.iter().filter(|n| n.unheard.contains(&volume.id)).count();
        let takes_chunks = volume.score > 0;
        if unheard > 0 {
            let nodes = self.nodes.len();
            self.report(Finding::VolumeUnheard { volume: volume.into(), unheard, nodes });
        } else if let Some(why) = volume.vitals.trouble.clone() {
            // The name refers to the provider's bucket behind a remote volume, not to a user's bucket.
            self.report(Finding::BucketTrouble { volume: volume.into(), takes_chunks, why });
        } else if !takes_chunks && volume.administrative == Administrative::In {
            let why = volume.vitals.shortage.clone();
            self.report(Finding::VolumeFull { volume: volume.into(), why });
        }
    }

    /// Checks that the policies in use are writable: the default, the containers' policies, and their
    /// small-object policies.
    fn check_policies(&mut self) {
        let map = self.map;
        if map.volumes.iter().all(|v| v.administrative == Administrative::Out) {
            self.report(Finding::NoVolumes {});
            return;
        }
        if map.is_full() {
            self.report_full_store(FullPart::Volumes);
            return;
        }
        self.check_metadata_space();
        let Ok(default) = map.policy(&map.default_policy) else { return };
        let leaders: Vec<&ReplicaStatus> = self.leaders.values().map(|(_, r)| *r).collect();
        let used: BTreeSet<&PolicyName> = leaders.iter().flat_map(|r| &r.policies).collect();
        let used = used.into_iter().filter_map(|name| map.policy(name).ok());
        let mut checked = BTreeSet::new();
        for policy in [default].into_iter().chain(used) {
            let small = policy.small.as_ref().and_then(|small| map.policy(&small.policy).ok());
            for written in [policy].into_iter().chain(small) {
                if checked.insert(&written.name)
                    && let Some(why) = unwritable_reason(written, &map.pool_of(&written.name))
                {
                    let all_uses = self.nodes.iter().flat_map(|node| &node.policy_uses);
                    let uses = BTreeSet::from_iter(all_uses.filter(|it| it.policy == policy.name));
                    let is_default = policy.name == default.name;
                    let uses = (!is_default).then(|| uses.into_iter().cloned().collect());
                    let is_for_small = written.name != policy.name;
                    self.report(Finding::PolicyUnwritable { uses, is_for_small, why });
                }
            }
        }
    }

    fn report_full_store(&mut self, part: FullPart) {
        let frees_space = self.nodes.iter().any(|node| node.disk.is_some_and(|it| it.frees_space));
        self.report(Finding::StoreFull { part, frees_space });
        if frees_space {
            self.report(Finding::FreeingSpace {});
        }
    }

    /// On a disk that it shares with volumes, a metadata node may reach its reserve first.
    fn check_metadata_space(&mut self) {
        let map = self.map;
        let low = self.nodes.iter().filter(|node| node.disk.is_some_and(|disk| disk.low));
        let low: BTreeSet<_> = low.map(|node| node.id).collect();
        let full = map
            .partitions
            .iter()
            .filter(|partition| partition.members.iter().all(|id| low.contains(id)))
            .count();
        if !low.is_empty() && low.len() == map.nodes.len() {
            self.report_full_store(FullPart::Metadata);
        } else if full > 0 && has_sets(map, self.nodes.iter().copied()) {
            let part = FullPart::Partitions(full as u64);
            self.report(Finding::StoreFull { part, frees_space: false });
        }
    }

    /// Reports pending repairs, and running searches for lost chunks.
    fn check_repairs(&mut self) {
        let map = self.map;
        let replicas: Vec<&ReplicaStatus> = self.leaders.values().map(|(_, r)| *r).collect();
        let queued: u64 = replicas.iter().map(|r| r.repairs_queued).sum();
        if queued > 0 {
            self.report(Finding::RepairsWaiting { metachunks: queued });
        }
        let repairs: Vec<&RepairStatus> =
            replicas.iter().filter_map(|r| r.repairs.as_ref()).collect();
        let without_target: u64 = repairs.iter().map(|r| r.without_target).sum();
        if without_target > 0 {
            let locked = map.volumes.iter().filter(|volume| {
                volume.administrative == Administrative::Locked && volume.liveness == Liveness::Up
            });
            let locked = locked.map(|volume| volume.id).collect();
            self.report(Finding::RepairsWithoutVolume { metachunks: without_target, locked });
        }
        let unreadable: u64 = repairs.iter().map(|r| r.unreadable).sum();
        if unreadable > 0 {
            self.report(Finding::ObjectsLost { metachunks: unreadable });
        }
        let suspects: Vec<_> = volumes_being_checked(map, &self.leaders).collect();
        for &volume in &suspects {
            self.report(Finding::VolumeExamined { volume: volume.into() });
        }
        // Volumes that are out, or being checked for further lost chunks, were reported above.
        let is_not_reported_yet = |id| {
            map.volume(id).is_none_or(|v| v.administrative != Administrative::Out)
                && suspects.iter().all(|suspect| suspect.id != id)
        };
        let searches = |r: &&&ReplicaStatus| {
            r.searches.iter().any(|s| !s.done && is_not_reported_yet(s.volume))
        };
        let searching = replicas.iter().filter(searches).count() as u64;
        if searching > 0 {
            self.report(Finding::Searching { partitions: searching });
        }
        if let Some(why) = repairs.iter().find_map(|r| r.paused.clone()) {
            self.report(Finding::RepairsPaused { why });
        }
    }

    fn check_packing(&mut self) {
        let backlog = WaitingStatus::sum(self.leaders.values().map(|(_, replica)| *replica));
        if backlog.oldest_seconds >= PACKING_STALL_SECONDS {
            self.report(Finding::PackingStalled { backlog });
        }
    }
}

/// The volumes that are up and not out, and that a partition is checking for lost chunks.
pub(crate) fn volumes_being_checked<'a>(
    map: &'a ClusterMap,
    leaders: &Leaders<'_>,
) -> impl Iterator<Item = &'a Volume> + use<'a> {
    let searches = leaders.values().flat_map(|(_, replica)| &replica.searches);
    let searched: BTreeSet<_> =
        searches.filter(|search| !search.done).map(|search| search.volume).collect();
    map.volumes.iter().filter(move |volume| {
        volume.liveness == Liveness::Up
            && volume.administrative != Administrative::Out
            && searched.contains(&volume.id)
    })
}

/// Why a policy is unwritable, if it is. A write needs at least as many volumes as the policy's width, and a
/// write quorum of them must accept chunks.
pub fn unwritable_reason(policy: &Policy, volumes: &[Volume]) -> Option<String> {
    let (name, method) = (&policy.name, policy.method);
    let existing = volumes.iter().filter(|v| v.exists()).count();
    let writable = volumes.iter().filter(|v| v.takes_chunks()).count();
    let needed = if existing < method.width() {
        format!("{}, and has {existing}", format_count(method.width() as u64, "volume"))
    } else if writable < method.quorum() {
        let quorum = format_count(method.quorum() as u64, "writable volume");
        format!("{quorum}, and has {writable} of {existing}")
    } else {
        return None;
    };
    Some(format!(
        "{name} cannot be written: it needs {needed}; add volumes or bring back those that are down"
    ))
}
