//! An access key that reaches one bucket, and expires.

use super::{NewAccessKeyPage, s3_url};
use crate::{
    bucket::{Scope, UserBucket},
    failure::{AtField, ConsoleError, Result},
    format::timestamp_seconds,
    links::{Folder, link},
    markup::{Markup, name, prose},
    navigation::Section,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{AccessKeyId, ContainerName, SecretKey, UserName};
use model::{Action, IdentityName, Right};
use s3::access::{BucketAccess, S3Caller, bucket_key_policy};

const DAY_SECONDS: u64 = 24 * 3600;
const MAX_DAYS: u64 = 36_500;

#[derive(Template)]
#[template(path = "access/bucket_key.html")]
struct BucketKeyPage<'a> {
    user: Markup,
    action: String,
    bucket: &'a str,
}

/// Renders the form.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let user = owner(request)?.to_string();
    let page = BucketKeyPage {
        user: name(&user),
        action: link("bucket-key", &[("user", user.as_str())]),
        bucket: request.text("container"),
    };
    reply::page(Section::Access, "New key for one bucket", &page)
}

fn owner(request: &UserRequest) -> Result<UserName> {
    Ok(request.optional::<UserName>("user")?.unwrap_or_else(|| request.user.name.clone()))
}

/// The end of the key in seconds since 1970; `None` if the field is empty.
fn expiry(request: &UserRequest) -> Result<Option<u64>> {
    let Some(text) = request.query.non_empty("days") else { return Ok(None) };
    match text.trim().parse::<u64>() {
        Ok(days @ 1..=MAX_DAYS) => Ok(Some(request.gateway.env.now_seconds() + days * DAY_SECONDS)),
        _ => Err(ConsoleError::invalid(format!(
            "enter 1 to {MAX_DAYS} days, or nothing for a key that never expires"
        ))),
    }
}

/// Rejects rights that the key's user lacks in the bucket. A role that has them is enough, because the conditions of a
/// Deny may hold for this request only.
async fn check_rights(
    request: &UserRequest,
    bucket: UserBucket<'_>,
    user: &UserName,
    access: BucketAccess,
) -> Result<()> {
    let (verb, action, right) = match access {
        BucketAccess::Read => ("read", Action::GetObject, Right::Read),
        BucketAccess::ReadWrite => ("write", Action::PutObject, Right::Write),
    };
    if right == Right::Write && bucket.role.replica {
        return Err(ConsoleError::invalid(format!(
            "bucket {} is a read-only replica: choose \"list and read\"",
            bucket.name
        )));
    }
    // The metadata nodes reject a key for an unknown user, or for somebody else.
    let may_create = *user == request.user.name || request.may(Right::Cluster);
    let owner = request.gateway.principal_uncached(&IdentityName::of_user(user)).await?;
    let Some(owner) = owner.filter(|_| may_create) else { return Ok(()) };
    let bucket = bucket.for_caller(S3Caller::logged_in(&owner));
    if owner.base_role.reach() >= right || bucket.may(action, Scope::Any) {
        return Ok(());
    }
    Err(ConsoleError::invalid(format!(
        "{user} may not {verb} in bucket {}, and a key never has more rights than its user",
        bucket.name
    )))
}

/// Creates the key, and shows its secret.
pub async fn create(request: &UserRequest) -> HandlerResult {
    let user = owner(request)?;
    let expires = expiry(request).at("days")?;
    let (access, verbs) = match request.text("rights") {
        "read" => (BucketAccess::Read, "reading"),
        "write" => (BucketAccess::ReadWrite, "reading and writing"),
        _ => return Err(ConsoleError::invalid("choose the rights of the key").at("rights")),
    };
    let folder = Folder {
        account: user.account().cloned().map_or_else(|| model::DEFAULT_ACCOUNT.parse(), Ok)?,
        container: request.text("container").trim().parse::<ContainerName>().at("container")?,
        prefix: String::new(),
    };
    let bucket = folder.container.as_str();
    s3::route::check_bucket_name(bucket).at("container")?;
    // A mistyped name would give a key that reaches nothing.
    let opened = UserBucket::open(request, &folder).await.at("container")?;
    Box::pin(check_rights(request, opened, &user, access)).await.at("rights")?;
    let policy = bucket_key_policy(&folder.container, access)?;
    let id = AccessKeyId::generate(request.gateway.env.random_bytes());
    let secret = SecretKey::generate(request.gateway.env.random_bytes());
    let keys = request.client().access_keys();
    keys.create_with_expiry(&user, &id, &secret, Some(policy), expires).await?;
    let end = match expires {
        Some(time) => format!("expires on {}", timestamp_seconds(time)),
        None => "never expires".to_owned(),
    };
    let limits = format!("The key is limited to {verbs} in the bucket {bucket}, and {end}.");
    let url = s3_url(request);
    let page = NewAccessKeyPage {
        user: name(&user.to_string()),
        id: id.as_str(),
        secret: secret.reveal(),
        url: &url,
        region: &request.gateway.config.s3.region,
        bucket,
        limits: Some(prose(&limits)),
    };
    reply::page(Section::Access, "New access key", &page)
}
