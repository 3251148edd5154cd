//! Commands about access keys and the master key, from feature level 5 on. Secrets are sealed before
//! they get here.

use model::{AccessKeyId, Sealed, UserName};
use serde::{Deserialize, Serialize};

/// Replaces the seals of the master key, by compare-and-set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutMasterKey {
    /// The seals that the proposer read; none before the key is made.
    pub expected: Vec<Sealed>,
    /// The key under each secret that opens it: one or two, the newest secret last.
    pub seals: Vec<Sealed>,
}

/// Makes or changes an access key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PutAccessKey {
    /// Makes a key; refused if its id is taken.
    New {
        /// Its id.
        id: AccessKeyId,
        /// Its user.
        user: UserName,
        /// Its secret, under the master key.
        secret: Sealed,
        /// Its policy.
        policy: Option<String>,
    },
    /// Changes a key.
    Existing {
        /// The key.
        key: NamedKey,
        /// `None`: unchanged.
        enabled: Option<bool>,
        /// `None`: unchanged; `Some(None)`: none.
        policy: Option<Option<String>>,
    },
}

/// The access key that a command is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedKey {
    /// Its id.
    pub id: AccessKeyId,
    /// With a user, the keys of all other users are *not found*.
    pub of: Option<UserName>,
}
