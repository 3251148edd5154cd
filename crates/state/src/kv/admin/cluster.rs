//! The cluster, its metadata nodes, its policies and its partitions (only in the directory).

use crate::kv::{Record, RecordKey, RecordKind};
use model::{ClusterId, Method, Node, NodeId, PartitionId, PolicyName, Slot, SmallObjects};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterRecord {
    pub(crate) id: ClusterId,
    /// Grows with every change of the map.
    pub(crate) epoch: u64,
    pub(crate) default_policy: PolicyName,
    /// The number of the next new volume.
    pub(crate) next_volume: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeRecord {
    pub(crate) id: NodeId,
    pub(crate) address: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PolicyRecord {
    pub(crate) name: PolicyName,
    pub(crate) method: Method,
    pub(crate) chunk_blocks: u32,
    pub(crate) small: Option<SmallObjects>,
}

/// The replicas of a data partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartitionReplicas {
    pub(crate) id: PartitionId,
    pub(crate) nodes: Vec<NodeId>,
}

/// Which partition owns which slot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SlotTable(pub(crate) Vec<(Slot, PartitionId)>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DefaultChoice {
    /// Whether an operator has chosen the default policy.
    pub(crate) is_chosen: bool,
}

impl Record for ClusterRecord {}
impl Record for DefaultChoice {}
impl Record for NodeRecord {}
impl Record for PolicyRecord {}
impl Record for PartitionReplicas {}
impl Record for SlotTable {}

impl From<&Node> for NodeRecord {
    fn from(node: &Node) -> Self {
        Self { id: node.id, address: node.address.clone() }
    }
}

impl From<&model::Policy> for PolicyRecord {
    fn from(policy: &model::Policy) -> Self {
        Self {
            name: policy.name.clone(),
            method: policy.method,
            chunk_blocks: policy.chunk_blocks,
            small: policy.small.clone(),
        }
    }
}

impl From<PolicyRecord> for model::Policy {
    fn from(record: PolicyRecord) -> Self {
        Self {
            name: record.name,
            method: record.method,
            chunk_blocks: record.chunk_blocks,
            small: record.small,
        }
    }
}

pub(crate) fn key() -> RecordKey {
    RecordKey::new(RecordKind::Cluster)
}

pub(crate) fn default_choice_key() -> RecordKey {
    RecordKey::new(RecordKind::DefaultChoice)
}

pub(crate) fn nodes() -> RecordKey {
    RecordKey::new(RecordKind::Node)
}

pub(crate) fn node_key(id: NodeId) -> RecordKey {
    nodes().u64(id.0)
}

pub(crate) fn policies() -> RecordKey {
    RecordKey::new(RecordKind::Policy)
}

pub(crate) fn policy_key(name: &PolicyName) -> RecordKey {
    policies().name(name.as_str())
}

pub(crate) fn all_members() -> RecordKey {
    RecordKey::new(RecordKind::Members)
}

pub(crate) fn members_key(id: PartitionId) -> RecordKey {
    all_members().u32(id.0)
}

pub(crate) fn slots_key() -> RecordKey {
    RecordKey::new(RecordKind::Slots)
}

/// Whether new data is compressed. It is, if this record is absent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CompressionSwitch(pub(crate) bool);

impl Record for CompressionSwitch {}

pub(crate) fn compression_key() -> RecordKey {
    RecordKey::new(RecordKind::CompressionSwitch)
}
