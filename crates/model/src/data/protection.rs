//! An object's owner, ACL and encryption. The metadata nodes record them; gateways enforce them.

use crate::{AccountName, Error, Sealed};
use serde::{Deserialize, Serialize};

/// Maximum number of grants in an ACL.
pub const MAX_GRANTS: usize = 100;

/// Bytes of a sealed data key: nonce, key and tag.
const SEALED_KEY_BYTES: usize = 12 + 32 + 16;

/// The owner, ACL and encryption of a new version or a multipart upload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Protection {
    /// The owning account, if it differs from the container's.
    pub owner: Option<AccountName>,
    /// The ACL. Without one the owner has full control; an empty ACL grants nothing.
    pub grants: Option<Vec<Grant>>,
    /// The data key, if a gateway encrypted the object.
    pub encryption: Option<Encryption>,
}

/// An ACL entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The recipient of the permission.
    pub grantee: Grantee,
    /// The permission.
    pub permission: Permission,
}

impl Grant {
    /// Whether an ACL gives this permission, alone or as a part of full control.
    pub fn is_in(&self, acl: &[Self]) -> bool {
        acl.iter().any(|other| {
            other.grantee == self.grantee
                && [self.permission, Permission::FullControl].contains(&other.permission)
        })
    }

    /// The permissions that both ACLs give.
    pub fn common(first: &[Self], second: &[Self]) -> Vec<Self> {
        let mut common = Vec::from_iter(first.iter().filter(|grant| grant.is_in(second)).cloned());
        for grant in second {
            if grant.is_in(first) && !grant.is_in(&common) {
                common.push(grant.clone());
            }
        }
        common
    }
}

/// The recipient of a permission.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Grantee {
    /// The users of an account.
    Account(AccountName),
    /// Everybody, including anonymous clients.
    AllUsers,
    /// Everybody who signs a request.
    AuthenticatedUsers,
    /// S3's group that delivers access logs. It has no members here.
    LogDelivery,
}

/// A permission in an S3 ACL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Permission {
    /// Reading an object, or listing a bucket.
    Read,
    /// Storing and deleting the objects of a bucket.
    Write,
    /// Reading the ACL.
    ReadAcp,
    /// Changing the ACL.
    WriteAcp,
    /// All of these.
    FullControl,
}

/// The wrapped data key of an encrypted object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Encryption {
    /// The holder of the wrapping key.
    pub by: KeyHolder,
    /// The data key, wrapped (sealed) under the holder's key.
    pub key: Sealed,
}

/// The holder of the key that wraps a data key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum KeyHolder {
    /// The client, which sends the key with each request (SSE-C).
    Customer,
    /// The cluster, with its master key (SSE-S3).
    Cluster,
}

impl Protection {
    /// Whether nothing is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Rejects values that exceed the limits.
    pub fn check(&self) -> Result<(), Error> {
        if self.grants.as_ref().is_some_and(|grants| grants.len() > MAX_GRANTS) {
            return Err(Error::invalid(format!("an ACL has at most {MAX_GRANTS} grants")));
        }
        if self
            .encryption
            .as_ref()
            .is_some_and(|encryption| encryption.key.0.len() != SEALED_KEY_BYTES)
        {
            return Err(Error::invalid(format!("a sealed data key has {SEALED_KEY_BYTES} bytes")));
        }
        Ok(())
    }
}
