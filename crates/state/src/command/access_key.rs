//! Commands for access keys and the master key. Secrets arrive encrypted.

use model::{AccessKeyId, Sealed, UserName};
use serde::{Deserialize, Serialize};

/// Replaces the encrypted copies of the master key, by compare-and-set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutMasterKey {
    /// The copies that the proposer read; empty before the key is created.
    pub expected: Vec<Sealed>,
    /// The key encrypted under each of one or two secrets, the newest secret last.
    pub seals: Vec<Sealed>,
}

/// Creates or changes an access key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PutAccessKey {
    /// Creates a key; rejected if its id is taken.
    New {
        id: AccessKeyId,
        user: UserName,
        /// Its secret key, encrypted under the master key.
        secret: Sealed,
        policy: Option<String>,
    },
    /// Changes a key.
    Existing {
        key: AccessKeyRef,
        /// `None`: unchanged.
        enabled: Option<bool>,
        /// `None`: unchanged; `Some(None)`: none.
        policy: Option<Option<String>>,
    },
    /// Creates a key like `New`, on behalf of its own user, who may change the policy later.
    Own {
        id: AccessKeyId,
        user: UserName,
        /// Its secret key, encrypted under the master key.
        secret: Sealed,
        policy: Option<String>,
    },
    /// Replaces the secret of a key, and keeps its restrictions.
    Secret {
        id: AccessKeyId,
        /// The user for whom the secret was encrypted. Another user's key is *not found*.
        user: UserName,
        /// The new secret key, encrypted under the master key.
        secret: Sealed,
    },
    /// Creates a key for the admin API (feature level 15).
    Admin {
        id: AccessKeyId,
        user: UserName,
        /// Its secret key, encrypted under the master key.
        secret: Sealed,
        /// Whether its user creates it, as with `Own`.
        is_own: bool,
    },
}

/// The access key that a command addresses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessKeyRef {
    pub id: AccessKeyId,
    /// The user who makes the request; `None` for an operator. The keys of all other users are then *not found*, and
    /// an operator's restrictions hold.
    pub acting_user: Option<UserName>,
}

/// Creates or changes an access key, and sets its expiry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutExpiringKey {
    /// The key, its other changes, and who makes them.
    pub put: PutAccessKey,
    /// In seconds since 1970; `None` removes the expiry.
    pub expires: Option<u64>,
}
