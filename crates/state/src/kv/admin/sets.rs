//! The replica sets other than set 0, and the partitions that have moved (only in the directory).

use super::members::VotersRecord;
use crate::{
    Reserved,
    kv::{Record, RecordKey, RecordKind},
};
use model::{Assignment, MoveSettings, NodeId, PartitionId, SetId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A node that no such record lists belongs to set 0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SetRecord {
    pub(crate) id: SetId,
    pub(crate) nodes: BTreeSet<NodeId>,
    pub(crate) voters: VotersRecord,
    pub(crate) draining: bool,
    pub(crate) reserved: Option<Reserved>,
}

/// Outlives the sets, so that no incarnation is used twice.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AssignmentRecord {
    pub(crate) partition: PartitionId,
    pub(crate) assignment: Assignment,
    pub(crate) reserved: Option<Reserved>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MoveSettingsRecord {
    pub(crate) settings: MoveSettings,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for SetRecord {}
impl Record for AssignmentRecord {}
impl Record for MoveSettingsRecord {}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::ReplicaSet)
}

pub(crate) fn key(id: SetId) -> RecordKey {
    all().u32(id.0)
}

pub(crate) fn assignments() -> RecordKey {
    RecordKey::new(RecordKind::Assignment)
}

pub(crate) fn assignment_key(id: PartitionId) -> RecordKey {
    assignments().u32(id.0)
}

pub(crate) fn settings_key() -> RecordKey {
    RecordKey::new(RecordKind::MoveSettings)
}
