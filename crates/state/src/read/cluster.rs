//! The cluster map.

use super::cursor::all_records;
use crate::{
    BeginRecovery, Failure, Fatal,
    kv::{
        self,
        admin::{
            class::{self, PolicyClassRecord, VolumeClassRecord},
            cluster,
            goal::{self, FormerDefault},
            volume,
        },
    },
};
use kvstore::Read;
use model::{ClusterMap, Goals, Node, Partition, PartitionTable, Volume, VolumeId};

/// The cluster map; `None` before the bootstrap. Scores are not part of the state, so every volume has 100 here.
pub fn cluster_map(view: &dyn Read) -> Result<Option<ClusterMap>, Failure> {
    let Some(record) = kv::get::<cluster::ClusterRecord>(view, cluster::key().as_bytes())? else {
        return Ok(None);
    };
    let nodes: Vec<cluster::NodeRecord> = all_records(view, &cluster::nodes())?;
    let volumes = volumes_with_classes(view)?;
    let policies: Vec<cluster::PolicyRecord> = all_records(view, &cluster::policies())?;
    let members: Vec<cluster::PartitionReplicas> = all_records(view, &cluster::all_members())?;
    let classes: Vec<PolicyClassRecord> = all_records(view, &class::policies())?;
    Ok(Some(ClusterMap {
        epoch: record.epoch,
        cluster: record.id,
        nodes: nodes.into_iter().map(|n| Node { id: n.id, address: n.address }).collect(),
        volumes,
        classes: classes
            .into_iter()
            .map(|PolicyClassRecord(policy, class)| (policy, class))
            .collect(),
        policies: policies.into_iter().map(Into::into).collect(),
        default_policy: record.default_policy,
        partitions: members.into_iter().map(|m| Partition { id: m.id, members: m.nodes }).collect(),
        slots: partition_table(view)?,
    }))
}

fn volumes_with_classes(view: &dyn Read) -> Result<Vec<Volume>, Fatal> {
    let records: Vec<volume::VolumeRecord> = all_records(view, &volume::all())?;
    let mut volumes: Vec<Volume> = records.into_iter().map(Into::into).collect();
    for VolumeClassRecord(id, kind) in all_records(view, &class::volumes())? {
        // The class of a removed volume is kept, so the volume may be missing.
        if let Ok(index) = volumes.binary_search_by_key(&id, |volume| volume.id) {
            volumes[index].standing.kind = kind;
        }
    }
    Ok(volumes)
}

fn partition_table(view: &dyn Read) -> Result<PartitionTable, Fatal> {
    let key = cluster::slots_key();
    let cluster::SlotTable(ranges) = kv::required(view, &key)?;
    PartitionTable::from_ranges(ranges)
        .map_err(|error| kv::unreadable(key.as_bytes(), error.message))
}

/// The epoch of the cluster map, which rises with each change of the map.
pub fn map_epoch(view: &dyn Read) -> Result<Option<u64>, Failure> {
    let record = kv::get::<cluster::ClusterRecord>(view, cluster::key().as_bytes())?;
    Ok(record.map(|record| record.epoch))
}

/// The redundancy goals and the former default policies.
pub fn goals(view: &dyn Read) -> Result<Goals, Failure> {
    let goals: Vec<goal::GoalRecord> = all_records(view, &goal::all())?;
    let former: Vec<FormerDefault> = all_records(view, &goal::former_defaults())?;
    let min: Option<goal::MinParity> = kv::get(view, goal::min_parity_key().as_bytes())?;
    let compression: Option<cluster::CompressionSwitch> =
        kv::get(view, cluster::compression_key().as_bytes())?;
    let restored_epoch = match super::recovery(view)? {
        Some(recovery) => BeginRecovery::first_number(recovery.era),
        None => 0,
    };
    Ok(Goals {
        compression_off: compression.is_some_and(|switch| !switch.0),
        min_parity: min.map_or(0, |min| min.0),
        goals: goals.into_iter().map(|record| record.goal).collect(),
        former_defaults: former
            .into_iter()
            .map(|FormerDefault(policy, until)| (policy, until.as_micros()))
            .collect(),
        restored_epoch,
    })
}

/// Whether an operator has chosen the default policy. Below the feature level that records this, only an operator
/// could change the default, and that has left a former default.
pub fn is_default_chosen(view: &dyn Read) -> Result<bool, Failure> {
    match kv::get::<cluster::DefaultChoice>(view, cluster::default_choice_key().as_bytes())? {
        Some(choice) => Ok(choice.is_chosen),
        None => Ok(!goals(view)?.former_defaults.is_empty()),
    }
}

/// The codes that a policy had before it got less parity.
pub fn former_codes(
    view: &dyn Read,
    policy: &model::PolicyName,
) -> Result<Vec<goal::FormerCode>, Failure> {
    Ok(all_records(view, &goal::former_codes(policy))?)
}

/// The random number of each volume's last start. Servers of older releases register without one.
pub fn volume_starts(view: &dyn Read) -> Result<Vec<(VolumeId, u64)>, Failure> {
    let volumes: Vec<volume::VolumeRecord> = all_records(view, &volume::all())?;
    let mut starts = Vec::new();
    for volume in volumes {
        if let Some(start) = volume.history.last_start {
            starts.push((volume.id, start));
        }
    }
    Ok(starts)
}

/// The volumes that have shown that the metadata was rolled back, and whose garbage no operator has given up yet.
pub fn newer_volumes(view: &dyn Read) -> Result<Vec<VolumeId>, Failure> {
    let numbers: Vec<volume::VolumeNumber> = all_records(view, &volume::all_newer())?;
    Ok(numbers.into_iter().map(|number| number.0).collect())
}
