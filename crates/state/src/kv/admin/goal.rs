//! Redundancy goals, the minimum parity, and former defaults and codes (only in the directory).

use crate::{
    Date, LogTime, Reserved,
    kv::{Record, RecordKey, RecordKind},
};
use model::{Goal, Method, PolicyName};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GoalRecord {
    pub(crate) goal: Goal,
    pub(crate) reserved: Option<Reserved>,
}

/// A policy, and the date at which it last ceased to be the default or the default's policy for small objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormerDefault(pub(crate) PolicyName, pub(crate) Date);

/// A code that a policy had before it got less parity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerCode {
    pub method: Method,
    /// The log time at which it was replaced.
    pub until: LogTime,
}

/// The least parity that new data may have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MinParity(pub(crate) u8);

impl Record for FormerCode {}
impl Record for MinParity {}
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

/// The former codes of a policy, by parity.
pub(crate) fn former_codes(policy: &PolicyName) -> RecordKey {
    RecordKey::new(RecordKind::FormerCode).name(policy.as_str())
}

pub(crate) fn min_parity_key() -> RecordKey {
    RecordKey::new(RecordKind::MinParity)
}
