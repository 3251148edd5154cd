//! The cluster map.

use crate::{
    BeginRecovery, Failure, Fatal,
    kv::{
        self, Record,
        admin::{cluster, goal, volume},
        key::RecordKey,
    },
};
use kvstore::Read;
use model::{ClusterMap, Goals, Node, Partition, PartitionTable, VolumeId};

/// The cluster map; `None` before the bootstrap. Scores are not part of the state, so every volume has 100 here.
pub fn cluster_map(view: &dyn Read) -> Result<Option<ClusterMap>, Failure> {
    let Some(record) = kv::get::<cluster::ClusterRecord>(view, cluster::key().as_bytes())? else {
        return Ok(None);
    };
    let nodes: Vec<cluster::NodeRecord> = all(view, &cluster::nodes())?;
    let volumes: Vec<volume::VolumeRecord> = all(view, &volume::all())?;
    let policies: Vec<cluster::PolicyRecord> = all(view, &cluster::policies())?;
    let members: Vec<cluster::PartitionReplicas> = all(view, &cluster::all_members())?;
    let mut volumes: Vec<model::Volume> = volumes.into_iter().map(Into::into).collect();
    for kv::admin::class::VolumeClassRecord(id, kind) in all(view, &kv::admin::class::volumes())? {
        if let Ok(at) = volumes.binary_search_by_key(&id, |volume| volume.id) {
            volumes[at].standing.kind = kind;
        }
    }
    let classes: Vec<kv::admin::class::PolicyClassRecord> =
        all(view, &kv::admin::class::policies())?;
    let key = cluster::slots_key();
    let slots: Option<cluster::SlotTable> = kv::get(view, key.as_bytes())?;
    let ranges = slots.ok_or_else(|| kv::unreadable(key.as_bytes(), "it is missing".into()))?.0;
    Ok(Some(ClusterMap {
        epoch: record.epoch,
        cluster: record.id,
        nodes: nodes.into_iter().map(|n| Node { id: n.id, address: n.address }).collect(),
        volumes,
        classes: classes.into_iter().map(|class| (class.0, class.1)).collect(),
        policies: policies.into_iter().map(Into::into).collect(),
        default_policy: record.default_policy,
        partitions: members.into_iter().map(|m| Partition { id: m.id, members: m.nodes }).collect(),
        slots: PartitionTable::from_ranges(ranges)
            .map_err(|e| kv::unreadable(key.as_bytes(), e.message))?,
    }))
}

/// The epoch of the cluster map, which rises with each change of the map.
pub fn map_epoch(view: &dyn Read) -> Result<Option<u64>, Failure> {
    let record = kv::get::<cluster::ClusterRecord>(view, cluster::key().as_bytes())?;
    Ok(record.map(|record| record.epoch))
}

/// The redundancy goals and the former default policies.
pub fn goals(view: &dyn Read) -> Result<Goals, Failure> {
    let goals: Vec<goal::GoalRecord> = all(view, &goal::all())?;
    let former: Vec<goal::FormerDefault> = all(view, &goal::former_defaults())?;
    let min: Option<goal::MinParity> = kv::get(view, goal::min_parity_key().as_bytes())?;
    Ok(Goals {
        min_parity: min.map_or(0, |min| min.0),
        goals: goals.into_iter().map(|record| record.goal).collect(),
        former_defaults: former.into_iter().map(|record| (record.0, record.1)).collect(),
        restored_epoch: super::recovery(view)?
            .map_or(0, |recovery| BeginRecovery::first_number(recovery.era)),
    })
}

/// The codes that a policy had before it got less parity.
pub fn former_codes(
    view: &dyn Read,
    policy: &model::PolicyName,
) -> Result<Vec<goal::FormerCode>, Failure> {
    Ok(all(view, &goal::former_codes(policy))?)
}

/// The random number of each volume's last start. Servers of older releases register without one.
pub fn volume_starts(view: &dyn Read) -> Result<Vec<(VolumeId, u64)>, Failure> {
    let volumes: Vec<volume::VolumeRecord> = all(view, &volume::all())?;
    Ok(volumes.iter().filter_map(|record| Some((record.id, record.history.last_start?))).collect())
}

/// The number of the volume with an identity, if one is registered.
pub fn volume_by_identity(view: &dyn Read, identity: &str) -> Result<Option<VolumeId>, Failure> {
    let number: Option<volume::VolumeNumber> =
        kv::get(view, volume::identity_key(identity).as_bytes())?;
    Ok(number.map(|n| n.0))
}

pub(super) fn all<R: Record>(view: &dyn Read, prefix: &RecordKey) -> Result<Vec<R>, Fatal> {
    let decode = |pair: Result<kvstore::Pair, kvstore::Error>| {
        let (key, value) = pair?;
        kv::decode(&key, &value)
    };
    kv::scan(view, prefix).map(decode).collect()
}
