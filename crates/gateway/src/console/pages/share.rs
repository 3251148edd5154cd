//! Sharing an object by a link of S3, which an access key of the user signs.

use crate::{
    console::{
        call::Call,
        failure::{Failure, Result},
        links::Folder,
        names::{Markup, name},
        pages::{access, pieces::crumbs},
        reply::{self, Outcome, Section},
        words::second,
    },
    objects::{authority::Authority, place::Place},
};
use askama::Template;
use client::{AccessKeyId, Container, ErrorKind, ObjectName, SecretKey, Which};
use http::Uri;
use s3::query::{escape, escape_path};

/// The longest life of a link of S3.
const MOST_SECONDS: u64 = 7 * 24 * 3600;

#[derive(Template)]
#[template(path = "share.html")]
struct Share {
    crumbs: Markup,
    title: Markup,
    action: String,
    host: String,
    has_key: bool,
    signed: Option<Signed>,
}

struct Signed {
    link: String,
    until: String,
    key: AccessKeyId,
}

/// The form, which shows the host before it is signed.
pub async fn show(call: &Call) -> Outcome {
    check_name(&call.folder()?)?;
    let has_key = own_key(call).await?.is_some();
    page(call, call.s3_url().unwrap_or_default(), has_key, None)
}

fn page(call: &Call, host: String, has_key: bool, signed: Option<Signed>) -> Outcome {
    let object: ObjectName = call.parsed("name")?;
    let folder = call.folder()?.around(object.as_str());
    let (crumbs, title) = (crumbs(folder.levels()), name(&object.as_str()[folder.prefix.len()..]));
    let action = folder.at("").link("share", &[("name", object.as_str())]);
    reply::page(Section::Files, "Share", &Share { crumbs, title, action, host, has_key, signed })
}

/// Signs a link.
pub async fn sign(call: &Call) -> Outcome {
    let (folder, object) = (call.folder()?, call.parsed::<ObjectName>("name")?);
    let Folder { account, container, .. } = &folder;
    Box::pin(call.authority.reader.head(Place {
        account,
        container,
        object: &object,
        which: Which::Current,
    }))
    .await?;
    check_name(&folder)?;
    let origin = origin(call.text("host"))
        .ok_or_else(|| Failure::invalid("the address must be like https://s3.example:9000"))?;
    let path = path(container.as_str(), object.as_str());
    let path =
        path.ok_or_else(|| Failure::invalid("browsers change a link that has this name in it"))?;
    let life = Some(call.parsed("seconds")?).filter(|life| (1..=MOST_SECONDS).contains(life));
    let life = life.ok_or_else(|| Failure::invalid("a link is good for a week at most"))?;
    Box::pin(check_reachable(call, &call.container(&folder).await?)).await?;
    let (key, secret) = match own_key(call).await? {
        Some(pair) => pair,
        None => access::new_key(call, &call.user.name).await?,
    };
    let now = call.gateway.seams.now_seconds();
    let link = s3::signature::presign((&origin, &path), (&key, &secret), now, life)?;
    page(call, origin, true, Some(Signed { link, until: second(now + life), key }))
}

fn check_name(folder: &Folder) -> Result<()> {
    s3::route::check_bucket_name(folder.container.as_str()).map_err(|why| {
        Failure::invalid(format!(
            "links are those of S3, which does not reach this container. {}",
            why.message
        ))
    })
}

/// A key of the user that has all the user's rights.
async fn own_key(call: &Call) -> Result<Option<(AccessKeyId, SecretKey)>> {
    let keys = Box::pin(call.client().access_keys().list(Some(&call.user.name))).await?;
    let Some(key) = keys.into_iter().find(|key| key.enabled && key.policy.is_none()) else {
        return Ok(None);
    };
    let (own, master) = (Authority::of_gateway(&call.gateway), call.gateway.master_key().await?);
    let opened = Box::pin(own.client().access_keys().open(&key.id, master)).await?;
    Ok(opened.filter(|(key, _)| key.user == call.user.name).map(|(key, secret)| (key.id, secret)))
}

/// S3 looks for a bucket in the signer's own account first, and then by the claim of its name.
async fn check_reachable(call: &Call, container: &Container) -> Result<()> {
    let home = call.home()?;
    if container.account == home
        || (call.gateway.container_now(&home, &container.name).await?.is_none()
            && Authority::of_gateway(&call.gateway).secure_name(container).await?)
    {
        return Ok(());
    }
    let why = "for your key, this name leads to a container of another account: a user of this account can share it";
    Err(Failure::new(ErrorKind::Conflict, why))
}

/// Scheme and host as browsers will send them: the host is signed.
fn origin(text: &str) -> Option<String> {
    let url: Uri = text.trim().to_ascii_lowercase().parse().ok()?;
    let (scheme, host) = (url.scheme_str()?, url.host()?);
    let usual = [("http", 80), ("https", 443)].into_iter().find(|(name, _)| *name == scheme)?.1;
    let port = url.port_u16().filter(|port| *port != usual).map(|port| format!(":{port}"));
    (url.path() == "/" && url.query().is_none())
        .then(|| format!("{scheme}://{host}{}", port.unwrap_or_default()))
}

/// Browsers resolve the levels `.` and `..`, unless the slashes around them are escaped.
fn path(container: &str, object: &str) -> Option<String> {
    let is_dots = |level: &str| [".", ".."].contains(&level);
    let key = if object.split('/').any(is_dots) { escape(object) } else { escape_path(object) };
    (!is_dots(object)).then(|| format!("/{container}/{key}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_signed_as_browsers_send_them() {
        assert_eq!(origin(" HTTPS://S3.example:443/").as_deref(), Some("https://s3.example"));
        assert_eq!(origin("http://[::1]:9000").as_deref(), Some("http://[::1]:9000"));
        assert_eq!(
            ["s3.example", "ftp://h", "http://h/below", ""].map(origin),
            [None, None, None, None]
        );
        assert_eq!(path("c", "a/b c").as_deref(), Some("/c/a/b%20c"));
        assert_eq!(path("c", "a/../b").as_deref(), Some("/c/a%2F..%2Fb"));
        assert_eq!(path("c", ".."), None);
    }
}
