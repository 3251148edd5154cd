//! A question for [`decide`](super::decide()): may this caller do this?

use crate::{access::caller::Caller, operation::Operation, query::Query};
use http::HeaderMap;
use model::{
    AccountName, ContainerName, Grant, Lock, Object, ObjectName, Tags, Upload, UserName, Which,
};
use std::net::IpAddr;

/// The circumstances of an HTTP request, which conditions of policies ask about.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// Its sender.
    pub caller: &'a Caller,
    /// Its operation.
    pub operation: Operation,
    /// Its headers.
    pub headers: &'a HeaderMap,
    /// Its parameters.
    pub query: &'a Query,
    /// The address that it came from.
    pub source: Option<IpAddr>,
    /// Whether it came over TLS.
    pub secure: bool,
    /// The time, in seconds since 1970.
    pub now: u64,
}

/// The facts about an object or an open upload that rights depend on.
#[derive(Debug, Clone, Copy, Default)]
pub struct Facts<'a> {
    /// The account that owns it, unless that is the bucket's.
    pub owner: Option<&'a AccountName>,
    /// Its access list.
    pub grants: &'a [Grant],
    /// Its tags.
    pub tags: Option<&'a Tags>,
    /// The user who began the upload.
    pub initiator: Option<&'a UserName>,
    /// Whether the request itself stores the object.
    pub is_new: bool,
}

impl<'a> From<&'a Object> for Facts<'a> {
    fn from(object: &'a Object) -> Self {
        Self {
            owner: object.entry.owner.as_ref(),
            grants: object.grants.as_deref().unwrap_or_default(),
            tags: Some(&object.description.tags),
            ..Self::default()
        }
    }
}

impl<'a> From<&'a Upload> for Facts<'a> {
    fn from(upload: &'a Upload) -> Self {
        let (owner, initiator) = (upload.protection.owner.as_ref(), upload.initiator.as_ref());
        Self { owner, initiator, ..Self::default() }
    }
}

/// One action that an HTTP request needs. A copy or a deletion of many objects needs several.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The circumstances.
    pub context: Context<'a>,
    /// The action, like `s3:GetObject`.
    pub action: &'static str,
    /// The bucket's account.
    pub account: &'a AccountName,
    /// The bucket, unless buckets are listed.
    pub bucket: Option<&'a ContainerName>,
    /// The object.
    pub key: Option<&'a ObjectName>,
    /// Its revision.
    pub which: Which,
    /// Its owner, grants and tags.
    pub facts: Facts<'a>,
    /// The prefix of a listing that the parameters do not describe.
    pub prefix: Option<&'a str>,
    /// The tags that the body sets; otherwise the header counts.
    pub tags: Option<&'a Tags>,
    /// The lock that the body sets; otherwise the headers count.
    pub lock: Option<Lock>,
}

impl<'a> Request<'a> {
    /// An action on a bucket of `account`.
    pub fn new(
        context: Context<'a>,
        action: &'static str,
        account: &'a AccountName,
        bucket: Option<&'a ContainerName>,
    ) -> Self {
        let (key, which, facts) = (None, Which::Current, Facts::default());
        let (prefix, tags, lock) = (None, None, None);
        Self { context, action, account, bucket, key, which, facts, prefix, tags, lock }
    }

    /// The resource, without `arn:aws:s3:::`.
    pub(super) fn resource(&self) -> String {
        let bucket = self.bucket.map_or("*", ContainerName::as_str);
        self.key.map_or_else(|| bucket.to_owned(), |key| format!("{bucket}/{key}"))
    }

    /// The account that the caller acts for.
    pub(super) fn acting(&self) -> Option<&'a AccountName> {
        self.context.caller.account_in(self.account)
    }

    /// Whether the action is about an upload that the caller began.
    pub(super) fn is_by_initiator(&self) -> bool {
        self.facts.initiator.is_some() && self.facts.initiator == self.context.caller.user()
    }
}
