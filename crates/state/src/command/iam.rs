//! Identities and suspensions.

use super::Reserved;
use model::{AccountName, Identity, IdentityKind, KeyHash, UserName};
use serde::{Deserialize, Serialize};

/// Creates an identity, or replaces the one with the same revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutIdentity {
    /// The new record, with the id and the revision that the caller read.
    pub identity: Identity,
    /// Also creates the user, as a member with this key.
    pub new_user: Option<KeyHash>,
    /// Room for later fields.
    pub reserved: Option<Reserved>,
}

impl PutIdentity {
    /// Whether the identity is new. That of an existing user has revision 0 too, until its first change.
    pub fn creates(&self) -> bool {
        let Identity { name, revision, .. } = &self.identity;
        self.new_user.is_some() || (*revision == 0 && name.kind != IdentityKind::User)
    }
}

/// Suspends a user or an account, or lifts the suspension.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetSuspended {
    /// The user or account.
    pub target: SuspensionTarget,
    /// Whether it is suspended from now on.
    pub suspended: bool,
}

/// What a suspension locks out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SuspensionTarget {
    /// A user, which must exist.
    User(UserName),
    /// An account. Its own record is in another partition, and need not exist.
    Account(AccountName),
    /// What other accounts have granted to the name of an account that was deleted.
    Grants(AccountName),
}
