//! Condition keys and policy variables, and their values in a request.

use super::{
    dialect::{PolicyDialect, PolicyKind},
    global_key::GlobalKey,
    json::malformed,
    minio,
};
use crate::{
    Result,
    access::request::{AccessRequest, AnyRequest, ConditionContext, Keys},
    object::encryption::split_kms_key_id,
    operation::Operation,
    settings::{lock, tags},
    signature::{ALGORITHM, FORM_ALGORITHM},
    time, version,
};
use jiff::{civil::DateTime, tz::Offset};
use model::{
    Action, Protocol, Tags, VersionId, Which,
    action::{Service, Verb},
    iam::TlsVersion,
};
use std::borrow::Cow;

/// The actions whose requests can name a version.
const ACTIONS_WITH_VERSION_ID: [Action; 15] = [
    Action::BypassGovernanceRetention,
    Action::DeleteObjectVersion,
    Action::DeleteObjectVersionTagging,
    Action::GetObjectLegalHold,
    Action::GetObjectRetention,
    Action::GetObjectVersion,
    Action::GetObjectVersionAcl,
    Action::GetObjectVersionAttributes,
    Action::GetObjectVersionForReplication,
    Action::GetObjectVersionTagging,
    Action::GetObjectVersionTorrent,
    Action::PutObjectLegalHold,
    Action::PutObjectRetention,
    Action::PutObjectVersionAcl,
    Action::PutObjectVersionTagging,
];

/// More actions on objects that, as on AWS, are authorized without the object's tags.
const ACTIONS_WITHOUT_TAGS: [Action; 6] = [
    Action::AbortMultipartUpload,
    Action::BypassGovernanceRetention,
    Action::InitiateReplication,
    Action::ListMultipartUploadParts,
    Action::ReplicateDelete,
    Action::ReplicateTags,
];

const DAY_SECONDS: u64 = 24 * 3600;

/// The headers that describe a new object. Each has a condition key of the same name.
const NEW_OBJECT_HEADERS: &str = "x-amz-acl x-amz-grant-read x-amz-grant-write x-amz-grant-read-acp \
    x-amz-grant-write-acp x-amz-grant-full-control x-amz-server-side-encryption \
    x-amz-server-side-encryption-aws-kms-key-id x-amz-server-side-encryption-customer-algorithm \
    x-amz-storage-class x-amz-website-redirect-location";

/// One KMS key has several spellings, so conditions compare only its name.
pub const KMS_KEY_HEADER: &str = "x-amz-server-side-encryption-aws-kms-key-id";

/// The other headers that have a condition key.
const OTHER_HEADERS: &str = "x-amz-metadata-directive x-amz-object-ownership";

