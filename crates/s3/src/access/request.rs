//! The input of [`decide`](super::decide()).

use crate::{
    access::{
        arn,
        caller::{CallerIdentity, S3Caller},
    },
    operation::Operation,
    query::Query,
};
use http::HeaderMap;
use model::{
    AccountName, Action, ContainerName, Grant, Identity, Lock, Object, ObjectName, Protocol, Tags,
    Upload, UserName, Which, iam::TlsVersion,
};
use std::{collections::BTreeMap, net::IpAddr, sync::LazyLock};

/// The properties of a request that policy conditions can test.
#[derive(Clone, Copy)]
pub struct ConditionContext<'a> {
    /// The sender.
    pub caller: &'a S3Caller,
    pub operation: Operation,
    /// The headers. Other APIs than S3 must not pass on a client's `x-amz-*` headers, which have no effect there.
    pub headers: &'a HeaderMap,
    /// The query parameters.
    pub query: &'a Query,
    /// The client's address.
    pub source: Option<IpAddr>,
    /// Whether `source` is only a proxy. The client's address then satisfies no Allow, and escapes no Deny.
    pub hides_source: bool,
    /// Whether the request used TLS.
    pub secure: bool,
    /// The version of TLS; `None` without TLS, or if TLS ends at a proxy.
    pub tls_version: Option<TlsVersion>,
    /// The time, in seconds since 1970.
    pub now: u64,
    /// The API.
    pub protocol: Protocol,
}

impl<'a> ConditionContext<'a> {
    /// The context of a request without S3's headers and query. A write counts as a PutObject.
    pub fn new(
        caller: &'a S3Caller,
        protocol: Protocol,
        source: Option<IpAddr>,
        secure: bool,
        now: u64,
    ) -> Self {
        static EMPTY: LazyLock<(HeaderMap, Query)> = LazyLock::new(Default::default);
        let (operation, (headers, query)) = (Operation::PutObject, &*EMPTY);
        Self {
            caller,
            operation,
            headers,
            query,
            source,
            hides_source: false,
            secure,
            tls_version: None,
            now,
            protocol,
        }
    }

    /// Whether the client used TLS to a proxy, so that the version is unknown.
    pub fn hides_tls_version(&self) -> bool {
        self.secure && self.tls_version.is_none()
    }

    /// An empty header has no effect on a request, so it counts as absent.
    pub(super) fn header(&self, name: &str) -> Option<String> {
        let text = String::from_utf8_lossy(self.headers.get(name)?.as_bytes());
        Some(text.trim().to_owned()).filter(|text| !text.is_empty())
    }
}

/// The objects that a request is about.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Keys<'a> {
    /// The request's key or, without one, the bucket.
    #[default]
    Named,
    /// Every key with this prefix: one Allow must cover them all, and no Deny may be able to match any. Without a
    /// bucket, every bucket and key.
    All(&'a str),
    /// A key that is not known yet. The action must be decided again once it is.
    Any,
}

/// What the rules of an API other than S3 say about a request, before policies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ApiGrant {
    /// The base role counts as in S3, within the caller's account.
    #[default]
    BaseRole,
    /// The API allows the request, by a role, an ACL or a signed URL.
    Granted,
    /// The API allows the request to everybody. The public access block overrides that.
    Public,
    /// Only a policy can allow the request.
    Withheld,
}

impl From<bool> for ApiGrant {
    fn from(is_granted: bool) -> Self {
        if is_granted { Self::Granted } else { Self::Withheld }
    }
}

/// The attributes of an object or an open upload that authorization depends on.
#[derive(Debug, Clone, Copy, Default)]
pub struct ObjectFacts<'a> {
    /// The owning account, unless it is the bucket's.
    pub owner: Option<&'a AccountName>,
    /// The ACL.
    pub grants: &'a [Grant],
    /// The tags. Outside S3, `None` means unknown: a Deny that tests them applies, and an Allow does not.
    pub tags: Option<&'a Tags>,
    /// The user who created the multipart upload.
    pub initiator: Option<&'a UserName>,
    /// Whether the request itself stores the object.
    pub is_new: bool,
}

impl ObjectFacts<'_> {
    /// The facts of an object that was looked up and does not exist.
    pub fn missing() -> Self {
        static NO_TAGS: Tags = Tags::new();
        Self { tags: Some(&NO_TAGS), ..Self::default() }
    }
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

/// One action of S3 that a request needs. A copy or a deletion of many objects needs several.
#[derive(Clone, Copy)]
pub struct AccessRequest<'a> {
    pub context: ConditionContext<'a>,
    pub action: Action,
    /// The bucket's account.
    pub account: &'a AccountName,
    /// The bucket; `None` for ListBuckets.
    pub bucket: Option<&'a ContainerName>,
    pub key: Option<&'a ObjectName>,
    /// The object's version.
    pub which: Which,
    /// The version's ID as the client sent it. For an imported version, that is not its number.
    pub version_id: Option<&'a str>,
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
    /// The `LocationConstraint` in the body of CreateBucket.
    pub location: Option<&'a str>,
    /// Whether the request is about many keys in place of `key`.
    pub keys: Keys<'a>,
    /// The verdict of the API's own rules. Ignored for S3.
    pub grant: ApiGrant,
}

