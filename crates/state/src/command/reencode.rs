//! Commands that move stored data to another code or policy.

use model::{
    BlobId, Class, Condition, ContainerId, Extent, Failures, ObjectName, Policy, PolicyName,
    Version,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Identifies a version of an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VersionKey {
    pub container: ContainerId,
    pub object: ObjectName,
    pub version: Version,
}

/// Requests a policy for a version, in place of any earlier request. Changes nothing if the same request is
/// queued. The version's own policy may be requested, because its definition may have changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueTransition {
    pub at: VersionKey,
    /// Conditions on the version.
    pub conditions: Vec<Condition>,
    /// The policy, which the proposer has looked up.
    pub policy: PolicyName,
    /// Whether the policy has less redundancy than the version. A locked version rejects that.
    pub weakens: bool,
}

/// Gives a version its new policy and removes its request, if all its extents have that policy. Also removes the
/// request of a version whose data is gone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishTransition {
    pub at: VersionKey,
    /// The request that the worker read. Nothing changes if another one has replaced it.
    pub request: PolicyName,
    /// The policy that the request resolves to.
    pub policy: PolicyName,
    /// Extents or parts that first get the policy's name, because they have its code and class already. Those after
    /// the first [`MAX_EXTENTS`](super::MAX_EXTENTS) are ignored.
    pub rename: Vec<BlobId>,
}

/// Replaces an extent, or its last metachunks, with the same bytes in a new blob. Users see no change, so a frozen
/// container does not block it, and a lock only if redundancy falls. Rejected (conflict) unless extent and request are
/// as the worker read them; chunks may have moved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplaceExtent {
    pub old: BlobId,
    pub old_policy: PolicyName,
    /// The number of its metachunks.
    pub old_metachunks: u32,
    /// The request of its version. Without one, the step serves a goal: the new extent's policy replaces `old_policy`,
    /// so the version gets the new name at once.
    pub request: Option<PolicyName>,
    /// How many metachunks of the old extent stay; 0 for a part.
    pub keep: u32,
    /// The new extent, whose blob comes from [`BlobId::reencoded`]. Its chunk map must fit into one page.
    pub extent: Extent,
    /// How long the old chunks are kept, in microseconds.
    pub delete_grace: u64,
    /// Whether a recovery found the new blob on the volumes. Its chunks may then be old, moved or partly lost.
    pub adopt: bool,
}

/// Sets the redundancy goal of a policy, together with the definition that meets it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetGoal {
    pub policy: Policy,
    /// Its volume class.
    pub class: Option<Class>,
    /// The failures to survive.
    pub failures: Failures,
    /// More policies whose names become permanent aliases of this one. They lose their own goals.
    pub replaces: BTreeSet<PolicyName>,
    /// Whether the policy becomes the default.
    pub make_default: bool,
    /// The epoch of the cluster map that the plan was made for.
    pub epoch: u64,
}
