//! The settings of a bucket. Versioning and object lock are fields of its container; all others are
//! its documents.

pub mod creation;
mod document;
mod encryption;
pub mod fixed;
pub mod lock;
mod ownership;
mod public_access;
pub mod tags;
#[cfg(test)]
mod tests;
pub mod versioning;

use crate::{
    Code, Result,
    access::{Policy, acl},
    cors, lifecycle, notification, website,
};
use model::{AccountName, DocumentKind, Grant, Tags};
use std::collections::BTreeSet;

pub use document::{Document, kind_of};
pub use encryption::Encryption;
pub use ownership::Ownership;
pub use public_access::PublicAccess;

/// All documents of a bucket.
#[derive(Debug, Clone, Default)]
#[allow(missing_docs, reason = "the names are those of S3's settings")]
pub struct Settings {
    pub acl: Option<Vec<Grant>>,
    pub policy: Option<Policy>,
    pub public_access: Option<PublicAccess>,
    pub ownership: Option<Ownership>,
    pub cors: Option<cors::Configuration>,
    pub lifecycle: Option<lifecycle::Configuration>,
    pub website: Option<website::Configuration>,
    pub notifications: Option<notification::Configuration>,
    pub encryption: Option<Encryption>,
    pub tags: Option<Tags>,
    /// The documents that cannot be read. The fields above have the strictest value for these.
    pub unreadable: BTreeSet<DocumentKind>,
}

impl Settings {
    /// The kinds of public access that are blocked.
    pub fn blocks(&self) -> PublicAccess {
        self.public_access.unwrap_or_default()
    }

    /// Whether access lists and the owners of objects count.
    pub fn uses_acls(&self) -> bool {
        self.ownership != Some(Ownership::BucketOwnerEnforced)
    }

    /// The owner of an object that has the `stored` one, in a bucket of `account`.
    pub fn owner<'a>(
        &self,
        account: &'a AccountName,
        stored: Option<&'a AccountName>,
    ) -> &'a AccountName {
        stored.filter(|_| self.uses_acls()).unwrap_or(account)
    }

    /// Whether its policy or its access list makes the bucket public.
    pub fn is_public(&self) -> bool {
        self.policy.as_ref().is_some_and(Policy::is_public)
            || self.acl.as_deref().is_some_and(acl::is_public)
    }

    /// Whether objects are encrypted unless their request brings a key.
    pub fn encrypts_by_default(&self) -> bool {
        self.encryption.is_some_and(|it| it.by_default)
    }

    /// Whether new objects may not have keys of customers.
    pub fn blocks_customer_keys(&self) -> bool {
        self.encryption.is_some_and(|it| it.blocks_customer_keys == Some(true))
    }

    /// Refuses a new access list, of the bucket or of an object, that the settings rule out.
    pub fn admit_acl(&self, grants: &[Grant]) -> Result<()> {
        if !self.uses_acls() {
            return Err(Code::AccessControlListNotSupported.because(
                "The bucket does not allow ACLs: its ownership is BucketOwnerEnforced. Grant rights \
                 with a policy, and upload without an ACL or with bucket-owner-full-control \
                 (rclone: --s3-acl bucket-owner-full-control).",
            ));
        }
        if self.blocks().block_acls && acl::is_public(grants) {
            let message = "Access Denied: the access list is public, and BlockPublicAcls is set.";
            return Err(Code::AccessDenied.because(message));
        }
        Ok(())
    }

    /// Refuses a new policy that the settings rule out.
    pub fn admit_policy(&self, policy: &Policy) -> Result<()> {
        if self.blocks().block_policy && policy.is_public() {
            let message = "Access Denied: the policy is public, and BlockPublicPolicy is set.";
            return Err(Code::AccessDenied.because(message));
        }
        Ok(())
    }
}
