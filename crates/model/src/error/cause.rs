//! The causes of errors that callers react to.

use crate::{AccountName, ContainerId, ContainerName, PartitionId};
use serde::{Deserialize, Serialize};

/// Why a call has failed, where the kind and the subject of an [`Error`](crate::Error) do not tell.
///
/// A cause travels as JSON, so the names of variants and fields are permanent, and their order is not. A receiver
/// ignores a cause that it does not know.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ErrorCause {
    /// No container has this ID.
    NoSuchContainer(ContainerId),
    /// The container is frozen or fenced: permanently if the error is a *conflict*, and otherwise for a snapshot.
    Frozen,
    /// The write exceeds the quota of a bucket or an account. A node of release 0.5 sends no figures, and a
    /// gateway withholds them from callers of other accounts.
    QuotaExceeded(Option<Box<QuotaExcess>>),
    /// A replica, or a container that should be one, has rejected the call.
    Replica(ReplicaRefusal),
    /// The call needs a higher feature level. Callers do not retry, because only an operator can upgrade.
    NeedsLevel,
    /// The bucket has default encryption. The library repeats an upload with a key.
    NeedsEncryption,
    /// A policy or a role denies this action, such as `s3:GetObject`.
    ActionDenied(String),
    /// A login has an unknown user or a wrong password.
    WrongPassword,
    /// A login has the right password, but the user or its account is suspended.
    Suspended,
    /// Too many logins have failed.
    LoginThrottled {
        /// How long the client must wait.
        seconds: u32,
    },
    /// The clock of a joining node differs too much from the cluster's.
    JoinClockSkew,
    /// A daemon has another cluster secret.
    OtherPublicKey,
    /// The client gets no response from a server in the cluster map. The message has advice about the network.
    Unreachable,
    /// The client has no cluster map, because none of its addresses has responded.
    NoNodeResponded,
    /// A gateway has given up a call early, because this partition has had no responsive leader for longer than an
    /// election takes.
    LeaderUnresponsive(PartitionId),
    /// The call needs another replica set, which has had no leader for longer than an election takes.
    SetStaysDown,
    /// Too few volumes accept chunks, and the others have been down for longer than a restart takes.
    VolumesStayDown,
    /// A call has waited until its deadline for nodes or disks that work, but are too busy. A write may still be
    /// applied if the error is *indeterminate*.
    Overloaded,
    /// The transfer memory of a chunk server is used up.
    TooManyTransfers,
    /// The disk of a metadata node is so full that deleting objects fails too.
    DeletesRefused,
}

/// The quota that a write exceeds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaExcess {
    /// Whose quota it is.
    pub scope: QuotaScope,
    /// What the figures count.
    pub unit: QuotaUnit,
    /// The quota.
    pub limit: u64,
}

/// The owner of a quota.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuotaScope {
    /// A bucket.
    Bucket(ContainerName),
    /// An account.
    Account(AccountName),
}

/// What a quota limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuotaUnit {
    /// The bytes of all versions.
    Bytes,
    /// The number of objects.
    Objects,
}

/// The rejections of a replica that gateways must tell apart. Each is a *conflict* about a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaRefusal {
    /// A client tried to change a replica.
    ReadOnly,
    /// The container is not a replica.
    NotReplica,
    /// A later session was opened, or the replica was restored.
    SessionEnded,
    /// The replica belongs to another source.
    OtherSource,
    /// The source has another generation than in the last session.
    SourceRestored,
}
