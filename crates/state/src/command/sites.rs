//! Commands for a second site.

use super::Command;
use model::{
    AccountName, ContainerId, Hash,
    sites::{
        AccountMirror, BucketChange, Remote, SharedItem, SharedName, restriction::Restriction,
    },
};
use serde::{Deserialize, Serialize};

/// Changes a record of the directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SetSite {
    /// Creates or replaces a remote. Returns `Done`.
    PutRemote(Remote),
    /// Removes a remote, unless an account mirror uses it. Returns `Done`.
    DeleteRemote(String),
    /// Creates an account mirror, or replaces the one with the same revision. Returns `Written`, with the order as id.
    PutMirror(AccountMirror),
    /// Removes an account mirror, and leaves its marks. Returns `Done`.
    DeleteMirror(AccountName),
    /// Changes a shared item together with its mark. Returns `Done`.
    Share(Box<Share>),
    /// The same for an item to which this site has added restrictions.
    ShareRestricted(Box<Share>, Vec<Restriction>),
    /// Records whether the source has suspended the account. A site that follows the source suspends it too.
    /// Returns `Done`.
    FollowSuspension {
        account: AccountName,
        /// The order that the account's mirror must have.
        order: u64,
        is_suspended: bool,
    },
}

/// Changes an identity or an access key for an account mirror. Either all of it takes effect, or nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    pub account: AccountName,
    /// The order that the account's mirror must have.
    pub order: u64,
    /// The item.
    pub name: SharedName,
    /// The digest that the item must have; `None` if it must be absent.
    pub expected: Option<Hash>,
    /// The commands that change the item.
    pub commands: Vec<Command>,
    /// The source's item and digest; `None` removes the mark.
    pub source: Option<(SharedItem, Hash)>,
}

/// Changes a container's part in a mirror. Returns `Progress`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetBucketSite {
    pub container: ContainerId,
    pub incarnation: u64,
    /// The order of the account's mirror that the change follows. It is rejected once a later order has reached the
    /// container, so a gateway that has stalled undoes nothing.
    pub order: Option<u64>,
    pub change: BucketChange,
}