type ReadValue = fn(&AccessRequest<'_>) -> Option<String>;

#[derive(Debug, Clone)]
pub enum ConditionKey {
    Global(GlobalKey),
    /// A precondition on the object.
    Precondition(ReadValue),
    /// A value of the lock that the request sets.
    LockValue(ReadValue),
    /// A parameter of a listing.
    ListingValue(ReadValue),
    /// Any other value that is computed from the request.
    Other(ReadValue),
    VersionId,
    TlsVersion,
    LocationConstraint,
    Header(&'static str),
    ExistingTag(String),
    NewTag(String),
    NewTagKeys,
    /// Another key, with the empty text in place of no value.
    OrEmpty(Box<Self>),
}

impl ConditionKey {
    /// Parses a key, ignoring case except in the names of tags and claims.
    pub fn parse(text: &str, dialect: &PolicyDialect) -> Result<Self> {
        let key = Self::parse_as_aws(text, dialect)?;
        Ok(if dialect.origin.is_minio() { minio::condition_key(text, key) } else { key })
    }

    fn parse_as_aws(text: &str, dialect: &PolicyDialect) -> Result<Self> {
        if let Some(key) = GlobalKey::parse(text, dialect) {
            return Ok(Self::Global(key));
        }
        if dialect.kind == PolicyKind::Trust {
            return Err(malformed(format!(
                "the condition key {text:?} is not supported; write a claim as ISSUER:CLAIM, with \
                 the issuer of a Federated principal and without https://"
            )));
        }
        let (name, tag) = text.split_once('/').map_or((text, None), |(a, b)| (a, Some(b)));
        let key = match (name.to_ascii_lowercase().split_once(':'), tag) {
            (Some(("s3", "existingobjecttag")), Some(tag)) => Some(Self::ExistingTag(tag.into())),
            (Some(("s3", "requestobjecttag")), Some(tag)) => Some(Self::NewTag(tag.into())),
            (Some(("s3", name)), None) => Self::parse_s3_key(name),
            _ => None,
        };
        dialect.needs.borrow_mut().object_tags |= matches!(key, Some(Self::ExistingTag(_)));
        dialect.needs.borrow_mut().tls_version |= matches!(key, Some(Self::TlsVersion));
        key.ok_or_else(|| malformed(format!("the condition key {text:?} is not supported")))
    }

    fn parse_s3_key(name: &str) -> Option<Self> {
        Some(match name {
            "prefix" => Self::ListingValue(|request| {
                request
                    .prefix
                    .map(str::to_owned)
                    .or_else(|| listing_parameter(request, "prefix", Some("")))
            }),
            "delimiter" => {
                Self::ListingValue(|request| listing_parameter(request, "delimiter", None))
            }
            "max-keys" => {
                Self::ListingValue(|request| listing_parameter(request, "max-keys", None))
            }
            "if-match" => Self::Precondition(|request| match request.context.operation {
                Operation::DeleteObjects => request.if_match.map(str::to_owned),
                _ => request.context.header("if-match"),
            }),
            // Only `*` counts: an ETag would satisfy a policy against overwrites, and still overwrite.
            "if-none-match" => Self::Precondition(|request| {
                request.context.header("if-none-match").filter(|value| value == "*")
            }),
            "versionid" => Self::VersionId,
            "authtype" => Self::Other(|request| Some(auth_type(&request.context)?.into())),
            "signatureage" => Self::Other(signature_age),
            "signatureversion" => Self::Other(signature_version),
            "tlsversion" => Self::TlsVersion,
            "locationconstraint" => Self::LocationConstraint,
            "x-amz-content-sha256" => Self::Other(content_sha256),
            "x-amz-copy-source" => Self::Other(copy_source),
            "objectcreationoperation" => Self::Other(creates_object),
            "requestobjecttagkeys" => Self::NewTagKeys,
            "object-lock-mode" => Self::LockValue(lock_mode),
            "object-lock-legal-hold" => Self::LockValue(legal_hold),
            "object-lock-retain-until-date" => {
                Self::LockValue(|request| retained_until(request).map(time::iso))
            }
            "object-lock-remaining-retention-days" => Self::LockValue(remaining_days),
            _ => Self::Header(
                find_in_list(NEW_OBJECT_HEADERS, name).or(find_in_list(OTHER_HEADERS, name))?,
            ),
        })
    }

    pub fn identifies_caller(&self) -> bool {
        matches!(self, Self::Global(key) if key.identifies_caller())
    }

    /// Whether a request for an action can have a value of the key.
    pub fn exists_for(&self, action: Action) -> bool {
        let action_sets_values = matches!(action.rules().verb, Verb::Put | Verb::Other);
        match self {
            Self::Global(_) | Self::OrEmpty(_) => true,
            _ if !action.is_of(Service::S3) => false,
            Self::ListingValue(_) => action.is_listing(),
            Self::LocationConstraint => action == Action::CreateBucket,
            // These keys describe the values that the request sets, not the existing object.
            Self::LockValue(_) | Self::NewTag(_) | Self::NewTagKeys => action_sets_values,
            Self::Header(name) if find_in_list(NEW_OBJECT_HEADERS, name).is_some() => {
                action_sets_values || name.ends_with("-customer-algorithm")
            }
            Self::VersionId => ACTIONS_WITH_VERSION_ID.contains(&action),
            Self::ExistingTag(_) => {
                action.is_on_object()
                    && !action.ignores_existing_object()
                    && !ACTIONS_WITHOUT_TAGS.contains(&action)
            }
            _ => true,
        }
    }

    fn describes_new_object(&self) -> bool {
        match self {
            Self::Header(name) => find_in_list(NEW_OBJECT_HEADERS, name).is_some(),
            other => matches!(other, Self::LockValue(_) | Self::NewTag(_) | Self::NewTagKeys),
        }
    }

    /// Whether the key was already evaluated when the caller created this multipart upload.
    pub fn was_checked_at_creation(&self, request: &AccessRequest<'_>) -> bool {
        request.is_by_initiator()
            && request.action == Action::PutObject
            && self.describes_new_object()
    }

    /// Whether the key may have a value that the request does not tell.
    pub fn is_unknown(&self, request: AnyRequest<'_>) -> bool {
        match self {
            Self::Global(key) => return key.is_unknown(request),
            Self::OrEmpty(key) => return key.is_unknown(request),
            _ => {}
        }
        let Some(request) = request.s3() else { return false };
        let has_many_keys = request.keys != Keys::Named;
        let is_unknown = match self {
            Self::ExistingTag(_) => {
                let is_known = request.facts.tags.is_some() || request.facts.is_new;
                has_many_keys || request.context.protocol != Protocol::S3 && !is_known
            }
            Self::TlsVersion => request.context.hides_tls_version(),
            Self::VersionId => {
                // A download continues with the parts of a version that is deleted, and has lost its number.
                let is_gone = request.context.protocol != Protocol::S3
                    && request.action == Action::GetObjectVersion
                    && request.which == Which::Current;
                has_many_keys || is_gone
            }
            Self::Precondition(_) => has_many_keys,
            other => has_many_keys && other.describes_new_object(),
        };
        is_unknown && self.exists_for(request.action)
    }

    /// Why the key [is unknown](Self::is_unknown), if the caller cannot guess that. Completes "which tests".
    pub fn doubt(&self, request: AnyRequest<'_>) -> Option<&'static str> {
        let doubt = match self {
            Self::Global(GlobalKey::Claim { .. }) => {
                "a claim that the token only referred to, or that no policy named when the session began"
            }
            Self::Global(GlobalKey::Groups) => "aws:groups for a user of another account",
            Self::Global(GlobalKey::SourceIp) => {
                "aws:SourceIp, but no proxy in `trusted_proxies` has named the client's address"
            }
            Self::TlsVersion => "s3:TlsVersion, but TLS ends at a proxy and its version is unknown",
            _ => return None,
        };
        self.is_unknown(request).then_some(doubt)
    }

    /// The cost of computing the key's values, in evaluation steps: a flat 32, plus one for each byte of tags that must
    /// be parsed.
    pub fn cost(&self, request: AnyRequest<'_>) -> usize {
        let parsed = match self {
            Self::NewTag(_) | Self::NewTagKeys => request.context().headers.get("x-amz-tagging"),
            _ => None,
        };
        32 + parsed.map_or(0, |value| value.len())
    }

    pub fn values(&self, request: AnyRequest<'_>) -> Vec<String> {
        match (self, request.s3()) {
            (Self::Global(key), _) => key.values(request),
            (Self::OrEmpty(key), _) => vec![key.values(request).pop().unwrap_or_default()],
            (_, Some(request)) => self.s3_values(request),
            (_, None) => Vec::new(),
        }
    }

    fn s3_values(&self, request: &AccessRequest<'_>) -> Vec<String> {
        Vec::from_iter(match self {
            Self::Global(_) | Self::OrEmpty(_) => None,
            Self::Precondition(read)
            | Self::LockValue(read)
            | Self::ListingValue(read)
            | Self::Other(read) => read(request),
            Self::VersionId => version_id(request),
            Self::TlsVersion => request.context.tls_version.map(|version| match version {
                TlsVersion::V1_2 => "1.2".to_owned(),
                TlsVersion::V1_3 => "1.3".to_owned(),
            }),
            Self::LocationConstraint => request.location.map(str::to_owned),
            Self::Header(KMS_KEY_HEADER) => {
                request.context.header(KMS_KEY_HEADER).map(|id| split_kms_key_id(&id).1.to_owned())
            }
            Self::Header(name) => request.context.header(name),
            Self::ExistingTag(tag) => request.facts.tags.and_then(|tags| tags.get(tag)).cloned(),
            Self::NewTag(tag) => new_tags(request).and_then(|tags| tags.get(tag).cloned()),
            Self::NewTagKeys => {
                return new_tags(request).unwrap_or_default().keys().cloned().collect();
            }
        })
    }
}

/// Seconds since 1970, from a number or from ISO 8601. A time without an offset is in UTC.
pub fn parse_seconds(text: &str) -> Option<i64> {
    let civil = || Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
    text.parse().ok().or_else(|| Some(text.parse().ok().or_else(civil)?.as_second()))
}

fn find_in_list(list: &'static str, name: &str) -> Option<&'static str> {
    list.split_whitespace().find(|listed| *listed == name)
}

/// A listing parameter. Other operations ignore it, so it must not satisfy a condition for them.
pub fn listing_parameter(
    request: &AccessRequest<'_>,
    name: &str,
    default: Option<&str>,
) -> Option<String> {
    use Operation::*;
    let ConditionContext { operation, query, protocol, .. } = request.context;
    let is_listing = matches!(
        operation,
        ListObjects | ListObjectsV2 | ListObjectVersions | ListMultipartUploads
    ) || protocol != Protocol::S3 && request.action.is_listing();
    query.get(name).or(default).filter(|_| is_listing).map(str::to_owned)
}

fn version_id(request: &AccessRequest<'_>) -> Option<String> {
    match request.which {
        Which::Current => None,
        _ if request.version_id.is_some() => request.version_id.map(str::to_owned),
        Which::Null => Some(version::text(VersionId::Null)),
        Which::Number(number) => Some(version::text(VersionId::Number(number))),
    }
}

fn auth_type(context: &ConditionContext<'_>) -> Option<&'static str> {
    context.caller.signer().map(|_| match context.operation {
        Operation::PostObject => "POST",
        _ if context.query.is_presigned() => "REST-QUERY-STRING",
        _ => "REST-HEADER",
    })
}

/// Only S3 has signatures.
fn signature_version(request: &AccessRequest<'_>) -> Option<String> {
    let ConditionContext { caller, protocol, operation, headers, query, .. } = request.context;
    if caller.is_anonymous() || protocol != Protocol::S3 {
        return None;
    }
    let is_version_2 = match operation {
        Operation::PostObject => !headers.contains_key(FORM_ALGORITHM),
        _ => query.has("AWSAccessKeyId") || query.has("Signature"),
    };
    Some(if is_version_2 { "AWS" } else { ALGORITHM }.to_owned())
}

/// The signature of a presigned URL without the header does not cover the body.
fn content_sha256(request: &AccessRequest<'_>) -> Option<String> {
    let context = &request.context;
    let is_presigned = auth_type(context) == Some("REST-QUERY-STRING");
    context.header("x-amz-content-sha256").or(is_presigned.then(|| "UNSIGNED-PAYLOAD".to_owned()))
}

/// The age of the signature, in milliseconds. Only SigV4 presigned URLs prove their age; SigV2 URLs and forms count as
/// signed in 1970.
fn signature_age(request: &AccessRequest<'_>) -> Option<String> {
    let ConditionContext { query, now, .. } = request.context;
    let signed = match auth_type(&request.context)? {
        "REST-HEADER" => return None,
        "REST-QUERY-STRING" if !query.has("Signature") => query.get("X-Amz-Date"),
        _ => None,
    };
    Some((now.saturating_sub(signed.and_then(time::parse_iso).unwrap_or(0)) * 1000).to_string())
}

/// The source of a copy as decoded `bucket/key`, however the header spells it.
fn copy_source(request: &AccessRequest<'_>) -> Option<String> {
    use Operation::*;
    let is_copy = matches!(request.context.operation, CopyObject | UploadPartCopy | RenameObject);
    let source = request.context.header("x-amz-copy-source").filter(|_| is_copy)?;
    let (bucket, key, _) = crate::object::copy::source(&source).ok()?;
    Some(format!("{bucket}/{key}"))
}

fn creates_object(request: &AccessRequest<'_>) -> Option<String> {
    use Operation::*;
    let creates = matches!(
        request.context.operation,
        PutObject | PostObject | CopyObject | RenameObject | CompleteMultipartUpload
    ) && (request.context.protocol == Protocol::S3
        || request.action.does_to_object(Verb::Put));
    Some(creates.to_string())
}

fn new_tags<'a>(request: &AccessRequest<'a>) -> Option<Cow<'a, Tags>> {
    if let Some(tags) = request.tags {
        return Some(Cow::Borrowed(tags));
    }
    let applies = match request.context.operation {
        Operation::PutObject | Operation::PostObject | Operation::CreateMultipartUpload => true,
        Operation::CopyObject => request.context.header("x-amz-tagging-directive")? == "REPLACE",
        _ => false,
    };
    let text = request.context.header("x-amz-tagging").filter(|_| applies)?;
    tags::from_header(&text).ok().map(Cow::Owned)
}

fn lock_mode(request: &AccessRequest<'_>) -> Option<String> {
    match request.lock {
        Some(new_lock) => Some(lock::mode_name(new_lock.retention?.mode).to_owned()),
        None => request.context.header("x-amz-object-lock-mode"),
    }
}

fn retained_until(request: &AccessRequest<'_>) -> Option<u64> {
    match request.lock {
        Some(new_lock) => Some(new_lock.retention?.until),
        None => time::parse_iso_up(&request.context.header("x-amz-object-lock-retain-until-date")?),
    }
}

pub fn remaining_days(request: &AccessRequest<'_>) -> Option<String> {
    // The retention date is rounded up and the current time down, which must not add a day.
    let remaining = retained_until(request)?.saturating_sub(request.context.now + 1);
    Some(remaining.div_ceil(DAY_SECONDS).to_string())
}

fn legal_hold(request: &AccessRequest<'_>) -> Option<String> {
    match request.lock {
        Some(new_lock) if request.sets_legal_hold() => {
            Some(if new_lock.hold { "ON" } else { "OFF" }.into())
        }
        Some(new_lock) => {
            (new_lock.hold && request.context.protocol != Protocol::S3).then(|| "ON".into())
        }
        None => request.context.header("x-amz-object-lock-legal-hold"),
    }
}
