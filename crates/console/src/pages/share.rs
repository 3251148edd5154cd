//! Sharing an object by a presigned S3 URL. Each link has its own temporary key, so it can be ended alone.

pub mod links;

use crate::{
    failure::{ConsoleError, Result},
    format::timestamp_seconds,
    markup::{Markup, name},
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use client::{ObjectName, admin::NewShareLink};
use s3::signature::share_link;

#[derive(Template)]
#[template(path = "share.html")]
struct SharePage {
    crumbs: Markup,
    title: Markup,
    action: String,
    host: String,
    signed: Option<PresignedLink>,
}

struct PresignedLink {
    link: String,
    until: String,
    /// The action of the form that ends the link; `None` if the cluster cannot record links yet.
    end: Option<String>,
}

/// Renders the form, in which the user can correct the S3 address before it is signed.
pub async fn show(request: &UserRequest) -> HandlerResult {
    share_link::check_bucket_name(&request.folder()?.container)?;
    page(request, request.s3_url().unwrap_or_default(), None)
}

fn page(request: &UserRequest, host: String, signed: Option<PresignedLink>) -> HandlerResult {
    let object: ObjectName = request.required("name")?;
    let folder = request.folder()?.parent_of(object.as_str());
    let (crumbs, title) =
        (crumbs(folder.breadcrumbs()), name(&object.as_str()[folder.prefix.len()..]));
    let action = folder.with_prefix("").link("share", &[("name", object.as_str())]);
    reply::page(Section::Files, "Share", &SharePage { crumbs, title, action, host, signed })
}

/// Creates a presigned URL.
pub async fn sign(request: &UserRequest) -> HandlerResult {
    let (folder, object) = (request.folder()?, request.required::<ObjectName>("name")?);
    let origin = s3_origin(request)?;
    let seconds = request.required("seconds")?;
    share_link::check_lifetime(seconds).map_err(|error| ConsoleError::from(error).at("seconds"))?;
    let links = request.client().share_links();
    let NewShareLink { url, link, is_recorded, .. } =
        links.create(&folder.account, &folder.container, &object, seconds, Some(&origin)).await?;
    let end = is_recorded.then(|| links::end_action(&link.creator, &link.id));
    let until = timestamp_seconds(link.expires);
    page(request, origin, Some(PresignedLink { link: url, until, end }))
}

/// The S3 address in the form.
fn s3_origin(request: &UserRequest) -> Result<String> {
    let origin = share_link::origin(request.text("host"))
        .map_err(|error| ConsoleError::from(error).at("host"))?;
    let is_same = |url: &str| share_link::origin(url).is_ok_and(|other| other == origin);
    let is_s3 = request.s3_url().is_some_and(|url| is_same(&url));
    if !is_s3 && is_same(&request.base_url) {
        return Err(ConsoleError::invalid(format!(
            "{origin} is the console's address, so the link would not work: enter the address of S3"
        ))
        .at("host"));
    }
    Ok(origin)
}
