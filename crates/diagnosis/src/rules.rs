//! The rules that find problems.

use crate::{Kind, Leaders, NodeStatus, Problem, Rebuild, RepairStatus, ReplicaStatus, leaders};
use model::{
    Administrative, ClusterMap, Liveness, NodeId, PartitionId, Policy, PolicyName, Volume,
};
use std::collections::BTreeSet;

/// The answer of a metadata node that was asked for its status.
#[derive(Debug, Clone)]
pub struct Report<'a> {
    /// The node.
    pub node: NodeId,
    /// Its status, or a sentence that names the node and says why there is none.
    pub status: Result<&'a NodeStatus, String>,
}

/// Everything that is wrong with a cluster, as far as the nodes in `reports` know. A node that
/// reports on itself alone finds the problems of the map and of the partitions it leads.
pub fn problems(map: &ClusterMap, reports: &[Report<'_>]) -> Vec<Problem> {
    let nodes: Vec<&NodeStatus> =
        reports.iter().filter_map(|report| report.status.as_ref().ok().copied()).collect();
    let mut examination = Examination {
        map,
        leaders: leaders(nodes.iter().copied()),
        nodes,
        asked: reports.iter().map(|report| report.node).collect(),
        found: Vec::new(),
    };
    for report in reports {
        if let Err(why) = &report.status {
            examination.found(Kind::NodeSilent, why.clone());
        }
    }
    examination.nodes();
    examination.disks();
    examination.partitions();
    examination.volumes();
    examination.left_out();
    examination.policies();
    examination.contents();
    examination.found.extend(crate::waiting::problem(&examination.leaders));
    examination.found
}

/// The problems that keep contents from being written, as far as the map alone tells.
pub fn write_problems(map: &ClusterMap) -> Vec<Problem> {
    let (nodes, asked, found) = (Vec::new(), BTreeSet::new(), Vec::new());
    let mut examination = Examination { map, nodes, asked, leaders: Leaders::new(), found };
    examination.policies();
    examination.found
}

struct Examination<'a> {
    map: &'a ClusterMap,
    /// The nodes that answered.
    nodes: Vec<&'a NodeStatus>,
    /// All that were asked.
    asked: BTreeSet<NodeId>,
    leaders: Leaders<'a>,
    found: Vec<Problem>,
}

