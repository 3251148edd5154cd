//! The cluster map: nodes, volumes, policies and partitions, and their state.

use crate::{
    ClusterId, Error, ErrorKind, Location, NodeId, PartitionId, Policy, PolicyName, Slot, Standing,
    Subject, Vitals, VolumeId,
};
use serde::{Deserialize, Serialize};

/// The failure that a chunk server reports for its volumes in the last heartbeat of a clean shutdown.
pub const SERVER_STOPPED: &str = "its server was stopped";

/// Whether a volume responds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Liveness {
    /// Its server sends heartbeats and the volume works.
    Up,
    /// No heartbeat arrived within the grace period, or the volume failed.
    Down,
}

/// A volume's administrative state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Administrative {
    /// Accepts new chunks.
    In,
    /// Accepts no new chunks, but keeps the existing ones.
    Locked,
    /// Its chunks are being moved to other volumes.
    Draining,
    /// Marked out: its chunks count as lost, and are rebuilt elsewhere.
    Out,
}

/// A volume of a chunk server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    /// Its number.
    pub id: VolumeId,
    /// The identity that was written on the volume when it was formatted, in hexadecimal.
    pub identity: String,
    /// Its chunk server's address, `host:port`.
    pub address: String,
    /// Its failure domains.
    pub location: Location,
    /// The capacity in bytes.
    pub capacity: u64,
    /// Bytes free, as last reported.
    pub free: u64,
    /// Its placement weight, from 0 (no new chunks) to 100, based on free space, load and recent errors.
    pub score: u8,
    /// Whether it responds.
    pub liveness: Liveness,
    /// Its administrative state.
    pub administrative: Administrative,
    /// The error, if the volume does not work although its server responds: it failed, or its disk hangs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// The volume's status in the directory partition: its history, its disk and its class.
    #[serde(default)]
    pub standing: Standing,
    /// Its health, from the latest heartbeat.
    #[serde(default)]
    pub vitals: Vitals,
}

impl Volume {
    /// The longest pause of a volume, in seconds.
    pub const MAX_PAUSE_SECONDS: u64 = 24 * 3600;

    /// Whether the volume has not been removed. Writes assume that such a volume is replaced if it fails.
    pub fn exists(&self) -> bool {
        self.standing.removed.is_none()
    }

    /// Whether the cluster knows only the volume's number. A restore adds such a volume for chunk maps that are newer
    /// than the directory. It is down, and has no identity and no address until its server registers it.
    pub fn is_placeholder(&self) -> bool {
        self.identity.is_empty() && self.address.is_empty()
    }

    /// Whether the volume is paused at `now`, in microseconds since 1970. A paused volume may be down without
    /// triggering repair.
    pub fn is_paused(&self, now: u64) -> bool {
        self.standing.paused_until.is_some_and(|until| now < until)
    }

    /// Whether health checks treat its chunks as unavailable at `now`: it is down, out or paused.
    pub fn is_off(&self, now: u64) -> bool {
        self.liveness == Liveness::Down
            || self.administrative == Administrative::Out
            || self.is_paused(now)
    }
    /// Whether the volume accepts new chunks.
    pub fn takes_chunks(&self) -> bool {
        self.is_in_service() && self.score > 0
    }

    /// Whether the volume would accept new chunks if it had free space.
    pub fn is_full(&self) -> bool {
        self.is_in_service() && self.score == 0 && self.vitals.trouble.is_none()
    }

    /// The path that the volume's server keeps free, if the volume is at none of its paths.
    pub fn empty_path(&self) -> Option<&crate::EmptyPath> {
        self.vitals.absence.as_ref()?.empty_path.as_ref()
    }

    /// Whether the volume's server runs, and its settings have no path for the volume.
    pub fn is_unlisted(&self) -> bool {
        self.vitals.absence.as_ref().is_some_and(crate::Absence::is_unlisted)
    }

    fn is_in_service(&self) -> bool {
        self.liveness == Liveness::Up && self.administrative == Administrative::In
    }
}

/// A chunk server's report on one volume in a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeReport {
    /// Its number.
    pub id: VolumeId,
    /// The capacity in bytes.
    pub capacity: u64,
    /// Bytes free.
    pub free: u64,
    /// The placement weight, from 0 to 100.
    pub score: u8,
    /// The error, if the volume has failed or its disk hangs.
    pub failed: Option<String>,
    /// Its health.
    pub vitals: Vitals,
}

/// A metadata node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// Its id.
    pub id: NodeId,
    /// The listen address, `host:port`.
    pub address: String,
}

/// A partition and the nodes that keep a replica of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Partition {
    /// Its number.
    pub id: PartitionId,
    /// The nodes with a replica.
    pub members: Vec<NodeId>,
}

/// The assignment of slots to partitions, as ordered ranges without gaps. A slot is one of the 65,536 values that
/// container ids hash to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionTable(Vec<(Slot, PartitionId)>);

impl PartitionTable {
    /// Divides the 65,536 slots into `count` equal ranges, for the partitions 1 to `count`.
    pub fn even(count: u32) -> Self {
        let first = |n: u32| Slot((u64::from(n) * 65_536 / u64::from(count.max(1))) as u16);
        Self((0..count.max(1)).map(|n| (first(n), PartitionId(n + 1))).collect())
    }

    /// The ranges: each one's first slot and its partition.
    pub fn ranges(&self) -> &[(Slot, PartitionId)] {
        &self.0
    }

