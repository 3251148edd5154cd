//! The owner and the ACL that a request sets.

use crate::s3::{bucket_lookup::S3Bucket, call::S3Call, error::Result};
use client::{
    AccountName,
    types::{Grant, Grantee, Protection},
};
use s3::{
    Code,
    access::{acl, follows_minio},
    settings::ObjectOwnership,
};

impl S3Call {
    /// The account that will own the object that the request stores.
    pub fn new_owner<'a>(&'a self, bucket: &'a S3Bucket) -> &'a AccountName {
        let account = bucket.account();
        match bucket.settings.ownership.unwrap_or_default() {
            ObjectOwnership::BucketOwnerEnforced => account,
            ObjectOwnership::BucketOwnerPreferred
                if acl::grants_only_bucket_owner(&self.headers, account) =>
            {
                account
            }
            _ => self.caller.account_in(account).unwrap_or(account),
        }
    }

    /// Whether the request follows MinIO's rules in this bucket.
    pub fn follows_minio(&self, bucket: &S3Bucket) -> bool {
        follows_minio(&self.context(), bucket.account(), &bucket.settings)
    }

    /// The ACL in the headers of an upload. MinIO ignores it, so its users' applications send any.
    pub fn upload_acl(&self, bucket: &S3Bucket) -> Result<Option<Vec<Grant>>> {
        if self.follows_minio(bucket) {
            return Ok(None);
        }
        let grants = acl::from_headers(&self.headers, self.new_owner(bucket), bucket.account())?;
        let settings = &bucket.settings;
        let by_gateway =
            self.gateway.config.s3.ignore_public_acls && !settings.public_access_block().block_acls;
        let by_bucket = settings.has_default_block && !settings.s3_block().block_acls;
        if by_gateway || by_bucket {
            // A grant that is not stored cannot take effect once public ACLs count.
            return Ok(grants.and_then(acl::without_public));
        }
        Ok(grants)
    }

    /// The owner and ACL of the object that the request stores.
    pub async fn owner_and_acl(&self, bucket: &S3Bucket) -> Result<Protection> {
        let (owner, account) = (self.new_owner(bucket), bucket.account());
        let grants = self.upload_acl(bucket)?;
        if let Some(grants) =
            grants.as_ref().filter(|_| !acl::grants_only_bucket_owner(&self.headers, account))
        {
            bucket.settings.check_new_acl(grants)?;
            Box::pin(self.check_grantees(grants, owner)).await?;
        }
        Ok(Protection {
            owner: (owner != account).then(|| owner.clone()),
            grants: grants.and_then(|grants| acl::to_stored_form(grants, owner)),
            encryption: None,
        })
    }

    /// The ACL of PutBucketAcl or PutObjectAcl, for a bucket or object of `owner`.
    pub async fn new_acl(&mut self, bucket: &S3Bucket, owner: &AccountName) -> Result<Vec<Grant>> {
        let in_headers = acl::from_headers(&self.headers, owner, bucket.account())?;
        let body = self.body.collect(&self.headers, self.route.operation).await?;
        let message = "Send the ACL either in headers such as x-amz-acl, or in the body.";
        let grants = match (in_headers, body.is_empty()) {
            (Some(grants), true) => grants,
            (None, false) => acl::from_xml(&body, owner)?,
            (Some(_), false) => return Err(Code::UnexpectedContent.because(message).into()),
            (None, true) => return Err(Code::MissingSecurityHeader.because(message).into()),
        };
        drop(body);
        if self.follows_minio(bucket) && acl::grants_others(&grants, &[owner, bucket.account()]) {
            let reason = "a user who was imported from MinIO can set only private ACLs. \
                Use a bucket policy, or detach the policy minio-rules from the user.";
            return Err(s3::Error::denied(reason).into());
        }
        if self.gateway.config.s3.ignore_public_acls && acl::is_public(&grants) {
            let message = "The gateway has ignore_public_acls set, so an ACL cannot publish anything. \
                Use a bucket policy.";
            return Err(Code::NotImplemented.because(message).into());
        }
        bucket.settings.check_new_acl(&grants)?;
        self.check_grantees(&grants, owner).await?;
        Ok(grants)
    }

    /// Rejects grants to nonexistent accounts: someone else could get such a name later.
    pub async fn check_grantees(&self, grants: &[Grant], owner: &AccountName) -> Result<()> {
        for grant in grants {
            if let Grantee::Account(account) = &grant.grantee
                && account != owner
                && !self.gateway.account_exists(account).await?
            {
                let message =
                    format!("A grant refers to the account {account}, which does not exist.");
                return Err(Code::InvalidArgument.because(message).into());
            }
        }
        Ok(())
    }
}
