//! `cairn share`.

use super::{folder, location::ObjectUrl};
use crate::{
    arguments::ShareArgs,
    command::{common::session, data::object::ObjectContext},
    failure::usage,
    output::{Render, Table, printable, time::rfc3339_from_seconds},
};
use client::{Error, admin::NewShareLink};
use http::Uri;
use model::{AccessKeyId, AccountName, ContainerName, ObjectName, Subject, iam::ShareLink};
use s3::signature::share_link;
use serde::Serialize;
use std::net::IpAddr;

/// A link, for `--json`.
#[derive(Serialize)]
struct LinkView {
    /// Only a new link has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<String>,
    id: AccessKeyId,
    account: AccountName,
    bucket: ContainerName,
    name: ObjectName,
    expires: String,
}

impl LinkView {
    fn new(link: ShareLink) -> Self {
        Self {
            url: None,
            id: link.id,
            account: link.account,
            bucket: link.container,
            name: link.object,
            expires: rfc3339_from_seconds(link.expires),
        }
    }

    fn object(&self) -> String {
        printable(&format!("s3://{}/{}", self.bucket, self.name))
    }
}

pub async fn run(context: &ObjectContext, args: &ShareArgs) -> anyhow::Result<()> {
    let ObjectContext { client, output, .. } = context;
    if let Some(url) = &args.url {
        let url = ObjectUrl::parse(url)?;
        return folder::explained(context, &url, create(context, &url, args)).await;
    }
    if let Some(text) = &args.end {
        let ended = match client.share_links().end(args.user.as_ref(), &link_id(text)?).await {
            Err(Error::NotFound(error)) if args.user.is_none() => {
                let message = format!("{error}; an operator ends another user's link with --user");
                return Err(model::Error::not_found(error.subject, message).into());
            }
            ended => ended?,
        };
        output.show(&LinkView::new(ended), |link| {
            format!("the link to {} stops working within five seconds", link.object())
        })?;
        return Ok(());
    }
    let links = client.share_links().list(args.user.as_ref()).await?;
    let links = Vec::from_iter(links.into_iter().map(LinkView::new));
    output.list(&links, table)?;
    if links.is_empty() {
        output.note("there are no links");
    }
    Ok(())
}

async fn create(context: &ObjectContext, url: &ObjectUrl, args: &ShareArgs) -> anyhow::Result<()> {
    let ObjectContext { client, account, output } = context;
    if url.is_folder() {
        return Err(usage!("{url} is a folder, and a link serves one object: name that object"));
    }
    let seconds = args.expires.0.as_secs();
    share_link::check_lifetime(seconds).map_err(|error| usage!("--expires: {}", error.message))?;
    let credentials = session::stored_credentials(&args.scope.account.access)?;
    let s3_url = args.s3_url.as_deref().filter(|url| !url.is_empty()).or(credentials.s3_url());
    let full_expiry = session::now(client).await? + seconds;

    let object = url.object()?;
    let created = client.share_links().create(account, &url.bucket, &object, seconds, s3_url).await;
    let NewShareLink { url: signed, link, is_recorded, .. } = match created {
        // The other verbs advise -r for a folder.
        Err(Error::NoSuchObject(_)) => {
            let message = format!("there is no object {url}, and only an object can be shared");
            return Err(model::Error::not_found(Subject::Object, message).into());
        }
        created => created?,
    };
    // The two readings of the cluster's time can differ a little.
    let ends_early = link.expires + 60 < full_expiry;
    let view = LinkView { url: Some(signed.clone()), ..LinkView::new(link) };
    output.show(&view, |_| signed.clone())?;

    let LinkView { id, expires, .. } = &view;
    if is_recorded {
        output.note(&format!(
            "valid until {expires}; to end it sooner, run `cairn share --end {id}`"
        ));
    } else {
        output.warning(&format!(
            "this link is valid until {expires}, and cannot be ended sooner: first run `cairn \
             cluster upgrade` to make links that can"
        ));
    }
    if is_recorded && ends_early {
        output.warning("the link ends early, because your access key expires");
    }
    if args.s3_url.is_none() && is_loopback(&signed) {
        output.note("this address works only on the server itself: for others, pass --s3-url");
    }
    Ok(())
}

fn is_loopback(url: &str) -> bool {
    let Ok(url) = url.parse::<Uri>() else { return false };
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Reads an ID, or takes it from a whole link.
fn link_id(text: &str) -> anyhow::Result<AccessKeyId> {
    let id = match text.split_once("X-Amz-Credential=") {
        Some((_, credential)) => credential.split(['%', '/']).next().unwrap_or_default(),
        None => text,
    };
    id.parse()
        .ok()
        .filter(|_| !id.contains("://"))
        .ok_or_else(|| usage!("--end takes a link or its ID: `cairn share --list` shows the IDs"))
}

fn table(links: &[LinkView]) -> String {
    if links.is_empty() {
        return String::new();
    }
    let mut table = Table::new(&["ID", "EXPIRES", "OBJECT"]);
    for link in links {
        table.row([link.id.to_string(), link.expires.clone(), link.object()]);
    }
    table.render()
}