    /// Builds a table from ranges in the form of [`PartitionTable::ranges`].
    pub fn from_ranges(ranges: Vec<(Slot, PartitionId)>) -> Result<Self, Error> {
        let ordered = ranges.windows(2).all(|w| w[0].0 < w[1].0);
        if !ordered || ranges.first().is_none_or(|(slot, _)| *slot != Slot(0)) {
            return Err(Error::internal("the partition table does not cover every slot once"));
        }
        Ok(Self(ranges))
    }

    /// The partition that owns a slot.
    pub fn partition_of(&self, slot: Slot) -> PartitionId {
        let after = self.0.partition_point(|(first, _)| *first <= slot);
        after.checked_sub(1).and_then(|at| self.0.get(at)).map_or(PartitionId(1), |(_, id)| *id)
    }
}

/// The cluster's topology and policies, as stored in the directory partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterMap {
    /// The map's version, which increases with every logged change.
    pub epoch: u64,
    /// The cluster's id.
    pub cluster: ClusterId,
    /// Metadata nodes.
    pub nodes: Vec<Node>,
    /// Volumes, in the order of their numbers.
    pub volumes: Vec<Volume>,
    /// Policies, in the order of their names.
    pub policies: Vec<Policy>,
    /// The classes of the policies that have one.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub classes: std::collections::BTreeMap<PolicyName, crate::Class>,
    /// The policy of containers that specify none.
    pub default_policy: PolicyName,
    /// The data partitions. The directory partition is not listed; its members are `nodes`.
    pub partitions: Vec<Partition>,
    /// The assignment of slots to partitions.
    pub slots: PartitionTable,
}

impl ClusterMap {
    /// Looks up a volume by number.
    pub fn volume(&self, id: VolumeId) -> Option<&Volume> {
        self.volumes.binary_search_by_key(&id, |v| v.id).ok().and_then(|at| self.volumes.get(at))
    }

    /// Looks up a metadata node by id.
    pub fn node(&self, id: NodeId) -> Option<&Node> {
        self.nodes.iter().find(|n| n.id == id)
    }

    /// Whether the default policy cannot be written because volumes are full. The cluster then accepts only deletes.
    pub fn is_full(&self) -> bool {
        self.lacks_room_on(self.policy(&self.default_policy).map_or(1, |p| p.method.quorum()))
    }

    /// Whether fewer than `needed` volumes of the default policy accept chunks, only because some lack free space.
    pub fn lacks_room_on(&self, needed: usize) -> bool {
        let pool = self.pool_of(&self.default_policy);
        let count = |predicate: fn(&Volume) -> bool| pool.iter().filter(|v| predicate(v)).count();
        let (writable, full) = (count(Volume::takes_chunks), count(Volume::is_full));
        writable < needed && writable + full >= needed
    }

    /// Looks up a policy by name. The error lists the existing names.
    pub fn policy(&self, name: &PolicyName) -> Result<&Policy, Error> {
        self.policies.iter().find(|p| p.name == *name).ok_or_else(|| {
            let known: Vec<_> = self.policies.iter().map(|p| p.name.as_str()).collect();
            Error::new(
                ErrorKind::Invalid,
                Subject::Policy,
                format!("there is no policy {name}; this cluster has {}", known.join(", ")),
            )
        })
    }

    /// Chooses an object's policy: the requested one, else the container's, else the default. If the size is
    /// known and small enough, returns that policy's small-object policy instead.
    pub fn choose_policy(
        &self,
        requested: Option<&PolicyName>,
        container: Option<&PolicyName>,
        size: Option<u64>,
    ) -> Result<&Policy, Error> {
        let policy = self.policy(requested.or(container).unwrap_or(&self.default_policy))?;
        match (&policy.small, size) {
            (Some(small), Some(size)) if size <= small.bytes => self.policy(&small.policy),
            _ => Ok(policy),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cluster_is_full_only_if_writes_fail_for_lack_of_space() {
        let volume = |id, state| Volume {
            id: VolumeId(id),
            identity: String::new(),
            address: String::new(),
            location: "h.d".parse().unwrap(),
            capacity: 1,
            free: 1,
            score: if state == 'f' { 0 } else { 100 },
            liveness: if state == '-' { Liveness::Down } else { Liveness::Up },
            administrative: Administrative::In,
            trouble: None,
            standing: Default::default(),
            vitals: Default::default(),
        };
        let map = |states: &str| ClusterMap {
            classes: Default::default(),
            epoch: 1,
            cluster: ClusterId([1; 16]),
            nodes: Vec::new(),
            volumes: (1..).zip(states.chars()).map(|(id, state)| volume(id, state)).collect(),
            policies: Policy::built_in(),
            default_policy: "EC42".parse().unwrap(),
            partitions: Vec::new(),
            slots: PartitionTable::even(1),
        };
        for (states, full) in
            [("++++++", false), ("+++++f", false), ("++++ff", true), ("ffffff", true)]
        {
            assert_eq!(map(states).is_full(), full, "{states}");
        }
        assert!(!map("++++--").is_full() && !map("+f----").is_full(), "too many are down");
    }

    #[test]
    fn slots_are_divided_evenly_among_partitions() {
        for count in [1, 3, 16, 65_536] {
            let table = PartitionTable::even(count);
            let mut counts = std::collections::BTreeMap::<u32, u32>::new();
            for slot in 0..=u16::MAX {
                *counts.entry(table.partition_of(Slot(slot)).0).or_default() += 1;
            }
            assert_eq!(counts.len() as u32, count);
            let (low, high) = (counts.values().min().unwrap(), counts.values().max().unwrap());
            assert!(high - low <= 1, "{low} {high}");
            assert_eq!(PartitionTable::from_ranges(table.ranges().to_vec()).unwrap(), table);
        }
        assert!(PartitionTable::from_ranges(vec![(Slot(1), PartitionId(1))]).is_err());
    }
}
