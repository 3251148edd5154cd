//! A bucket's fence, its last promotion, and the settings that it has from its source.

use crate::{
    ContainerName, DocumentKind, Documents, Hash, JobId, PolicyName, Properties, UserName,
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

/// The SHA-256 of a policy's statement.
pub type StatementId = [u8; 32];

/// The settings that a source sends to its replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceSettings {
    /// The source's name, as its policy has it.
    pub bucket: ContainerName,
    /// The configurations in their stored form: all of them in an account mirror, else those that can restrict.
    pub documents: BTreeMap<DocumentKind, Vec<u8>>,
    /// Whether a policy or an ACL of the bucket grants something to everybody.
    pub is_public: bool,
    /// Set in an account mirror.
    pub container: Option<ContainerSettings>,
}

/// The settings in a container's own record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerSettings {
    /// The properties.
    pub properties: Properties,
    /// The storage policy.
    pub policy: Option<PolicyName>,
    /// The quota. A replica gets it with its promotion, because a new version arrives before the old ones go.
    pub quota: Option<u64>,
    /// Whether an operator has frozen it. A replica is frozen with its promotion.
    pub is_frozen: bool,
}

/// The end of a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promotion {
    /// The container in the identity of its source, if it had one.
    pub source: Option<Hash>,
    /// As [`Peer::accepted`](crate::Peer::accepted).
    pub accepted: u64,
    /// Whether the source goes on taking writes.
    pub is_drill: bool,
}

/// What a bucket keeps about the other site. It outlasts rules and promotions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketSite {
    /// The last [order](super::AccountMirror::order) that has changed the bucket; 0 for none.
    pub order: u64,
    /// Set from a promotion until the bucket is a replica again.
    pub promotion: Option<Promotion>,
    /// Of a replica: its source's restricting configurations, and the settings that wait for a promotion.
    pub source: Option<SourceSettings>,
    /// The ids of the bucket's restrictions that follow the source, such as the Denies of its policy. All others are this
    /// site's own. Also the ids of the grants that both sites have had: one that the bucket lacks was revoked here.
    pub shared_denies: BTreeSet<StatementId>,
    /// Of a source: what its replica could not take over. Of a replica: why it cannot follow its source in everything.
    pub warnings: Vec<String>,
}

/// What may be in a bucket that becomes a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Contents {
    /// Nothing, or only what its former target has too.
    Sent,
    /// Also the changes in its queue, which were saved.
    Saved,
    /// Anything.
    Discarded,
}

/// A change of a bucket's part in a mirror.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BucketChange {
    /// Stops all writes and lifecycle rules. A fenced replica is one whose source is gone.
    Fence {
        /// If set, nothing happens unless the bucket's rule has this revision.
        rule: Option<u64>,
    },
    /// Lifts the fence. An order lifts only the fence of an order.
    Unfence,
    /// As [`ReplicaAction::Promote`](crate::ReplicaAction::Promote).
    Promote {
        /// As [`Promotion::is_drill`].
        is_drill: bool,
    },
    /// As [`ReplicaAction::Accept`](crate::ReplicaAction::Accept).
    Accept {
        /// The user who may open sessions.
        user: UserName,
        /// What the bucket may hold.
        contents: Contents,
    },
    /// Changes the settings of a replica.
    Configure(Box<Configuration>),
    /// Records at a source what its replica has answered to the settings.
    Report {
        /// As [`BucketSite::warnings`].
        warnings: Vec<String>,
        /// As [`BucketSite::shared_denies`]; `None` leaves them unchanged.
        shared_denies: Option<BTreeSet<StatementId>>,
    },
    /// Adds the periods of dates for which the source has lost its history to those of a replica. Feature level 14.
    AddLostHistory(Vec<Range<u64>>),
    /// Takes rights away from a fenced source, as its successor has done. Feature level 14.
    Revoke(Box<Revocation>),
}

/// An atomic change of a fenced source's settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    /// The revisions that the bucket's configurations must have.
    pub expected: Documents,
    /// The configurations to write or remove.
    pub documents: Vec<(DocumentKind, Option<Vec<u8>>)>,
    /// The properties to remove.
    pub properties: Vec<String>,
    /// The ids to add to [`BucketSite::shared_denies`].
    pub shared: BTreeSet<StatementId>,
}

/// An atomic change of a replica's settings. Empty fields change nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// The session.
    pub session: JobId,
    /// The revisions that the bucket's configurations must have.
    pub expected: Option<Documents>,
    /// The configurations to write or remove.
    pub documents: Vec<(DocumentKind, Option<Vec<u8>>)>,
    /// [`BucketSite::source`] and [`BucketSite::shared_denies`].
    pub source: Option<(SourceSettings, BTreeSet<StatementId>)>,
    /// All properties.
    pub properties: Option<Properties>,
    /// The storage policy.
    pub policy: Option<Option<PolicyName>>,
    /// Whether the quota is removed.
    pub removes_quota: bool,
}

impl Configuration {
    /// A change without any effect.
    pub fn new(session: JobId) -> Self {
        Self {
            session,
            expected: None,
            documents: Vec::new(),
            source: None,
            properties: None,
            policy: None,
            removes_quota: false,
        }
    }
}
