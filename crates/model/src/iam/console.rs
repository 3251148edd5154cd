//! The console's logins and share links. Both travel in signed tokens, so ending one takes a record.

use super::IdentityName;
use crate::{AccessKeyId, AccountName, ContainerName, Hash, ObjectName, UserName};
use serde::{Deserialize, Serialize};

/// One login to the console.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleLogin {
    /// The user or IAM role whose rights the login has.
    pub principal: IdentityName,
    /// The hash of its cookie.
    pub id: Hash,
    /// The expiry, in seconds since 1970.
    pub expires: u64,
}

/// A presigned URL that the cluster has signed for a user. It works only while this record exists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareLink {
    /// The user or IAM role whose rights the link has.
    pub principal: IdentityName,
    /// The temporary key that has signed the link, and nothing else.
    pub id: AccessKeyId,
    /// The user, or the session of the IAM role.
    pub creator: UserName,
    /// The account of the shared object.
    pub account: AccountName,
    /// Its bucket.
    pub container: ContainerName,
    /// Its name.
    pub object: ObjectName,
    /// The expiry, in seconds since 1970.
    pub expires: u64,
    /// The access key with which the creator had logged in.
    pub key: Option<AccessKeyId>,
}

impl ShareLink {
    /// The longest lifetime of a presigned URL, in seconds.
    pub const MAX_SECONDS: u64 = 7 * 24 * 3600;
}