impl Examination<'_> {
    fn found(&mut self, kind: Kind, text: String) {
        self.found.push(Problem { kind, text });
    }

    /// Metadata nodes that cannot serve, or wait for an operator.
    fn nodes(&mut self) {
        if self.nodes.iter().any(|node| node.recovering) {
            let text = "the cluster was restored, and deletes no chunks and makes no backups until `cairn \
                        recovery finish`: see `cairn recovery show`";
            self.found(Kind::Recovering, text.to_owned());
        }
        for node in self.nodes.clone() {
            let Some(why) = &node.trouble else { continue };
            let address = self.map.node(node.id).map_or("", |n| &n.address);
            let text = format!("metadata node {} ({address}) is not ready: {why}", node.id);
            self.found(Kind::NodeNotReady, text);
        }
    }

    /// The disks of metadata nodes.
    fn disks(&mut self) {
        for node in self.nodes.clone() {
            let Some(disk) = node.disk else { continue };
            let address = self.map.node(node.id).map_or("", |n| &n.address);
            if disk.hangs {
                self.found(
                    Kind::NodeDiskHangs,
                    format!(
                        "the disk of metadata node {} ({address}) hangs: a write to the node's log \
                         does not end, and the node takes no changes until the disk answers",
                        node.id
                    ),
                );
            }
            if !disk.low {
                continue;
            }
            let mib = |bytes: u64| bytes / (1 << 20);
            self.found(
                Kind::NodeDiskLow,
                format!(
                    "the disk of metadata node {} ({address}) is nearly full: {} MiB are free, less \
                     than its reserve of {} MiB, and it takes only deletes; make room on it",
                    node.id,
                    mib(disk.free),
                    mib(disk.reserve)
                ),
            );
        }
    }

    /// Partitions without a leader. One whose leader was not asked has the leader that its other
    /// replicas name.
    fn partitions(&mut self) {
        let ids = self.map.partitions.iter().map(|p| p.id);
        for id in [PartitionId::DIRECTORY].into_iter().chain(ids) {
            let mut replicas = self.nodes.iter().flat_map(|n| &n.replicas);
            let elsewhere = replicas
                .any(|r| r.partition == id && r.leader.is_some_and(|l| !self.asked.contains(&l)));
            if self.leaders.contains_key(&id) || elsewhere {
                continue;
            }
            let name = match id {
                PartitionId::DIRECTORY => "the directory".to_owned(),
                PartitionId(number) => format!("partition {number}"),
            };
            self.found(Kind::NoLeader, format!("{name} has no leader"));
        }
    }

    fn volumes(&mut self) {
        let map = self.map;
        for volume in map.volumes.iter().filter(|volume| volume.exists()) {
            match (volume.administrative, volume.liveness) {
                (Administrative::Out, _) => self.out(volume),
                (_, Liveness::Down) => {
                    let why =
                        volume.trouble.as_ref().map_or(String::new(), |why| format!(": {why}"));
                    self.found(Kind::VolumeDown, format!("{} is down{why}", name(volume)));
                }
                (_, Liveness::Up) => self.up(volume),
            }
        }
    }

    /// Disks that a chunk server was given and does not serve.
    fn left_out(&mut self) {
        let told = self.nodes.iter().flat_map(|n| n.left_out.iter().cloned());
        for why in told.collect::<BTreeSet<String>>() {
            self.found(Kind::VolumeLeftOut, why);
        }
    }

    /// A volume that is out is needed until its last chunk is on another one.
    fn out(&mut self, volume: &Volume) {
        let partitions: Vec<_> =
            self.leaders.keys().copied().filter(|id| *id != PartitionId::DIRECTORY).collect();
        let rebuild = Rebuild::of(volume.id, &partitions, &self.leaders);
        if rebuild.is_done() {
            return;
        }
        let mut text = format!("{} is out and not empty yet: ", name(volume));
        if rebuild.searching > 0 {
            let (searching, all) = (rebuild.searching, partitions.len());
            text.push_str(&format!("{searching} of {all} partitions search for its chunks, "));
        }
        let left = rebuild.left_text();
        text.push_str(&format!("{left} chunks that were found are to be rebuilt elsewhere"));
        self.found(Kind::VolumeNotEmpty, text);
    }

    fn up(&mut self, volume: &Volume) {
        let unheard = self.nodes.iter().filter(|n| n.unheard.contains(&volume.id)).count();
        if unheard > 0 {
            let (name, all) = (name(volume), self.nodes.len());
            self.found(
                Kind::VolumeUnheard,
                format!("{unheard} of {all} metadata nodes have not heard from {name} yet"),
            );
        } else if let Some(why) = &volume.vitals.trouble {
            self.found(Kind::BucketTrouble, format!("{} takes no changes: {why}", name(volume)));
        } else if volume.score == 0 && volume.administrative == Administrative::In {
            self.found(Kind::VolumeFull, format!("{} is full: it takes nothing", name(volume)));
        }
    }

    /// Whether contents can be written by the policies in use: the default, those that containers
    /// name, and those that they have for small objects.
    fn policies(&mut self) {
        let map = self.map;
        if map.volumes.iter().all(|v| v.administrative == Administrative::Out) {
            self.found(Kind::NoVolumes, "there are no volumes".to_owned());
            return;
        }
        if map.is_full() {
            self.found(
                Kind::StoreFull,
                "the store is full and takes only deletes: delete something, or add volumes"
                    .to_owned(),
            );
            return;
        }
        let Ok(default) = map.policy(&map.default_policy) else { return };
        let leaders: Vec<&ReplicaStatus> = self.leaders.values().map(|(_, r)| *r).collect();
        let named: BTreeSet<&PolicyName> = leaders.iter().flat_map(|r| &r.policies).collect();
        let named = named.into_iter().filter_map(|name| map.policy(name).ok());
        let mut examined = BTreeSet::new();
        for policy in [default].into_iter().chain(named) {
            let (which, instead) = match policy.name == default.name {
                true => ("the default policy", "make another the default with `cairn policy set`"),
                false => {
                    ("a container's policy", "change that with `cairn container set --policy`")
                }
            };
            let small = policy.small.as_ref().and_then(|small| map.policy(&small.policy).ok());
            let small = small.map(|small| ("the policy of small objects", small));
            for (which, policy) in [(which, policy)].into_iter().chain(small) {
                if examined.insert(&policy.name)
                    && let Some(why) = unwritable(policy, &map.pool_of(&policy.name))
                {
                    self.found(Kind::PolicyUnwritable, format!("{which} {why}, or {instead}"));
                }
            }
        }
    }

    /// Metachunks that lack chunks.
    fn contents(&mut self) {
        let replicas: Vec<&ReplicaStatus> = self.leaders.values().map(|(_, r)| *r).collect();
        let queued: u64 = replicas.iter().map(|r| r.repairs_queued).sum();
        if queued > 0 {
            self.found(
                Kind::RepairsWaiting,
                format!("{queued} metachunks have lost chunks and wait for repair"),
            );
        }
        let repairs: Vec<&RepairStatus> =
            replicas.iter().filter_map(|r| r.repairs.as_ref()).collect();
        let count: u64 = repairs.iter().map(|r| r.without_target).sum();
        if count > 0 {
            self.found(
                Kind::RepairsWithoutVolume,
                format!(
                    "{count} of them wait for another volume: every one that takes chunks has one \
                     of theirs already"
                ),
            );
        }
        let count: u64 = repairs.iter().map(|r| r.unreadable).sum();
        if count > 0 {
            self.found(
                Kind::ObjectsLost,
                format!(
                    "{count} of them have too few chunks left: unless a volume that is down comes \
                     back, their objects are lost; `cairn cluster lost` lists them"
                ),
            );
        }
        // Of those that are out it was said already.
        let map = self.map;
        let is_down = |id| map.volume(id).is_none_or(|v| v.administrative != Administrative::Out);
        let searches =
            |r: &&&ReplicaStatus| r.searches.iter().any(|s| !s.done && is_down(s.volume));
        let count = replicas.iter().filter(searches).count();
        if count > 0 {
            let text = format!("{count} partitions search for chunks that wait for repair");
            self.found(Kind::Searching, text);
        }
        if let Some(why) = repairs.iter().find_map(|r| r.paused.clone()) {
            self.found(Kind::RepairsPaused, why);
        }
    }
}

fn name(volume: &Volume) -> String {
    format!("volume {} ({})", volume.id, volume.location)
}

/// Why nothing can be written by a policy: a write needs as many volumes as the policy is wide to
/// exist, and a quorum of them to take chunks.
pub(crate) fn unwritable(policy: &Policy, volumes: &[Volume]) -> Option<String> {
    let (name, method) = (&policy.name, policy.method);
    let exist = volumes.iter().filter(|v| v.exists()).count();
    let take = volumes.iter().filter(|v| v.takes_chunks()).count();
    let needed = if exist < method.width() {
        format!("{} volumes, and there are {exist}", method.width())
    } else if take < method.quorum() {
        format!("{} volumes that take chunks, and {take} of {exist} do", method.quorum())
    } else {
        return None;
    };
    Some(format!(
        "{name} cannot be written: it needs {needed}; add volumes or bring back those that are down"
    ))
}
