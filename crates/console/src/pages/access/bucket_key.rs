//! An access key that reaches only some buckets, and expires.

use super::{BucketLimits, create_key, key_options::expiry, new_key_id, show_new_key};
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

/// The buckets in the form, of which there is at least one.
fn buckets(request: &UserRequest) -> Result<Vec<ContainerName>> {
    let mut buckets = Vec::new();
    for name in request.text("container").split(',').map(str::trim) {
        s3::route::check_bucket_name(name)?;
        buckets.push(name.parse()?);
    }
    Ok(buckets)
}

/// Creates the key, and shows its secret.
pub async fn create(request: &UserRequest) -> HandlerResult {
    let expires = expiry(request)?;
    let (read_only, verbs) = match request.text("rights") {
        "read" => (true, "reading"),
        "write" => (false, "reading and writing"),
        _ => return Err(ConsoleError::invalid("choose the rights of the key").at("rights")),
    };
    let buckets = buckets(request).at("container")?;
    let task = CreateKey {
        user: Some(owner(request)?),
        buckets: Some(buckets.clone()),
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
    let names = Vec::from_iter(buckets.iter().map(ContainerName::as_str));
    let noun = if names.len() == 1 { "bucket" } else { "buckets" };
    let text =
        format!("The key is limited to {verbs} in the {noun} {}, and {end}.", names.join(", "));
    let limits =
        BucketLimits { first_bucket: names[0], text: prose(&text), is_read_only: read_only };
    show_new_key(request, &key, Some(&limits))
}
