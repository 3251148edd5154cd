//! The users, access keys, groups, IAM roles, policies and OIDC providers that an account mirror shares.

use crate::{AccessKeyId, Hash, Identity, IdentityKind, KeyHash, Role, Suspension};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Maximum number of identities and access keys of a mirrored account.
pub const MAX_SHARED: usize = 20_000;

/// The name of an identity or an access key within its account.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SharedName {
    /// An identity.
    Identity(IdentityKind, String),
    /// An access key.
    Key(AccessKeyId),
}

impl SharedName {
    /// Whether this is a group or a named policy. Those admit nobody by themselves.
    pub fn is_attachment(&self) -> bool {
        matches!(self, Self::Identity(IdentityKind::Group | IdentityKind::Policy, _))
    }
}

impl fmt::Display for SharedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Identity(kind, name) => write!(f, "{kind} {name}"),
            Self::Key(id) => write!(f, "access key {id}"),
        }
    }
}

/// An identity, or an access key without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SharedItem {
    /// A user.
    User {
        /// Its groups, policies and limits.
        identity: Identity,
        /// Its base role.
        role: Role,
        /// The hash of its password.
        password: KeyHash,
        /// Why it is locked out, if it is.
        suspension: Option<Suspension>,
    },
    /// Any other identity.
    Identity(Identity),
    /// An access key.
    Key(SharedKey),
}

impl SharedItem {
    /// The identity, unless this is an access key.
    pub fn identity(&self) -> Option<&Identity> {
        match self {
            Self::User { identity, .. } | Self::Identity(identity) => Some(identity),
            Self::Key(_) => None,
        }
    }

    /// The user, if this is an access key.
    pub fn user_of_key(&self) -> Option<SharedName> {
        let Self::Key(key) = self else { return None };
        Some(SharedName::Identity(IdentityKind::User, key.user.clone()))
    }
}

/// An access key. Its user may lift the restrictions that it has set itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedKey {
    /// The user's name within the account.
    pub user: String,
    /// Whether it can be used.
    pub enabled: bool,
    /// Whether its user has disabled it.
    pub is_disabled_by_user: bool,
    /// Its policy.
    pub policy: Option<String>,
    /// Whether its user has set the policy.
    pub is_policy_by_user: bool,
    /// Its expiry, in seconds since 1970.
    pub expires: Option<u64>,
    /// Whether its user has set the expiry.
    pub is_expiry_by_user: bool,
}

/// Marks an item as shared between the sites. An item without a mark is a site's own, and no mirror changes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedMark {
    /// The item's digest at the source.
    pub source: Hash,
    /// Its digest at this site when it was marked.
    pub local: Hash,
}

impl SharedMark {
    /// The digest of no item. As `source`, it means that the two sites are not known to have the same item.
    pub const UNKNOWN: Hash = Hash([0; Hash::LEN]);
}

/// An item or a mark at one site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedState {
    /// The name.
    pub name: SharedName,
    /// A hash of the item's records, which only this site can compute; `None` if there is no such item.
    pub digest: Option<Hash>,
    /// The mark.
    pub mark: Option<SharedMark>,
}

/// The state of an item at its source. `Debug` shows only the name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedChange {
    /// The name.
    pub name: SharedName,
    /// The item with its digest; `None` if it was deleted.
    pub item: Option<(Box<SharedItem>, Hash)>,
    /// The secret of an access key, in plaintext.
    pub secret: Option<String>,
    /// Whether the replica lacks earlier changes of objects, so that only the item's restrictions may take effect.
    pub is_early: bool,
}

impl fmt::Debug for SharedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedChange").field("name", &self.name).finish_non_exhaustive()
    }
}

/// What a replica has done with a [`SharedChange`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SharedOutcome {
    /// It has the item, with its own restrictions.
    Applied,
    /// It keeps its own state on purpose.
    Kept(String),
    /// It could not take the item.
    Failed(String),
    /// It has only the restrictions of an [early](SharedChange::is_early) change.
    Held,
}
