//! The records of a second site: remotes, account mirrors, the settings that a replica inherits, and shared identities.
//!
//! The Raft log, the records, the service `Sites` and the replica API encode these types in postcard. So add variants
//! only at the end, and change no field.

mod account;
mod bucket;
pub mod restriction;
mod shared;
pub mod statements;

pub use account::{AccountMirror, MAX_MESSAGES, MirrorRole, Remote, SiteList};
pub use bucket::{
    BucketChange, BucketSite, Configuration, ContainerSettings, Contents, Promotion, Revocation,
    SourceSettings, StatementId,
};
pub use shared::{
    MAX_SHARED, SharedChange, SharedItem, SharedKey, SharedMark, SharedName, SharedOutcome,
    SharedState,
};

use crate::{AccountName, Error, ReplicationRule, UserName};

/// Follows the remote's name in the rules that an account mirror sets. No remote can have such a name.
const ACCOUNT_RULE_SUFFIX: &str = "+account";

/// The expiry of a version that a mirror has given up, and that only its compliance lock keeps. Such a version is no part
/// of its object's history, and goes when the lock ends.
pub const SET_ASIDE: u64 = 1;

/// The first of a site's local changes, if it has suspended its copy of an account.
pub const SUSPENDED_HERE: &str = "the account is suspended";

/// The property in which a mirrored account records the ids of the Swift grants that both sites have had. Only daemons see
/// and change it, and it is not mirrored.
pub const SHARED_GRANTS: &str = "swift:mirror-grants";

/// No user can take this name, and the session of an IAM role has one more slash.
const SITE_USER: &str = "assumed-role/site";

/// The name under which the other site writes the replicas of an account mirror.
pub fn site_user(account: &AccountName) -> Result<UserName, Error> {
    UserName::new(Some(account.clone()), SITE_USER)
}

/// Whether a name is that of [`site_user`].
pub fn is_site_user(user: &UserName) -> bool {
    user.user() == SITE_USER
}

/// The rule that an account mirror sets for a bucket.
pub fn account_rule(remote: &str, bucket: String) -> ReplicationRule {
    ReplicationRule::new(format!("{remote}{ACCOUNT_RULE_SUFFIX}"), bucket, String::new())
}

/// If the remote of a rule is that of an [`account_rule`], the name of the stored remote.
pub fn account_remote(rule_remote: &str) -> Option<&str> {
    rule_remote.strip_suffix(ACCOUNT_RULE_SUFFIX)
}
