//! The input of [`decide`](super::decide()).

use crate::{access::caller::S3Caller, operation::Operation, query::Query};
use http::HeaderMap;
use model::{
    AccountName, ContainerName, Grant, Lock, Object, ObjectName, Tags, Upload, UserName, Which,
};
use std::net::IpAddr;

/// The properties of an HTTP request that policy conditions can test.
#[derive(Clone, Copy)]
pub struct ConditionContext<'a> {
    /// The sender.
    pub caller: &'a S3Caller,
    /// The operation.
    pub operation: Operation,
    /// The headers.
    pub headers: &'a HeaderMap,
    /// The query parameters.
    pub query: &'a Query,
    /// The client's address.
    pub source: Option<IpAddr>,
    /// Whether the request used TLS.
    pub secure: bool,
    /// The time, in seconds since 1970.
    pub now: u64,
}

/// The attributes of an object or an open upload that authorization depends on.
#[derive(Debug, Clone, Copy, Default)]
pub struct ObjectFacts<'a> {
    /// The owning account, unless it is the bucket's.
    pub owner: Option<&'a AccountName>,
    /// The ACL.
    pub grants: &'a [Grant],
    /// The tags.
    pub tags: Option<&'a Tags>,
    /// The user who created the multipart upload.
    pub initiator: Option<&'a UserName>,
    /// Whether the request itself stores the object.
    pub is_new: bool,
}

impl<'a> From<&'a Object> for ObjectFacts<'a> {
    fn from(object: &'a Object) -> Self {
        Self {
            owner: object.entry.owner.as_ref(),
            grants: object.grants.as_deref().unwrap_or_default(),
            tags: Some(&object.description.tags),
            ..Self::default()
        }
    }
}

impl<'a> From<&'a Upload> for ObjectFacts<'a> {
    fn from(upload: &'a Upload) -> Self {
        let (owner, initiator) = (upload.protection.owner.as_ref(), upload.initiator.as_ref());
        Self { owner, initiator, ..Self::default() }
    }
}

/// One action that an HTTP request needs. A copy or a deletion of many objects needs several.
#[derive(Clone, Copy)]
pub struct AccessRequest<'a> {
    /// The HTTP request.
    pub context: ConditionContext<'a>,
    /// The action, like `s3:GetObject`.
    pub action: &'static str,
    /// The bucket's account.
    pub account: &'a AccountName,
    /// The bucket; `None` for ListBuckets.
    pub bucket: Option<&'a ContainerName>,
    /// The object.
    pub key: Option<&'a ObjectName>,
    /// The object's version.
    pub which: Which,
    /// The object's owner, grants and tags.
    pub facts: ObjectFacts<'a>,
    /// A listing prefix that overrides the query's.
    pub prefix: Option<&'a str>,
    /// The tags that the body sets. If `None`, the header `x-amz-tagging` is used.
    pub tags: Option<&'a Tags>,
    /// The lock that the body sets. If `None`, the object lock headers are used.
    pub lock: Option<Lock>,
    /// The `ETag` of an object in the body of DeleteObjects, which stands for `If-Match`.
    pub if_match: Option<&'a str>,
}

impl<'a> AccessRequest<'a> {
    /// An action on a bucket of `account`.
    pub fn new(
        context: ConditionContext<'a>,
        action: &'static str,
        account: &'a AccountName,
        bucket: Option<&'a ContainerName>,
    ) -> Self {
        let (key, which, facts) = (None, Which::Current, ObjectFacts::default());
        let (prefix, tags, lock, if_match) = (None, None, None, None);
        Self { context, action, account, bucket, key, which, facts, prefix, tags, lock, if_match }
    }

    /// The resource, without `arn:aws:s3:::`.
    pub(super) fn resource(&self) -> String {
        let bucket = self.bucket.map_or("*", ContainerName::as_str);
        self.key.map_or_else(|| bucket.to_owned(), |key| format!("{bucket}/{key}"))
    }

    /// The account that the caller acts for.
    pub(super) fn acting_account(&self) -> Option<&'a AccountName> {
        self.context.caller.account_in(self.account)
    }

    /// Whether the action is about a multipart upload that the caller created.
    pub(super) fn is_by_initiator(&self) -> bool {
        self.facts.initiator.is_some() && self.facts.initiator == self.context.caller.user()
    }
}
