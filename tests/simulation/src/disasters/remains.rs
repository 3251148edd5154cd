//! The disaster itself, and the truth about what it has left: how new a state of each partition, and whose data.

use super::{
    DisasterPlan, Fate, PARTITIONS,
    admin::{Achieved, Backup, BackupCopy},
    data::{Data, SurvivingData},
    record::{Recorder, StateTimes},
};
use crate::{
    cluster::Cluster,
    invariant::convergence::partition_id,
    machine::{EPOCH_SECONDS, Machine, MachineCopy},
    observer::Observer,
    raft_group::{Group, GroupMember},
    random::Rng,
};
use kvstore::{Read, Store};
use model::PartitionId;
use state::Failure;
use std::{collections::BTreeMap, path::Path};

/// A state of each partition.
pub type Views = BTreeMap<PartitionId, Box<dyn Read>>;

/// What a disaster has left.
#[derive(Clone)]
pub struct Remains {
    /// When the disaster came, in microseconds since 1970.
    pub time: u64,
    /// The metadata nodes that still have a directory. All are stopped.
    pub nodes: Vec<Machine>,
    /// The chunk servers that run.
    pub servers: Vec<Machine>,
    /// The backups, of which stored ones may be gone.
    pub backups: Vec<Backup>,
    /// How new the newest of these sources is.
    pub newest: StateTimes,
    /// The data of the versions and the open uploads.
    pub data: SurvivingData,
}

impl Remains {
    /// Stops all metadata nodes, and gives each machine its fate. `images` has the past of those that are rolled back.
    pub fn of_disaster(
        cluster: &mut Cluster<'_>,
        plan: &DisasterPlan,
        images: &BTreeMap<String, MachineCopy>,
        achieved: Achieved,
        recorder: &Recorder,
        rng: &mut Rng,
    ) -> Result<Self, Failure> {
        let mut buckets = recorder.record().buckets();
        buckets.extend(achieved.backups.iter().filter_map(|backup| match &backup.copy {
            BackupCopy::Stored(path, _) => Some(path.bucket.clone()),
            _ => None,
        }));
        let data = SurvivingData::read(&newest_views(&cluster.metas()), buckets)?;
        let mut remains = Self {
            time: recorder.now(),
            nodes: Vec::new(),
            servers: Vec::new(),
            backups: achieved.backups,
            newest: StateTimes::new(),
            data,
        };
        for (node, fate) in cluster.metas().into_iter().zip(&plan.nodes) {
            remains.strike_node(cluster, node, *fate, images, rng);
        }
        remains.strike_servers(cluster, plan, images, rng);
        let observer = &recorder.observer;
        for server in cluster.chunk_servers() {
            for root in server.volumes() {
                let id = observer.volume_at(server.name(), &root);
                if id.is_some() && id == achieved.removed_volume {
                    replace_disk(cluster, &server, &root);
                }
            }
        }
        for server in &remains.servers {
            if !cluster.sim.is_host_running(server.name()) {
                cluster.start(server.name());
            }
        }
        remains.data.decode(observer);
        remains.add_backups();
        Ok(remains)
    }

    /// Whether a partition's newest source lacks nothing that a client was told.
    pub fn is_current(&self, partition: PartitionId) -> bool {
        self.newest.get(&partition).is_some_and(|time| *time >= self.time)
    }

    fn strike_node(
        &mut self,
        cluster: &mut Cluster<'_>,
        node: Machine,
        fate: Fate,
        images: &BTreeMap<String, MachineCopy>,
        rng: &mut Rng,
    ) {
        let observer = cluster.context.observer.clone();
        if fate == Fate::Intact {
            // A crash may lose batches of the stores, but not their entries in the log.
            self.add_replicas(&node, &observer);
        }
        cluster.crash(node.name(), rng.one_in(2));
        if fate == Fate::Lost {
            observer.count("nodes lost");
            return node.wipe();
        }
        if let Some(image) = images.get(node.name()) {
            observer.count("nodes rolled back");
            node.restore(image);
            self.add_replicas(&node, &observer);
        }
        self.nodes.push(node);
    }

