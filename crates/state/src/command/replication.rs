//! Commands for the sources of replication and for replicas.
//!
//! A command that responds with [`Progress`](crate::CommandResponse::Progress) does a bounded amount of work.

use super::ImportBody;
use model::{
    ContainerId, CurrentVersion, JobId, ObjectName, PolicyName, ReplicaAction, ReplicationAction,
    ReplicationStep, Timeline, Version, VersionAttributes,
};
use serde::{Deserialize, Serialize};

/// Starts, stops, verifies or resumes the replication of a container, which may be frozen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetReplication {
    pub container: ContainerId,
    /// Its incarnation, so that a delayed command cannot affect a re-created container.
    pub incarnation: u64,
    /// The change.
    pub action: ReplicationAction,
}

/// Records a step of a replication job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordReplication {
    pub container: ContainerId,
    /// The gateway's id for this turn.
    pub holder: JobId,
    pub step: ReplicationStep,
}

/// Changes the state of a replica. The proposer checks that sessions belong to the accepted user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetReplica {
    pub container: ContainerId,
    /// As in [`SetReplication`].
    pub incarnation: u64,
    /// The change.
    pub action: ReplicaAction,
}

/// Changes one object of a replica: removes revisions, writes one, and sets the current version. Legal holds and
/// governance retentions yield to it. It applies no default retention, and queues no event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncObject {
    /// The replica.
    pub container: ContainerId,
    pub session: JobId,
    pub object: ObjectName,
    /// Up to [`MAX_REMOVED`](crate::MAX_REMOVED) revisions to remove. Missing ones are ignored. If they are too much work
    /// for one command, it only removes some noncurrent ones.
    pub remove: Vec<Version>,
    /// The revision to write.
    pub write: Option<SyncedVersion>,
    /// The current version afterwards.
    pub current: CurrentVersion,
    /// How long the chunks of removed versions are kept, in microseconds.
    pub delete_grace: u64,
    /// Replaces the timeline of a revision, if that exists (feature level 15).
    #[serde(with = "crate::added")]
    pub timeline: Option<(Version, Timeline)>,
}

/// Replaces the data of a version, or of one of its parts, and changes nothing else. Works in any container and under any
/// lock, because the bytes stay the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealData {
    pub at: super::VersionKey,
    /// The part's number, if the version has parts.
    pub part: Option<u32>,
    /// The BLAKE3 of the new bytes, which must equal the recorded one.
    pub hash: model::Hash,
    /// For a version without any hash, its time of modification at the other site. The version must have had that time here
    /// with its present data. It must not be locked, because nothing proves that its bytes stay the same.
    pub modified: u64,
    /// The new chunks.
    pub extent: super::CommitExtent,
    /// How long the remaining old chunks are kept, in microseconds.
    pub delete_grace: u64,
}

/// The revision that a [`SyncObject`] writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncedVersion {
    pub attributes: VersionAttributes,
    /// Its policy and data, in place of any revision with its number. `None` updates an existing revision.
    pub body: Option<(PolicyName, ImportBody)>,
}

impl SyncObject {
    /// The data that it writes.
    pub fn body(&self) -> Option<&ImportBody> {
        self.write.as_ref()?.body.as_ref().map(|(_, body)| body)
    }
}