impl<'a> AccessRequest<'a> {
    /// An action on a bucket of `account`.
    pub fn new(
        context: ConditionContext<'a>,
        action: Action,
        account: &'a AccountName,
        bucket: Option<&'a ContainerName>,
    ) -> Self {
        let (key, which, facts) = (None, Which::Current, ObjectFacts::default());
        let (prefix, tags, lock, if_match) = (None, None, None, None);
        let (keys, grant) = Default::default();
        Self {
            context,
            action,
            account,
            bucket,
            key,
            which,
            version_id: None,
            facts,
            prefix,
            tags,
            lock,
            if_match,
            location: None,
            keys,
            grant,
        }
    }

    /// The resource, without `arn:aws:s3:::`; for many keys, their common prefix.
    fn resource(&self) -> String {
        let bucket = self.bucket.map_or("*", ContainerName::as_str);
        let key = match self.keys {
            Keys::Named => self.key.map(ObjectName::as_str),
            Keys::All(_) if self.bucket.is_none() => return String::new(),
            Keys::All(prefix) => Some(prefix),
            Keys::Any => Some(""),
        };
        key.map_or_else(|| bucket.to_owned(), |key| [bucket, "/", key].concat())
    }

    /// Whether the request is for setting or releasing a legal hold.
    pub(super) fn sets_legal_hold(&self) -> bool {
        match self.context.protocol {
            Protocol::S3 => self.context.operation == Operation::PutObjectLegalHold,
            _ => self.action == Action::PutObjectLegalHold,
        }
    }

    pub(super) fn releases_legal_hold(&self) -> bool {
        self.action == Action::PutObjectLegalHold
            && self.sets_legal_hold()
            && !self.lock.is_some_and(|lock| lock.hold)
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

/// An action of IAM, STS or KMS.
#[derive(Clone, Copy)]
pub struct ServiceRequest<'a> {
    pub context: ConditionContext<'a>,
    pub action: Action,
    /// The resource's account.
    pub account: Option<&'a AccountName>,
    /// The end of the resource's ARN as it is stored, like `user/team/bob` or `key/payroll`; or `*`.
    pub resource: &'a str,
    /// Whether the action is allowed unless a policy denies it. The account is then not checked.
    pub granted: bool,
}

/// A verified token of an OIDC provider.
#[derive(Debug, Clone, Copy)]
pub struct WebIdentity<'a> {
    /// The [name of the issuer](super::issuer_name).
    pub issuer: &'a str,
    /// All claims. `aud` has those values of `aud` and `azp` that the role's account accepts.
    pub claims: &'a BTreeMap<String, Vec<String>>,
}

/// A request to assume an IAM role.
#[derive(Clone, Copy)]
pub struct AssumeRequest<'a> {
    /// The request. With a web identity, the caller is anonymous.
    pub context: ConditionContext<'a>,
    pub role: &'a Identity,
    /// The `RoleSessionName`.
    pub session_name: &'a str,
    pub external_id: Option<&'a str>,
    /// The token of AssumeRoleWithWebIdentity.
    pub web_identity: Option<WebIdentity<'a>>,
}

/// A request of any service, as policies see it.
#[derive(Clone, Copy)]
pub enum AnyRequest<'a> {
    S3(&'a AccessRequest<'a>),
    Service(&'a ServiceRequest<'a>),
    Assume(&'a AssumeRequest<'a>),
}

impl<'a> AnyRequest<'a> {
    pub fn s3(self) -> Option<&'a AccessRequest<'a>> {
        if let Self::S3(request) = self { Some(request) } else { None }
    }

    pub fn assume(self) -> Option<&'a AssumeRequest<'a>> {
        if let Self::Assume(request) = self { Some(request) } else { None }
    }

    pub fn web_identity(self) -> Option<WebIdentity<'a>> {
        self.assume()?.web_identity
    }

    pub fn context(self) -> &'a ConditionContext<'a> {
        match self {
            Self::S3(request) => &request.context,
            Self::Service(request) => &request.context,
            Self::Assume(request) => &request.context,
        }
    }

    pub fn signer(self) -> Option<&'a CallerIdentity> {
        self.context().caller.signer()
    }

    pub fn action(self) -> Action {
        match self {
            Self::S3(request) => request.action,
            Self::Service(request) => request.action,
            Self::Assume(AssumeRequest { web_identity: None, .. }) => Action::StsAssumeRole,
            Self::Assume(_) => Action::StsAssumeRoleWithWebIdentity,
        }
    }

    /// The part of the resource's ARN after the account.
    pub fn resource(self) -> String {
        match self {
            Self::S3(request) => request.resource(),
            Self::Service(request) => request.resource.to_owned(),
            Self::Assume(request) => arn::resource(&request.role.name, &request.role.path),
        }
    }

    /// The resource's account.
    pub fn account(self) -> Option<&'a AccountName> {
        match self {
            Self::S3(request) => Some(request.account),
            Self::Service(request) => request.account,
            Self::Assume(request) => request.role.name.account.as_ref(),
        }
    }

    /// The account that the caller acts for. Operators and resellers act for the owner only in buckets.
    pub fn acting_account(self) -> Option<&'a AccountName> {
        match self {
            Self::S3(request) => request.acting_account(),
            _ => self.signer()?.user.account(),
        }
    }

    /// Whether the caller is authenticated and acts for the resource's account.
    pub fn is_same_account(self) -> bool {
        self.signer().is_some() && self.acting_account() == self.account()
    }
}
