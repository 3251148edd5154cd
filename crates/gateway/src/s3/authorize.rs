//! Authorization. Handlers get their [`ClusterAccess`] here, or from `object_lookup`.

use crate::{
    objects::cluster_access::ClusterAccess,
    s3::{bucket_lookup::S3Bucket, call::S3Call, error::Result},
};
use client::{Condition, ObjectName, Tags, Which};
use http::header::{IF_MATCH, IF_NONE_MATCH};
use model::{Action, Protocol};
use s3::access::{AccessRequest, ConditionContext, ObjectFacts, acl, arn, decide};

/// Headers of a PUT, each with the action that it needs besides `s3:PutObject`.
const NEEDED_FOR_HEADERS: [(&str, Action); 4] = [
    ("x-amz-tagging", Action::PutObjectTagging),
    ("x-amz-object-lock-mode", Action::PutObjectRetention),
    ("x-amz-object-lock-retain-until-date", Action::PutObjectRetention),
    ("x-amz-object-lock-legal-hold", Action::PutObjectLegalHold),
];

impl S3Call {
    /// The request context for policy conditions.
    pub fn context(&self) -> ConditionContext<'_> {
        ConditionContext {
            caller: &self.caller,
            operation: self.route.operation,
            headers: &self.headers,
            query: &self.query,
            source: Some(self.info.remote),
            hides_source: self.info.hides_remote,
            secure: self.is_secure(),
            tls_version: self.info.tls_version,
            now: self.now(),
            protocol: Protocol::S3,
        }
    }

    /// The access request for an action. The caller can add values from the body.
    pub fn access_request<'a>(
        &'a self,
        bucket: &'a S3Bucket,
        action: Action,
        key: Option<&'a ObjectName>,
        facts: Option<ObjectFacts<'a>>,
    ) -> AccessRequest<'a> {
        // A `versionId` applies only to the key in the path, and not when a new version is stored.
        let uses_version = self.route.key.is_some() && self.action() != Action::PutObject;
        let which = if uses_version { self.which().unwrap_or_default() } else { Which::Current };
        let request =
            AccessRequest::new(self.context(), action, bucket.account(), Some(bucket.name()));
        let version_id =
            self.selected.and_then(|_| self.query.get("versionId")).filter(|_| uses_version);
        AccessRequest { key, which, version_id, facts: facts.unwrap_or_default(), ..request }
    }

    /// Authorizes `request`, and returns access to the cluster.
    pub fn authorize_request(
        &self,
        bucket: &S3Bucket,
        request: &AccessRequest<'_>,
    ) -> Result<ClusterAccess> {
        Ok(ClusterAccess::authorize_s3(&self.gateway, request, &bucket.settings)?)
    }

    /// Authorizes an action, and returns access to the cluster.
    pub fn authorize(
        &self,
        bucket: &S3Bucket,
        action: Action,
        key: Option<&ObjectName>,
        facts: Option<ObjectFacts<'_>>,
    ) -> Result<ClusterAccess> {
        self.authorize_request(bucket, &self.access_request(bucket, action, key, facts))
    }

    /// Authorizes an additional action.
    pub fn require(
        &self,
        bucket: &S3Bucket,
        action: Action,
        key: Option<&ObjectName>,
        facts: Option<ObjectFacts<'_>>,
    ) -> Result<()> {
        Ok(self
            .gateway
            .decide(&self.access_request(bucket, action, key, facts), &bucket.settings)?)
    }

    /// Whether the caller may do an action.
    pub fn is_allowed(
        &self,
        bucket: &S3Bucket,
        action: Action,
        key: Option<&ObjectName>,
        facts: Option<ObjectFacts<'_>>,
    ) -> bool {
        decide(&self.access_request(bucket, action, key, facts), &bucket.settings).is_ok()
    }

    /// Authorizes a PUT and everything that its headers set, and returns access to the cluster.
    pub fn authorize_put(&self, bucket: &S3Bucket, key: &ObjectName) -> Result<ClusterAccess> {
        let access = self.authorize(bucket, Action::PutObject, Some(key), None)?;
        let owner = self.new_owner(bucket);
        let new_object_facts = Some(self.new_object(bucket));
        for (header, action) in NEEDED_FOR_HEADERS {
            if self.headers.get(header).is_some_and(|value| !value.is_empty()) {
                self.require(bucket, action, Some(key), new_object_facts)?;
            }
        }
        // Many clients send a canned ACL such as `private` with every object, so only a grant to others needs this
        // right.
        let grants = self.upload_acl(bucket)?;
        if grants.is_some_and(|grants| acl::grants_others(&grants, &[owner, bucket.account()])) {
            self.require(bucket, Action::PutObjectAcl, Some(key), new_object_facts)?;
        }
        self.authorize_write_conditions(bucket, key)?;
        Ok(access)
    }

    /// Rejects a write that compares the ETag, unless the caller may read the object.
    pub fn authorize_write_conditions(&self, bucket: &S3Bucket, key: &ObjectName) -> Result<()> {
        let excludes_etag =
            self.headers.get(IF_NONE_MATCH).is_some_and(|value| !value.is_empty() && value != "*");
        if self.headers.contains_key(IF_MATCH) || excludes_etag {
            self.require(bucket, Action::GetObject, Some(key), None)?;
        }
        Ok(())
    }

    /// Authorizes a delete, and returns access to the cluster. A condition that compares the object with a value
    /// reveals that value, so it needs read permission.
    pub fn authorize_delete(
        &self,
        bucket: &S3Bucket,
        request: AccessRequest<'_>,
        conditions: &[Condition],
    ) -> Result<ClusterAccess> {
        let access = self.authorize_request(bucket, &request)?;
        if !conditions
            .iter()
            .all(|condition| matches!(condition, Condition::Present | Condition::Absent))
        {
            self.gateway.decide(
                &AccessRequest { action: Action::GetObject, ..request },
                &bucket.settings,
            )?;
        }
        Ok(access)
    }

    /// Rejects tags from a copy's source that the caller could not have set by a header.
    pub fn authorize_copied_tags(&self, bucket: &S3Bucket, tags: &Tags) -> Result<()> {
        for action in [Action::PutObject, Action::PutObjectTagging] {
            let request = self.access_request(
                bucket,
                action,
                Some(self.key()?),
                Some(self.new_object(bucket)),
            );
            self.gateway
                .decide(&AccessRequest { tags: Some(tags), ..request }, &bucket.settings)?;
        }
        Ok(())
    }

    fn new_object<'a>(&'a self, bucket: &'a S3Bucket) -> ObjectFacts<'a> {
        ObjectFacts { owner: Some(self.new_owner(bucket)), is_new: true, ..ObjectFacts::default() }
    }

    /// Rejects the request if `header` expects another bucket owner.
    pub fn expect_owner(&self, bucket: &S3Bucket, header: &str) -> Result<()> {
        if self
            .header(header)?
            .is_some_and(|expected| !arn::is_account(expected, Some(bucket.account())))
        {
            let reason = format!("the bucket's owner does not match {header}.");
            return Err(s3::Error::denied(reason).into());
        }
        Ok(())
    }
}
