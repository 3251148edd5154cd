//! The settings of a bucket. Versioning and object lock are fields of its container; each of the others is stored as a
//! separate `S3BucketConfig`.

mod config;
pub mod creation;
pub mod document;
mod encryption;
pub mod lock;
pub mod mirror;
mod ownership;
mod public_access;
pub mod tags;
#[cfg(test)]
mod tests;
pub mod unsupported;
pub mod versioning;

use crate::{
    Code, Result,
    access::{Policy, acl},
    cors, lifecycle, notification, website,
};
use model::{AccountName, DocumentKind, Grant, Tags};
use std::collections::{BTreeMap, BTreeSet};

pub use config::{S3BucketConfig, kind_of};
pub use encryption::EncryptionConfig;
pub use ownership::ObjectOwnership;
pub use public_access::PublicAccess;

/// The parsed configuration of a bucket.
#[derive(Debug, Clone, Default)]
pub struct BucketSettings {
    pub acl: Option<Vec<Grant>>,
    pub policy: Option<Policy>,
    /// The public access block that somebody has set.
    pub public_access: Option<PublicAccess>,
    /// Whether the bucket has the block of a new bucket instead, which concerns only the ACLs of S3.
    pub has_default_block: bool,
    pub ownership: Option<ObjectOwnership>,
    pub cors: Option<cors::CorsConfig>,
    pub lifecycle: Option<lifecycle::LifecycleConfig>,
    pub website: Option<website::WebsiteConfig>,
    pub notifications: Option<notification::NotificationConfig>,
    pub encryption: Option<EncryptionConfig>,
    pub tags: Option<Tags>,
    /// The kinds of configuration that cannot be decoded. Their fields above hold the strictest value.
    pub unreadable: BTreeSet<DocumentKind>,
    /// The size of each configuration in its stored form.
    pub stored_bytes: BTreeMap<DocumentKind, usize>,
}

impl BucketSettings {
    /// An estimate of the memory. A short text takes a few bytes in the stored form, and 56 in memory.
    pub fn bytes(&self) -> usize {
        let sizes = self.stored_bytes.iter().map(|(kind, stored)| match kind {
            DocumentKind::Policy => self.policy.as_ref().map_or(0, Policy::bytes),
            _ => 16 * stored,
        });
        size_of::<Self>() + sizes.sum::<usize>()
    }

    /// The block that binds the ACLs of S3. The default block only ignores public ACLs once the bucket's policy is
    /// public, so that applications which send them work in such a bucket.
    pub fn s3_block(&self) -> PublicAccess {
        if !self.has_default_block {
            self.public_access_block()
        } else if self.policy.as_ref().is_some_and(Policy::is_public) {
            PublicAccess::ACLS_IGNORED
        } else {
            PublicAccess::ACLS_BLOCKED
        }
    }

    /// The kinds of public access that somebody has blocked, in every API.
    pub fn public_access_block(&self) -> PublicAccess {
        self.public_access.unwrap_or_default()
    }

    /// Whether ACLs and object owners are in effect.
    pub fn uses_acls(&self) -> bool {
        self.ownership != Some(ObjectOwnership::BucketOwnerEnforced)
    }

    /// The effective owner of an object whose recorded owner is `stored`, in a bucket of `account`.
    pub fn owner<'a>(
        &self,
        account: &'a AccountName,
        stored: Option<&'a AccountName>,
    ) -> &'a AccountName {
        stored.filter(|_| self.uses_acls()).unwrap_or(account)
    }

    /// Whether its policy or its ACL makes the bucket public.
    pub fn is_public(&self) -> bool {
        self.policy.as_ref().is_some_and(Policy::is_public)
            || self.acl.as_deref().is_some_and(acl::is_public)
    }

    /// Whether new objects are encrypted with SSE-S3 or SSE-KMS unless the request has its own key.
    pub fn encrypts_by_default(&self) -> bool {
        self.encryption.as_ref().is_some_and(|config| config.by_default)
    }

    /// The name of the KMS key with which new objects are encrypted by default.
    pub fn default_kms_key(&self) -> Option<&str> {
        self.encryption.as_ref()?.kms_key()
    }

    /// Whether SSE-C is blocked for new objects.
    pub fn blocks_customer_keys(&self) -> bool {
        self.encryption.as_ref().is_some_and(|config| config.blocks_customer_keys == Some(true))
    }

    /// Rejects a new ACL, of the bucket or of an object, that the settings rule out.
    pub fn check_new_acl(&self, grants: &[Grant]) -> Result<()> {
        if !self.uses_acls() {
            return Err(Code::AccessControlListNotSupported.because(
                "The bucket does not allow ACLs: its ownership is BucketOwnerEnforced. Grant rights \
                 with a policy, and upload without an ACL or with bucket-owner-full-control \
                 (rclone: --s3-acl bucket-owner-full-control).",
            ));
        }
        if self.s3_block().block_acls && acl::is_public(grants) {
            let reason = "the ACL is public, and BlockPublicAcls is set, as in every new \
                bucket. Send no public ACL, or have the bucket's owner lift the block: in the console, or \
                with aws s3api delete-public-access-block.";
            return Err(crate::Error::denied(reason));
        }
        Ok(())
    }

    /// Rejects a new policy that the settings rule out.
    pub fn check_new_policy(&self, policy: &Policy) -> Result<()> {
        if self.public_access_block().block_policy && policy.is_public() {
            let reason = "the policy is public, and BlockPublicPolicy is set.";
            return Err(crate::Error::denied(reason));
        }
        Ok(())
    }
}
