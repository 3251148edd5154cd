//! The owner and the access list that a request sets.

use crate::s3::{buckets::Bucket, call::Call, refusal::Result};
use client::{AccountName, Grant, Grantee, Protection};
use s3::{Code, access::acl, settings::Ownership};

impl Call {
    /// The account that will own the object which the call stores.
    pub fn new_owner<'a>(&'a self, bucket: &'a Bucket) -> &'a AccountName {
        let account = bucket.account();
        match bucket.settings.ownership.unwrap_or_default() {
            Ownership::BucketOwnerEnforced => account,
            Ownership::BucketOwnerPreferred if acl::hands_over(&self.headers, account) => account,
            _ => self.caller.account_in(account).unwrap_or(account),
        }
    }

    /// Owner and access list of the object which the call stores.
    pub async fn protection(&self, bucket: &Bucket) -> Result<Protection> {
        let (owner, account) = (self.new_owner(bucket), bucket.account());
        let grants = acl::from_headers(&self.headers, owner, account)?;
        if let Some(grants) = grants.as_ref().filter(|_| !acl::hands_over(&self.headers, account)) {
            bucket.settings.admit_acl(grants)?;
            Box::pin(self.check_grantees(grants, owner)).await?;
        }
        Ok(Protection {
            owner: (owner != account).then(|| owner.clone()),
            grants: grants.and_then(|grants| acl::stored(grants, owner)),
            encryption: None,
        })
    }

    /// The access list of PutBucketAcl or PutObjectAcl, for a thing of `owner`.
    pub async fn new_acl(&mut self, bucket: &Bucket, owner: &AccountName) -> Result<Vec<Grant>> {
        let in_headers = acl::from_headers(&self.headers, owner, bucket.account())?;
        let body = self.body.collect(&self.headers, self.route.operation).await?;
        let message = "Send the access list either in headers like x-amz-acl or in the body.";
        let grants = match (in_headers, body.is_empty()) {
            (Some(grants), true) => grants,
            (None, false) => acl::from_xml(&body, owner)?,
            (Some(_), false) => return Err(Code::UnexpectedContent.because(message).into()),
            (None, true) => return Err(Code::MissingSecurityHeader.because(message).into()),
        };
        drop(body);
        bucket.settings.admit_acl(&grants)?;
        self.check_grantees(&grants, owner).await?;
        Ok(grants)
    }

    /// Refuses grants to accounts that do not exist: a stranger could get such a name later.
    pub async fn check_grantees(&self, grants: &[Grant], owner: &AccountName) -> Result<()> {
        for grant in grants {
            if let Grantee::Account(account) = &grant.grantee
                && account != owner
                && !self.gateway.knows_account(account).await?
            {
                let message = format!("A grant names the account {account}, which does not exist.");
                return Err(Code::InvalidArgument.because(message).into());
            }
        }
        Ok(())
    }
}
