//! The rights of a call. Handlers get their [`Authority`] here, or from `locate`.

use crate::{
    objects::authority::Authority,
    s3::{buckets::Bucket, call::Call, refusal::Result},
};
use client::{ObjectName, Tags, Which};
use s3::{
    Code,
    access::{Context, Facts, Request, acl, decide},
};

/// Headers of a PUT, each with the action that it needs besides `s3:PutObject`.
const NEEDED_FOR_HEADERS: [(&str, &str); 4] = [
    ("x-amz-tagging", "s3:PutObjectTagging"),
    ("x-amz-object-lock-mode", "s3:PutObjectRetention"),
    ("x-amz-object-lock-retain-until-date", "s3:PutObjectRetention"),
    ("x-amz-object-lock-legal-hold", "s3:PutObjectLegalHold"),
];

impl Call {
    /// The circumstances that policies ask about.
    pub fn context(&self) -> Context<'_> {
        Context {
            caller: &self.caller,
            operation: self.route.operation,
            headers: &self.headers,
            query: &self.query,
            source: Some(self.front.remote),
            secure: self.is_secure(),
            now: self.now(),
        }
    }

    /// The request for an action, to be completed with values from the body.
    pub fn asking<'a>(
        &'a self,
        bucket: &'a Bucket,
        action: &'static str,
        key: Option<&'a ObjectName>,
        facts: Option<Facts<'a>>,
    ) -> Request<'a> {
        // A `versionId` counts only for the key of the path, and not where a new version is stored.
        let is_named = self.route.key.is_some() && self.action() != "s3:PutObject";
        let which = if is_named { self.which().unwrap_or_default() } else { Which::Current };
        let request = Request::new(self.context(), action, bucket.account(), Some(bucket.name()));
        Request { key, which, facts: facts.unwrap_or_default(), ..request }
    }

    /// The store, if the caller may do as requested.
    pub fn permit_request(&self, bucket: &Bucket, request: &Request<'_>) -> Result<Authority> {
        Ok(Authority::decide(&self.gateway, request, &bucket.settings)?)
    }

    /// The store, if the caller may do an action.
    pub fn permit(
        &self,
        bucket: &Bucket,
        action: &'static str,
        key: Option<&ObjectName>,
        facts: Option<Facts<'_>>,
    ) -> Result<Authority> {
        self.permit_request(bucket, &self.asking(bucket, action, key, facts))
    }

    /// Refuses a further action that the caller may not do.
    pub fn allow(
        &self,
        bucket: &Bucket,
        action: &'static str,
        key: Option<&ObjectName>,
        facts: Option<Facts<'_>>,
    ) -> Result<()> {
        Ok(decide(&self.asking(bucket, action, key, facts), &bucket.settings)?)
    }

    /// Whether the caller may do an action.
    pub fn may(
        &self,
        bucket: &Bucket,
        action: &'static str,
        key: Option<&ObjectName>,
        facts: Option<Facts<'_>>,
    ) -> bool {
        self.allow(bucket, action, key, facts).is_ok()
    }

    /// The store, if the caller may store an object with all that the headers set.
    pub fn permit_put(&self, bucket: &Bucket, key: &ObjectName) -> Result<Authority> {
        let authority = self.permit(bucket, "s3:PutObject", Some(key), None)?;
        let owner = self.new_owner(bucket);
        let new = Some(self.new_object(bucket));
        for (header, action) in NEEDED_FOR_HEADERS {
            if self.headers.get(header).is_some_and(|value| !value.is_empty()) {
                self.allow(bucket, action, Some(key), new)?;
            }
        }
        // Many clients send `private` with every object.
        let grants = acl::from_headers(&self.headers, owner, bucket.account())?;
        if grants.is_some_and(|grants| acl::reaches_beyond(&grants, &[owner, bucket.account()])) {
            self.allow(bucket, "s3:PutObjectAcl", Some(key), new)?;
        }
        if self.headers.contains_key(http::header::IF_MATCH) {
            self.allow(bucket, "s3:GetObject", Some(key), None)?;
        }
        Ok(authority)
    }

    /// Refuses tags from the source of a copy that the caller could not have set by a header.
    pub fn allow_copied_tags(&self, bucket: &Bucket, tags: &Tags) -> Result<()> {
        for action in ["s3:PutObject", "s3:PutObjectTagging"] {
            let request =
                self.asking(bucket, action, Some(self.key()?), Some(self.new_object(bucket)));
            decide(&Request { tags: Some(tags), ..request }, &bucket.settings)?;
        }
        Ok(())
    }

    fn new_object<'a>(&'a self, bucket: &'a Bucket) -> Facts<'a> {
        Facts { owner: Some(self.new_owner(bucket)), is_new: true, ..Facts::default() }
    }

    /// Refuses a bucket of another account than a header names.
    pub fn expect_owner(&self, bucket: &Bucket, header: &str) -> Result<()> {
        if self.header(header)?.is_some_and(|expected| expected != bucket.account().as_str()) {
            let message = format!("Access Denied: the bucket's account is not that of {header}.");
            return Err(Code::AccessDenied.because(message).into());
        }
        Ok(())
    }
}
