//! The rules that find problems.

pub(crate) mod nodes;
pub(crate) mod stall;
pub(crate) mod unserved;
pub(crate) mod writable;

use crate::{
    Kind, Leaders, NodeStatus, Problem, RebuildProgress, RepairStatus, ReplicaStatus, leaders,
    outage::{NOT_ADMITTED, SetNames, SetOutage, silent_member_text},
    voters::has_sets,
    words::{format_count, format_metachunks},
};
use model::{
    Administrative, ClusterMap, Liveness, NodeId, PartitionId, Policy, PolicyName, Volume,
};
use std::collections::BTreeSet;
use writable::PolicyUse;

/// A metadata node's response to a status request.
#[derive(Debug, Clone)]
pub struct StatusResponse<'a> {
    /// The node.
    pub node: NodeId,
    /// Its status, or an error message that includes the node's name.
    pub status: Result<&'a NodeStatus, String>,
}

/// The problem of a cluster without volumes.
pub(crate) const NO_VOLUMES: &str = "there are no volumes";

/// Finds all problems of a cluster that the nodes in `reports` know of. With only one node's report, the result has the
/// problems of the cluster map and of the partitions which that node leads.
pub fn problems(map: &ClusterMap, reports: &[StatusResponse<'_>]) -> Vec<Problem> {
    problems_naming_buckets(map, reports, &[])
}

/// Like [`problems`], but names the buckets in `uses` whose policy cannot be written. Only for operators.
pub fn problems_naming_buckets(
    map: &ClusterMap,
    reports: &[StatusResponse<'_>],
    uses: &[PolicyUse],
) -> Vec<Problem> {
    let nodes: Vec<&NodeStatus> =
        reports.iter().filter_map(|report| report.status.as_ref().ok().copied()).collect();
    let mut finder = ProblemFinder {
        map,
        leaders: leaders(nodes.iter().copied()),
        nodes,
        queried: reports.iter().map(|report| report.node).collect(),
        outages: Vec::new(),
        problems: Vec::new(),
    };
    finder.check_silent_nodes(reports);
    finder.check_nodes();
    finder.check_leaders();
    finder.check_volumes();
    finder.check_unserved_volumes();
    finder.check_policies(uses);
    finder.check_repairs();
    finder.problems.extend(crate::packing::problem(&finder.leaders));
    finder.problems
}

/// The problems that block writes, as far as the cluster map alone shows them.
pub fn write_problems(map: &ClusterMap) -> Vec<Problem> {
    let mut finder = ProblemFinder {
        map,
        nodes: Vec::new(),
        queried: BTreeSet::new(),
        leaders: Leaders::new(),
        outages: Vec::new(),
        problems: Vec::new(),
    };
    finder.check_policies(&[]);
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
    problems: Vec<Problem>,
}

impl ProblemFinder<'_> {
    fn report(&mut self, kind: Kind, text: String) {
        self.problems.push(Problem { kind, text });
    }

    /// Finds metadata nodes that cannot serve, and an unfinished recovery.
    fn check_nodes(&mut self) {
        if self.nodes.iter().any(|node| node.recovering) {
            self.problems.push(crate::problem::recovering(None));
        }
        for node in &self.nodes {
            let mut problems = nodes::problems(self.map, node);
            // A survivor waits for the others of its set.
            if self.is_in_outage(node.id) {
                problems.retain(|problem| {
                    problem.kind != Kind::NodeStalled && !problem.text.ends_with(NOT_ADMITTED)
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
            let name = match id {
                PartitionId::DIRECTORY => "the cluster partition (partition 0)".to_owned(),
                PartitionId(number) => format!("partition {number}"),
            };
            self.report(Kind::NoLeader, format!("{name} has no leader"));
        }
    }

    /// Finds the nodes that do not respond, and the replica sets that have no majority without them.
    fn check_silent_nodes(&mut self, reports: &[StatusResponse<'_>]) {
        let failed = reports.iter().filter(|report| report.status.is_err());
        let may_have_sets = self.map.nodes.len() > model::MAX_VOTERS;
        if may_have_sets && self.leaders.contains_key(&PartitionId::DIRECTORY) {
            self.outages = SetOutage::without(self.map, &failed.map(|it| it.node).collect());
        }
        let names = SetNames::default();
        self.problems.extend(self.outages.iter().map(|outage| outage.problem(&names)));
        for report in reports {
            let Err(why) = &report.status else { continue };
            let text = match self.map.node(report.node) {
                Some(node) if self.is_in_outage(node.id) => silent_member_text(&node.address),
                _ => why.clone(),
            };
            self.report(Kind::NodeSilent, text);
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
                    let why =
                        volume.trouble.as_ref().map_or(String::new(), |why| format!(": {why}"));
                    self.report(Kind::VolumeDown, format!("{} is down{why}", volume_label(volume)));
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
            if volume.administrative != Administrative::Out || !self.is_rebuilt(volume) {
                self.report(Kind::VolumeLeftOut, unserved::missing_volume_text(map, volume, empty));
            }
        }
        for text in unserved::reports(self.nodes.iter().copied()) {
            self.report(Kind::VolumeLeftOut, text);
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
        let rebuild = RebuildProgress::of(volume.id, &partitions, &self.leaders);
        if rebuild.is_done() {
            return;
        }
        let mut text = format!("{} is out and not empty yet: ", volume_label(volume));
        if rebuild.searching > 0 {
            let (searching, total) = (rebuild.searching, partitions.len());
            text.push_str(&format!(
                "{searching} of {total} partitions are searching for its chunks, and "
            ));
        }
        let left = rebuild.left_text();
        let remain =
            if left == "1" { "chunk found so far remains" } else { "chunks found so far remain" };
        text.push_str(&format!("{left} {remain} to be rebuilt elsewhere"));
        self.report(Kind::VolumeNotEmpty, text);
    }

    fn check_up_volume(&mut self, volume: &Volume) {
        let unheard = self.nodes.iter().filter(|n| n.unheard.contains(&volume.id)).count();
        if unheard > 0 {
            let (name, total) = (volume_label(volume), self.nodes.len());
            self.report(
                Kind::VolumeUnheard,
                format!(
                    "{unheard} of {total} metadata nodes have had no heartbeat from {name} yet"
                ),
            );
        } else if let Some(why) = &volume.vitals.trouble {
            let state = if volume.score == 0 { "accepts no new chunks" } else { "has a problem" };
            // The name refers to the provider's bucket behind a remote volume, not to a user's bucket.
            self.report(Kind::BucketTrouble, format!("{} {state}: {why}", volume_label(volume)));
        } else if volume.score == 0 && volume.administrative == Administrative::In {
            let why = volume.vitals.shortage.as_deref().unwrap_or("it accepts no new chunks");
            self.report(Kind::VolumeFull, format!("{} is full: {why}", volume_label(volume)));
        }
    }

    /// Checks that the policies in use are writable: the default, the containers' policies, and their
    /// small-object policies.
    fn check_policies(&mut self, uses: &[PolicyUse]) {
        let map = self.map;
        if map.volumes.iter().all(|v| v.administrative == Administrative::Out) {
            self.report(Kind::NoVolumes, NO_VOLUMES.to_owned());
            return;
        }
        if map.is_full() {
            self.report_full_store("delete objects, or add volumes");
            return;
        }
        self.check_metadata_space();
        let Ok(default) = map.policy(&map.default_policy) else { return };
        let leaders: Vec<&ReplicaStatus> = self.leaders.values().map(|(_, r)| *r).collect();
        let used: BTreeSet<&PolicyName> = leaders.iter().flat_map(|r| &r.policies).collect();
        let used = used.into_iter().filter_map(|name| map.policy(name).ok());
        let mut checked = BTreeSet::new();
        for policy in [default].into_iter().chain(used) {
            let (role, alternative) = if policy.name == default.name {
                let remedy =
                    "choose another default with `cairn storage-policy set POLICY --default`";
                ("the default policy".to_owned(), remedy.to_owned())
            } else {
                writable::role_and_remedy(&policy.name, uses)
            };
            let small = policy.small.as_ref().and_then(|small| map.policy(&small.policy).ok());
            let small = small.map(|small| ("the small-object policy", small));
            for (role, policy) in [(role.as_str(), policy)].into_iter().chain(small) {
                if checked.insert(&policy.name)
                    && let Some(why) = unwritable_reason(policy, &map.pool_of(&policy.name))
                {
                    self.report(Kind::PolicyUnwritable, format!("{role} {why}, or {alternative}"));
                }
            }
        }
    }

    /// Advises `remedy`, unless a node is about to free space.
    fn report_full_store(&mut self, remedy: &str) {
        const FULL: &str = "the store is full and accepts only deletes";
        if self.nodes.iter().any(|node| node.disk.is_some_and(|disk| disk.frees_space)) {
            self.report(Kind::StoreFull, FULL.to_owned());
            let text = "Cairn is freeing the space of deleted data and of the metadata's log";
            self.report(Kind::FreeingSpace, text.to_owned());
        } else {
            self.report(Kind::StoreFull, format!("{FULL}: {remedy}"));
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
            self.report_full_store(
                "delete objects, or free space on the disks of the metadata nodes",
            );
        } else if full > 0 && has_sets(map, self.nodes.iter().copied()) {
            let text = format!(
                "a replica set is full, so the buckets in {} accept only deletes: delete objects, \
                 or free space on the disks of its metadata nodes",
                format_count(full as u64, "partition")
            );
            self.report(Kind::StoreFull, text);
        }
    }

    /// Reports pending repairs, and running searches for lost chunks.
    fn check_repairs(&mut self) {
        let replicas: Vec<&ReplicaStatus> = self.leaders.values().map(|(_, r)| *r).collect();
        let queued: u64 = replicas.iter().map(|r| r.repairs_queued).sum();
        if queued > 0 {
            self.report(
                Kind::RepairsWaiting,
                format!("the lost chunks of {} wait for repair", format_metachunks(queued)),
            );
        }
        let repairs: Vec<&RepairStatus> =
            replicas.iter().filter_map(|r| r.repairs.as_ref()).collect();
        let without_target: u64 = repairs.iter().map(|r| r.without_target).sum();
        if without_target > 0 {
            let text = format!(
                "the repair of {} needs another volume: every writable volume already holds one of their chunks",
                format_count(without_target, "metachunk")
            );
            self.report(Kind::RepairsWithoutVolume, text);
        }
        let unreadable: u64 = repairs.iter().map(|r| r.unreadable).sum();
        if unreadable > 0 {
            let text = format!(
                "too few chunks remain of {}: their objects are lost unless a volume that is down comes \
                 back; `cairn cluster lost` lists them",
                format_count(unreadable, "metachunk")
            );
            self.report(Kind::ObjectsLost, text);
        }
        let map = self.map;
        let suspects: Vec<_> = volumes_being_checked(map, &self.leaders).collect();
        for volume in &suspects {
            let text = format!(
                "{} has lost a chunk: its other chunks count as unavailable until Cairn has \
                 checked them",
                volume_label(volume)
            );
            self.report(Kind::Searching, text);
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
            let text = format!(
                "a search for lost chunks is running in {}",
                format_count(searching, "partition")
            );
            self.report(Kind::Searching, text);
        }
        if let Some(why) = repairs.iter().find_map(|r| r.paused.clone()) {
            self.report(Kind::RepairsPaused, why);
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

pub(crate) fn volume_label(volume: &Volume) -> String {
    format!("volume {} ({})", volume.id, volume.location)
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
