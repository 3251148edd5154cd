//! What an S3 bucket adds to a container: a globally unique name, and bucket configurations, such as its policy or its
//! CORS rules. Public names call a bucket configuration a "document".

use crate::{AccountName, Container, ContainerName, JobKind, Slot};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum size of a bucket configuration, in bytes.
pub const MAX_DOCUMENT_BYTES: usize = 128 * 1024;

/// The stored form of the public access block with which a container is created. The state machine writes these bytes,
/// so they never change. Release 0.5 ignores the last field.
pub const DEFAULT_BLOCK: &[u8] =
    b"\x01{\"block_acls\":true,\"ignore_acls\":true,\"block_policy\":false,\
    \"restrict_buckets\":false,\"is_default\":true}";

impl Container {
    /// Whether the container still has the public access block that it got at its creation.
    pub fn has_initial_block(&self) -> bool {
        self.documents.get(&DocumentKind::PublicAccess) == Some(&self.incarnation)
    }
}

/// An account's reservation of a bucket name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The account.
    pub account: AccountName,
    /// Raft log time at which the reservation was made or last renewed, in microseconds since 1970.
    pub time: u64,
}

impl Claim {
    /// The slot that stores the reservation of a name.
    pub fn slot(bucket: &ContainerName) -> Slot {
        let [first, second, ..] = *blake3::hash(bucket.as_str().as_bytes()).as_bytes();
        Slot(u16::from_be_bytes([first, second]))
    }
}

/// A container's bucket configurations, each with a change counter that increases with every change.
pub type Documents = BTreeMap<DocumentKind, u64>;

/// A kind of bucket configuration. Only gateways parse the configurations. Stored records identify the kinds
/// by number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "the names are those of S3's settings")]
pub enum DocumentKind {
    Acl,
    Policy,
    PublicAccess,
    Ownership,
    Cors,
    Lifecycle,
    Website,
    Notifications,
    Encryption,
    Tags,
}

impl std::fmt::Display for DocumentKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Acl => "ACL",
            Self::Policy => "policy",
            Self::PublicAccess => "public access block",
            Self::Ownership => "ownership",
            Self::Cors => "CORS",
            Self::Lifecycle => "lifecycle",
            Self::Website => "website",
            Self::Notifications => "notifications",
            Self::Encryption => "encryption",
            Self::Tags => "tags",
        })
    }
}

impl DocumentKind {
    /// Every kind, in the order of its number.
    pub const ALL: [Self; 10] = [
        Self::Acl,
        Self::Policy,
        Self::PublicAccess,
        Self::Ownership,
        Self::Cors,
        Self::Lifecycle,
        Self::Website,
        Self::Notifications,
        Self::Encryption,
        Self::Tags,
    ];

    /// The job that exists as long as a container has this configuration.
    pub fn job(self) -> Option<JobKind> {
        match self {
            Self::Lifecycle => Some(JobKind::Lifecycle),
            Self::Notifications => Some(JobKind::Notifications),
            _ => None,
        }
    }
}
