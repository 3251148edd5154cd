//! Redundancy goals and former default policies (only in the directory).

use crate::{
    Reserved,
    kv::{Record, RecordKey, RecordKind},
};
use model::{Goal, PolicyName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GoalRecord {
    pub(crate) goal: Goal,
    pub(crate) reserved: Option<Reserved>,
}

/// A policy, and the log time at which it last ceased to be the default or the default's policy for small objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormerDefault(pub(crate) PolicyName, pub(crate) u64);

impl Record for GoalRecord {}
impl Record for FormerDefault {}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Goal)
}

pub(crate) fn key(policy: &PolicyName) -> RecordKey {
    all().name(policy.as_str())
}

pub(crate) fn former_defaults() -> RecordKey {
    RecordKey::new(RecordKind::FormerDefault)
}
