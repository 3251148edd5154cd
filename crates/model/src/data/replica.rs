//! Replicas: containers that clients only read, and that one session of a mirror or an import writes.
//!
//! The Raft log and the records store these types, except the status, so add variants only at the end.

use crate::{
    AccountName, ContainerLock, ContainerName, Description, Hash, JobId, Lock, ObjectName,
    Protection, UploadId, UserName, Version, Versioning,
};
use serde::{Deserialize, Serialize};

/// Stands for the session in a write that only replaces lost data. Such a write may prepare chunks in any container.
pub const HEALING_SESSION: JobId = JobId([0; JobId::LEN]);

/// The identity of a source or a target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// Identifies the container. One that is deleted and created again gets another value.
    pub container: Hash,
    /// The generation of its cluster, which rises with each restore.
    pub generation: u64,
    /// For a replica, the log index at which it became one; otherwise 0. To its source, a replica mixes a hash of its
    /// site's master key into the highest 24 bits.
    pub accepted: u64,
}

impl Peer {
    /// Creates an identity.
    pub fn new(container: Hash, generation: u64, accepted: u64) -> Self {
        Self { container, generation, accepted }
    }

    /// The identity that a replica shows to its source, with a hash of its site's master key.
    #[doc(hidden)]
    pub fn with_key_mark(self, [a, b, c]: [u8; 3]) -> Self {
        Self { accepted: self.accepted ^ u64::from_be_bytes([a, b, c, 0, 0, 0, 0, 0]), ..self }
    }

    /// The part of an identity that no key's mark changes. After a restore, a log index has the highest bits too, so
    /// only two such parts can be compared.
    #[doc(hidden)]
    pub fn without_key_mark(self) -> Self {
        Self { accepted: self.accepted & (u64::MAX >> 24), ..self }
    }

    /// The [container](Self::container) in an identity. The time of creation distinguishes it from those of other clusters.
    #[doc(hidden)]
    pub fn container_hash(id: &crate::ContainerId, incarnation: u64, created: u64) -> Hash {
        let [incarnation, created] = [incarnation, created].map(u64::to_be_bytes);
        Self::named(&[&id.0[..], &incarnation, &created].concat()).container
    }

    /// The identity of a bucket in a foreign store, from any bytes that name it.
    pub fn named(name: &[u8]) -> Self {
        Self::new(Hash(*blake3::hash(name).as_bytes()), 0, 0)
    }
}

/// What a replica tells its source, so that a rollback of either one's disks is noticed.
///
/// A *checkpoint* is a log time that a source records, and then sends to its replica; 0 stands for none. A source sends
/// one after it has written objects, and before it takes their names from the queue.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoints {
    /// The last checkpoint from the source.
    pub received: u64,
    /// For a former source: its own checkpoint that the new source must have received as a replica.
    pub required: u64,
}

/// The state of a replica. Times are in microseconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReplicaStatus {
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The user who may open sessions.
    pub user: UserName,
    /// The replica's identity.
    pub identity: Peer,
    /// The only source that it accepts. The first session sets it.
    pub source: Option<Peer>,
    /// The date at which a session was last opened, or reported progress.
    pub contact: Option<u64>,
    /// The source's last report of [`ReplicationStatus::complete_up_to`](crate::ReplicationStatus::complete_up_to).
    pub complete_up_to: Option<u64>,
    /// Its checkpoints.
    pub checkpoints: Checkpoints,
    /// In the status of a session: a number that changes when another process leads the replica's partition.
    #[serde(skip)]
    pub leader: u64,
}

impl ReplicaStatus {
    /// Creates the status of a replica that has had no session.
    pub fn new(
        account: AccountName,
        container: ContainerName,
        user: UserName,
        identity: Peer,
    ) -> Self {
        Self {
            account,
            container,
            user,
            identity,
            source: None,
            contact: None,
            complete_up_to: None,
            checkpoints: Checkpoints::default(),
            leader: 0,
        }
    }
}

/// A change of a replica's state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaAction {
    /// Makes a container a replica, removes its replication rule and thaws it. The container must be empty, a replica,
    /// or the source of a mirror with nothing unsent. Such a source then accepts only its former target.
    Accept {
        /// The user who may open sessions.
        user: UserName,
        /// Accepts any container, for any source. The source will remove the objects that it does not have.
        discard: bool,
    },
    /// Opens a session, and ends the previous one.
    Open {
        /// The source's identity.
        source: Peer,
        /// Accepts a source that was restored since the last session.
        discard: bool,
        /// The source's versioning.
        versioning: Versioning,
        /// The source's object lock. `None` leaves the replica's unchanged.
        lock: Option<ContainerLock>,
    },
    /// Records how far the replica is complete.
    Progress {
        /// The session.
        session: JobId,
        /// As [`ReplicaStatus::complete_up_to`].
        complete_up_to: Option<u64>,
        /// As [`Checkpoints::received`].
        checkpoint: u64,
    },
    /// Aborts a multipart upload.
    AbortUpload {
        /// The session.
        session: JobId,
        /// The object's name.
        object: ObjectName,
        /// The upload.
        upload: UploadId,
    },
    /// Ends the session, aborts the open uploads, and makes the container writable.
    Promote,
}

/// The attributes that an imported version had in a foreign store. Each has 1 to 1,024 bytes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Foreign {
    /// Its version id, the *alias*, which S3 shows and accepts in place of the number.
    pub id: Option<String>,
    /// Its ETag, for comparisons with that store.
    pub etag: Option<String>,
}

/// The attributes of a version or delete marker that a session sets: all but the data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionAttributes {
    /// Its number.
    pub version: Version,
    /// Whether it is the null version. An earlier null version that is not removed gets its number as id.
    pub null: bool,
    /// The time of its creation, in microseconds since 1970.
    pub created: u64,
    /// The time of its last change, in microseconds since 1970.
    pub modified: u64,
    /// As [`ObjectEntry::delete_at`](crate::ObjectEntry::delete_at).
    pub delete_at: Option<u64>,
    /// Its metadata; ignored for a delete marker.
    pub description: Description,
    /// Its owner, ACL and data key; ignored for a delete marker. An update without data keeps the stored key.
    pub protection: Protection,
    /// Its lock; ignored for a delete marker. The retention may have ended.
    pub lock: Lock,
    /// Its attributes in a foreign store.
    pub foreign: Foreign,
}

/// Which version of an object is current after a session's write.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CurrentVersion {
    /// The same as before. None is current if that one is removed or replaced, or if the object is new.
    #[default]
    Unchanged,
    /// The newest version or delete marker.
    Newest,
    /// None.
    None,
    /// This version or delete marker, which must exist.
    Version {
        /// Its number.
        version: Version,
        /// As [`ObjectEntry::current_since`](crate::ObjectEntry::current_since). It is not kept while the version is the
        /// newest and has no `until`.
        since: Option<u64>,
        /// As [`ObjectEntry::current_until`](crate::ObjectEntry::current_until).
        until: Option<u64>,
    },
}
