//! Requests to move a version to another policy. A request outlives its version until the worker removes it, so that
//! deletions need not look for one.

use crate::{
    Fatal, LogTime, Reserved, VersionKey,
    kv::{Record, RecordKey, RecordKind, get},
};
use kvstore::Read;
use model::PolicyName;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TransitionRecord {
    pub(crate) policy: PolicyName,
    /// Log time of the request.
    pub(crate) queued: LogTime,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for TransitionRecord {}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Transition)
}

/// Has the same parts as the key of the version record.
pub(crate) fn key(at: &VersionKey) -> RecordKey {
    all().bytes(&at.container.0).name(at.object.as_str()).u64(!at.version.0)
}

/// The policy that is requested for a version.
pub(crate) fn requested(view: &dyn Read, at: &VersionKey) -> Result<Option<PolicyName>, Fatal> {
    Ok(get::<TransitionRecord>(view, key(at).as_bytes())?.map(|record| record.policy))
}
