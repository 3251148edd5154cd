//! The keys that conditions and variables name, and their values in a request.

use super::json::malformed;
use crate::{
    Result,
    access::request::{Context, Request},
    operation::Operation,
    settings::{lock, tags},
    time, version,
};
use jiff::{civil::DateTime, tz::Offset};
use model::{Tags, VersionId, Which};
use std::borrow::Cow;

/// Account and user id of callers without a signature.
pub const ANONYMOUS: &str = "anonymous";

const DAY_SECONDS: u64 = 24 * 3600;

/// Headers that describe a new object. Each has a key of its name.
const OF_NEW_OBJECTS: &str = "x-amz-acl x-amz-grant-read x-amz-grant-write x-amz-grant-read-acp \
    x-amz-grant-write-acp x-amz-grant-full-control x-amz-server-side-encryption \
    x-amz-server-side-encryption-aws-kms-key-id x-amz-server-side-encryption-customer-algorithm \
    x-amz-storage-class x-amz-website-redirect-location";

/// The other headers that have one.
const OF_REQUESTS: &str =
    "if-match x-amz-content-sha256 x-amz-metadata-directive x-amz-object-ownership";

type Read = fn(&Request<'_>) -> Option<String>;

#[derive(Debug, Clone)]
pub enum Key {
    /// A value that tells callers apart.
    OfCaller(Read),
    /// A value of the lock that the request sets.
    OfLock(Read),
    /// Another value that is computed.
    Other(Read),
    Header(&'static str),
    ExistingTag(String),
    NewTag(String),
    NewTagKeys,
}

impl Key {
    /// Case matters only in the names of tags.
    pub fn parse(text: &str) -> Result<Self> {
        let (name, tag) = text.split_once('/').map_or((text, None), |(a, b)| (a, Some(b)));
        let key = match (name.to_ascii_lowercase().split_once(':'), tag) {
            (Some(("s3", "existingobjecttag")), Some(tag)) => Some(Self::ExistingTag(tag.into())),
            (Some(("s3", "requestobjecttag")), Some(tag)) => Some(Self::NewTag(tag.into())),
            (Some(("s3", name)), None) => Self::of_s3(name),
            (Some(("aws", name)), None) => Self::global(name),
            _ => None,
        };
        key.ok_or_else(|| malformed(format!("Cairn has no condition key {text:?}")))
    }

    fn global(name: &str) -> Option<Self> {
        Some(match name {
            "sourceip" => Self::OfCaller(|it| Some(it.context.source?.to_canonical().to_string())),
            "principalaccount" => Self::OfCaller(|it| or_anonymous(it.acting())),
            "principalarn" => Self::OfCaller(principal_arn),
            "userid" => Self::OfCaller(|it| or_anonymous(it.context.caller.user())),
            // Every account can have a user of this name.
            "username" => Self::Other(|it| Some(it.context.caller.user()?.user().to_owned())),
            "principaltype" => {
                Self::Other(|it| Some(it.acting().map_or("Anonymous", |_| "User").into()))
            }
            "principalisawsservice" | "viaawsservice" => Self::Other(|_| Some("false".into())),
            "resourceaccount" => Self::Other(|it| Some(it.account.to_string())),
            "securetransport" => Self::Other(|it| Some(it.context.secure.to_string())),
            "currenttime" => Self::Other(|it| Some(time::iso(it.context.now))),
            "epochtime" => Self::Other(|it| Some(it.context.now.to_string())),
            "referer" => Self::Header("referer"),
            "useragent" => Self::Header("user-agent"),
            _ => return None,
        })
    }

    fn of_s3(name: &str) -> Option<Self> {
        Some(match name {
            "prefix" => Self::Other(|it| {
                it.prefix.map(str::to_owned).or_else(|| of_listing(it, "prefix", Some("")))
            }),
            "delimiter" => Self::Other(|it| of_listing(it, "delimiter", None)),
            "max-keys" => Self::Other(|it| of_listing(it, "max-keys", None)),
            // An entity tag would pass a policy against overwrites, and overwrite.
            "if-none-match" => Self::Other(|it| header(it, "if-none-match").filter(|it| it == "*")),
            "versionid" => Self::Other(version_id),
            "resourceaccount" => Self::global(name)?,
            "authtype" => Self::Other(|it| Some(auth_type(&it.context)?.into())),
            "signatureage" => Self::Other(signature_age),
            "x-amz-copy-source" => Self::Other(copy_source),
            "objectcreationoperation" => Self::Other(creates_object),
            "requestobjecttagkeys" => Self::NewTagKeys,
            "object-lock-mode" => Self::OfLock(lock_mode),
            "object-lock-legal-hold" => Self::OfLock(legal_hold),
            "object-lock-retain-until-date" => Self::OfLock(|it| retained_until(it).map(time::iso)),
            "object-lock-remaining-retention-days" => Self::OfLock(|it| {
                let left = retained_until(it)?.saturating_sub(it.context.now);
                Some(left.div_ceil(DAY_SECONDS).to_string())
            }),
            _ => Self::Header(listed(OF_NEW_OBJECTS, name).or(listed(OF_REQUESTS, name))?),
        })
    }

    pub fn names_callers(&self) -> bool {
        matches!(self, Self::OfCaller(_))
    }

    /// Whether the caller goes on with an upload whose first request had the value.
    pub fn is_settled(&self, request: &Request<'_>) -> bool {
        request.is_by_initiator()
            && request.action == "s3:PutObject"
            && match self {
                Self::Header(name) => listed(OF_NEW_OBJECTS, name).is_some(),
                other => matches!(other, Self::OfLock(_) | Self::NewTag(_) | Self::NewTagKeys),
            }
    }

    /// The steps that finding its values takes.
    pub fn cost(&self, request: &Request<'_>) -> usize {
        let parsed = match self {
            Self::NewTag(_) | Self::NewTagKeys => request.context.headers.get("x-amz-tagging"),
            _ => None,
        };
        32 + parsed.map_or(0, |value| value.len())
    }

    pub fn values(&self, request: &Request<'_>) -> Vec<String> {
        Vec::from_iter(match self {
            Self::OfCaller(read) | Self::OfLock(read) | Self::Other(read) => read(request),
            Self::Header(name) => header(request, name),
            Self::ExistingTag(tag) => request.facts.tags.and_then(|tags| tags.get(tag)).cloned(),
            Self::NewTag(tag) => new_tags(request).and_then(|tags| tags.get(tag).cloned()),
            Self::NewTagKeys => {
                return new_tags(request).unwrap_or_default().keys().cloned().collect();
            }
        })
    }
}

/// Seconds since 1970, from a number or from ISO 8601. A time without an offset is in UTC.
pub fn seconds(text: &str) -> Option<i64> {
    let civil = || Offset::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
    text.parse().ok().or_else(|| Some(text.parse().ok().or_else(civil)?.as_second()))
}

fn listed(list: &'static str, name: &str) -> Option<&'static str> {
    list.split_whitespace().find(|listed| *listed == name)
}

/// An empty header has no effect on a request, so it counts as absent.
fn header(request: &Request<'_>, name: &str) -> Option<String> {
    let text = String::from_utf8_lossy(request.context.headers.get(name)?.as_bytes());
    Some(text.trim().to_owned()).filter(|text| !text.is_empty())
}

fn or_anonymous(name: Option<impl ToString>) -> Option<String> {
    Some(name.map_or_else(|| ANONYMOUS.to_owned(), |name| name.to_string()))
}

fn principal_arn(request: &Request<'_>) -> Option<String> {
    let user = request.context.caller.user()?;
    let account = user.account().map_or("", |account| account.as_str());
    Some(format!("arn:aws:iam::{account}:user/{}", user.user()))
}

/// Other operations ignore such a parameter, so it must not open a door for them.
fn of_listing(request: &Request<'_>, name: &str, default: Option<&str>) -> Option<String> {
    use Operation::*;
    let Context { operation, query, .. } = request.context;
    let lists = matches!(
        operation,
        ListObjects | ListObjectsV2 | ListObjectVersions | ListMultipartUploads
    );
    query.get(name).or(default).filter(|_| lists).map(str::to_owned)
}

fn version_id(request: &Request<'_>) -> Option<String> {
    match request.which {
        Which::Current => None,
        Which::Null => Some(version::text(VersionId::Null)),
        Which::Number(number) => Some(version::text(VersionId::Number(number))),
    }
}

fn auth_type(context: &Context<'_>) -> Option<&'static str> {
    context.caller.signer().map(|_| match context.operation {
        Operation::PostObject => "POST",
        _ if context.query.is_link() => "REST-QUERY-STRING",
        _ => "REST-HEADER",
    })
}

/// In milliseconds. Only links of version 4 prove their age; other links and forms count as old.
fn signature_age(request: &Request<'_>) -> Option<String> {
    let Context { query, now, .. } = request.context;
    let signed = match auth_type(&request.context)? {
        "REST-HEADER" => return None,
        "REST-QUERY-STRING" if !query.has("Signature") => query.get("X-Amz-Date"),
        _ => None,
    };
    Some((now.saturating_sub(signed.and_then(time::parse_iso).unwrap_or(0)) * 1000).to_string())
}

/// `bucket/key`, however the header spells it.
fn copy_source(request: &Request<'_>) -> Option<String> {
    let copies =
        matches!(request.context.operation, Operation::CopyObject | Operation::UploadPartCopy);
    let source = header(request, "x-amz-copy-source").filter(|_| copies)?;
    let (bucket, key, _) = crate::object::copy::source(&source).ok()?;
    Some(format!("{bucket}/{key}"))
}

fn creates_object(request: &Request<'_>) -> Option<String> {
    use Operation::*;
    let creates = matches!(
        request.context.operation,
        PutObject | PostObject | CopyObject | CompleteMultipartUpload
    );
    Some(creates.to_string())
}

fn new_tags<'a>(request: &Request<'a>) -> Option<Cow<'a, Tags>> {
    if let Some(tags) = request.tags {
        return Some(Cow::Borrowed(tags));
    }
    let is_obeyed = match request.context.operation {
        Operation::PutObject | Operation::PostObject | Operation::CreateMultipartUpload => true,
        Operation::CopyObject => header(request, "x-amz-tagging-directive")? == "REPLACE",
        _ => false,
    };
    let text = header(request, "x-amz-tagging").filter(|_| is_obeyed)?;
    tags::from_header(&text).ok().map(Cow::Owned)
}

fn lock_mode(request: &Request<'_>) -> Option<String> {
    match request.lock {
        Some(set) => Some(lock::mode_name(set.retention?.mode).to_owned()),
        None => header(request, "x-amz-object-lock-mode"),
    }
}

fn retained_until(request: &Request<'_>) -> Option<u64> {
    match request.lock {
        Some(set) => Some(set.retention?.until),
        None => time::parse_iso(&header(request, "x-amz-object-lock-retain-until-date")?),
    }
}

fn legal_hold(request: &Request<'_>) -> Option<String> {
    match (request.lock, request.context.operation) {
        (Some(set), Operation::PutObjectLegalHold) => {
            Some(if set.hold { "ON" } else { "OFF" }.into())
        }
        (Some(_), _) => None,
        (None, _) => header(request, "x-amz-object-lock-legal-hold"),
    }
}
