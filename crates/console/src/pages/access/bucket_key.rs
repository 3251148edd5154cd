//! An access key that reaches one bucket, and expires.

use super::{create_key, new_key_id, show_new_key};
use crate::{
    failure::{AtField, ConsoleError, Result},
    format::timestamp_seconds,
    links::link,
    markup::{Markup, name, prose},
    navigation::Section,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{AccessKeyId, ContainerName, ErrorKind, UserName};
use operate::tasks::keys::CreateKey;

const DAY_SECONDS: u64 = 24 * 3600;
const MAX_DAYS: u64 = 36_500;

#[derive(Template)]
#[template(path = "access/bucket_key.html")]
struct BucketKeyPage<'a> {
    user: Markup,
    action: String,
    bucket: &'a str,
    new_id: AccessKeyId,
}

/// Renders the form.
pub async fn show(request: &UserRequest) -> HandlerResult {
    let user = owner(request)?.to_string();
    let page = BucketKeyPage {
        user: name(&user),
        action: link("bucket-key", &[("user", user.as_str())]),
        bucket: request.text("container"),
        new_id: new_key_id(request),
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

/// Creates the key, and shows its secret.
pub async fn create(request: &UserRequest) -> HandlerResult {
    let expires = expiry(request).at("days")?;
    let (read_only, verbs) = match request.text("rights") {
        "read" => (true, "reading"),
        "write" => (false, "reading and writing"),
        _ => return Err(ConsoleError::invalid("choose the rights of the key").at("rights")),
    };
    let bucket = request.text("container").trim().parse::<ContainerName>().at("container")?;
    s3::route::check_bucket_name(bucket.as_str()).at("container")?;
    let task = CreateKey {
        user: Some(owner(request)?),
        buckets: Some(vec![bucket.clone()]),
        read_only,
        expires,
        ..CreateKey::default()
    };
    let key = create_key(request, task).await.map_err(|error| match error.kind {
        ErrorKind::NotFound => error.at("container"),
        ErrorKind::Invalid => error.at("rights"),
        _ => error,
    })?;
    let end = match expires {
        Some(time) => format!("expires on {}", timestamp_seconds(time)),
        None => "never expires".to_owned(),
    };
    let limits = format!("The key is limited to {verbs} in the bucket {bucket}, and {end}.");
    show_new_key(request, &key, bucket.as_str(), Some(prose(&limits)))
}