    /// Counts the replicas of a node as sources. The copy that a move has begun is none.
    fn add_replicas(&mut self, node: &Machine, observer: &Observer) {
        for (partition, view) in views_of(node) {
            let Some(group) = Group::of(&*view) else { continue };
            let is_source = |(id, member): (&u64, &GroupMember)| {
                let is_voter = group.voter_sets.iter().any(|voters| voters.contains(id));
                member.machine == node.name() && (is_voter || partition == PartitionId::DIRECTORY)
            };
            if group.nodes.iter().any(is_source) {
                let overtaken = observer.time_of_entry_after(partition, group.last.index);
                let time = overtaken.map_or(self.time + 1, |time| EPOCH_SECONDS * 1_000_000 + time);
                self.add_source(partition, time);
            }
        }
    }

    fn add_backups(&mut self) {
        let is_whole = |backup: &&Backup| match &backup.copy {
            BackupCopy::File(_) => true,
            BackupCopy::DamagedFile(_) => false,
            BackupCopy::Stored(path, version) => self.data.of(path, Some(*version)) == Data::Chunks,
        };
        let newest = self.backups.iter().filter(is_whole).map(|backup| backup.began).max();
        for partition in (0..=PARTITIONS).map(PartitionId) {
            self.add_source(partition, newest.unwrap_or(0));
        }
    }

    fn add_source(&mut self, partition: PartitionId, time: u64) {
        let newest = self.newest.entry(partition).or_default();
        *newest = time.max(*newest);
    }

    fn strike_servers(
        &mut self,
        cluster: &mut Cluster<'_>,
        plan: &DisasterPlan,
        images: &BTreeMap<String, MachineCopy>,
        rng: &mut Rng,
    ) {
        let observer = cluster.context.observer.clone();
        self.servers = cluster.chunk_servers();
        if !rng.one_in(4) {
            self.servers.iter().for_each(|server| _ = cluster.crash(server.name(), true));
        }
        let first = self.servers[0].clone();
        if plan.first_server != Fate::Intact {
            cluster.crash(first.name(), true);
        }
        if plan.first_server == Fate::Lost {
            observer.count("chunk servers lost");
            for root in first.volumes() {
                observer.lose_volume(first.name(), &root);
                first.device().lose(&root);
            }
            self.servers.remove(0);
        } else if let Some(image) = images.get(first.name()) {
            observer.count("chunk servers rolled back");
            first.restore(image);
        }
        let mut disks = Vec::new();
        for server in &self.servers {
            disks.extend(server.volumes().into_iter().map(|root| (server.clone(), root)));
        }
        for _ in 0..plan.dead_disks {
            let (server, root) = disks.remove(rng.below(disks.len() as u64) as usize);
            observer.count("disks lost");
            replace_disk(cluster, &server, &root);
        }
    }
}

fn replace_disk(cluster: &mut Cluster<'_>, server: &Machine, root: &Path) {
    cluster.crash(server.name(), true);
    let observer = &cluster.context.observer;
    let id = observer.lose_volume(server.name(), root);
    observer.note(format_args!("{} loses {}, volume {id:?}", server.name(), root.display()));
    server.replace_volume(root, observer);
}

/// The state of each partition on a node.
pub fn views_of(node: &Machine) -> Views {
    let stores = node.stores().map(|stores| stores.all()).unwrap_or_default();
    stores.into_iter().map(|(name, store)| (partition_id(&name), store.snapshot())).collect()
}

/// For each partition, the replica that has applied the most.
fn newest_views(nodes: &[Machine]) -> Views {
    let mut views = Vec::from_iter(nodes.iter().flat_map(views_of));
    views.sort_by_key(|(_, view)| Group::of(&**view).map(|group| group.last.index));
    views.into_iter().collect()
}
