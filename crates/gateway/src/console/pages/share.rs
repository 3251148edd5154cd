//! Sharing an object by a presigned S3 URL, signed with one of the user's access keys or by the user's session.

use crate::{
    console::{
        bucket::{Scope, UserBucket},
        failure::{ConsoleError, Result},
        format::timestamp_seconds,
        links::Folder,
        markup::{Markup, name},
        navigation::Section,
        pages::{access, components::crumbs},
        reply::{self, HandlerResult},
        request::UserRequest,
    },
    objects::{address::VersionAddress, audit_trail::event_on, cluster_access::ClusterAccess},
    sts::assume,
};
use askama::Template;
use audit::Event;
use client::{AccessKeyId, Container, ErrorKind, ObjectName, SecretKey, Which};
use http::Uri;
use model::Action;
use s3::{
    query::{escape, escape_path},
    signature::presign_session,
};

/// The maximum lifetime of a presigned URL.
const MAX_LIFETIME_SECONDS: u64 = 7 * 24 * 3600;

#[derive(Template)]
#[template(path = "share.html")]
struct SharePage {
    crumbs: Markup,
    title: Markup,
    action: String,
    host: String,
    has_key: bool,
    signed: Option<PresignedLink>,
}

struct PresignedLink {
    link: String,
    until: String,
    /// The access key; `None` if the session signed.
    key: Option<AccessKeyId>,
}

/// Renders the form, in which the user can correct the S3 address before it is signed.
pub async fn show(request: &UserRequest) -> HandlerResult {
    check_bucket_name(&request.folder()?)?;
    let has_key =
        request.user.caller.session().is_some() || find_signing_key(request).await?.is_some();
    page(request, request.s3_url().unwrap_or_default(), has_key, None)
}

fn page(
    request: &UserRequest,
    host: String,
    has_key: bool,
    signed: Option<PresignedLink>,
) -> HandlerResult {
    let object: ObjectName = request.required("name")?;
    let folder = request.folder()?.parent_of(object.as_str());
    let (crumbs, title) =
        (crumbs(folder.breadcrumbs()), name(&object.as_str()[folder.prefix.len()..]));
    let action = folder.with_prefix("").link("share", &[("name", object.as_str())]);
    reply::page(
        Section::Files,
        "Share",
        &SharePage { crumbs, title, action, host, has_key, signed },
    )
}

/// Creates a presigned URL.
pub async fn sign(request: &UserRequest) -> HandlerResult {
    let (folder, object) = (request.folder()?, request.required::<ObjectName>("name")?);
    let Folder { account, container, .. } = &folder;
    Box::pin(request.access.reader.head(VersionAddress {
        account,
        container,
        object: &object,
        which: Which::Current,
    }))
    .await?;
    check_bucket_name(&folder)?;
    let origin = origin(request.text("host")).ok_or_else(|| {
        ConsoleError::invalid("the address must look like https://s3.example:9000").at("host")
    })?;
    let is_s3 = request.s3_url().as_deref().and_then(self::origin).as_ref() == Some(&origin);
    if !is_s3 && self::origin(&request.base_url).as_ref() == Some(&origin) {
        return Err(ConsoleError::invalid(format!(
            "{origin} is the console's address, so the link would not work: enter the address of S3"
        ))
        .at("host"));
    }
    let path = path(container.as_str(), object.as_str());
    let path = path.ok_or_else(|| {
        ConsoleError::invalid(
            "this object cannot be shared, because browsers would rewrite its name in a URL",
        )
    })?;
    let lifetime = Some(request.required("seconds")?)
        .filter(|lifetime| (1..=MAX_LIFETIME_SECONDS).contains(lifetime));
    let lifetime = lifetime.ok_or_else(|| {
        ConsoleError::invalid("a link can be valid for at most 7 days").at("seconds")
    })?;
    let bucket = UserBucket::open(request, &folder).await?;
    bucket.require(Action::CairnCreateShareLink, Scope::Object(&object, Which::Current))?;
    Box::pin(check_reachable(request, &bucket)).await?;
    let now = request.gateway.env.now_seconds();
    let (key, secret, token, lifetime) = match request.user.caller.session() {
        Some(session) => {
            let key = assume::temporary_key(&request.gateway, session).await?;
            (key.id, key.secret, Some(key.token), lifetime.min(session.expires.saturating_sub(now)))
        }
        None => {
            let (key, secret) = match find_signing_key(request).await? {
                Some(pair) => pair,
                None => access::create_access_key(request, &request.user.name).await?,
            };
            (key, secret, None, lifetime)
        }
    };
    let link = presign_session((&origin, &path), (&key, &secret), token.as_deref(), now, lifetime)?;
    let event =
        event_on(Action::CairnCreateShareLink, Some(account), Some(container), Some(&object));
    let valid = format!("valid for {lifetime} s");
    request.gateway.audit(Event { key: Some(key.as_str()), target: Some(&valid), ..event });
    let (until, key) = (timestamp_seconds(now + lifetime), token.is_none().then_some(key));
    page(request, origin, true, Some(PresignedLink { link, until, key }))
}

fn check_bucket_name(folder: &Folder) -> Result<()> {
    s3::route::check_bucket_name(folder.container.as_str()).map_err(|reason| {
        ConsoleError::invalid(format!(
            "share links use S3, which cannot reach this bucket. {}",
            reason.message
        ))
    })
}

/// Finds an enabled access key of the user that no policy restricts, and that does not expire.
async fn find_signing_key(request: &UserRequest) -> Result<Option<(AccessKeyId, SecretKey)>> {
    let keys =
        Box::pin(request.client().access_keys().list_details(Some(&request.user.name))).await?;
    let mut lasting =
        keys.into_iter().filter(|key| key.expires.is_none()).map(|details| details.key);
    let Some(key) = lasting.find(|key| key.enabled && key.policy.is_none()) else {
        return Ok(None);
    };
    let (gateway_access, master) =
        (ClusterAccess::of_gateway(&request.gateway), request.gateway.master_key().await?);
    let opened = Box::pin(gateway_access.client().access_keys().open(&key.id, master)).await?;
    Ok(opened
        .filter(|(key, _)| key.user == request.user.name)
        .map(|(key, secret)| (key.id, secret)))
}

/// Checks that the bucket name resolves to this container for the signer. S3 looks in the signer's own account
/// first, then at the name's reservation.
async fn check_reachable(request: &UserRequest, container: &Container) -> Result<()> {
    let signer_account = request.own_account()?;
    if container.account == signer_account
        || (request.gateway.container_uncached(&signer_account, &container.name).await?.is_none()
            && ClusterAccess::of_gateway(&request.gateway).ensure_bucket_name(container).await?)
    {
        return Ok(());
    }
    let reason = "with your access key, this name refers to a bucket of another account: ask a user of \
     this bucket's account to share the object";
    Err(ConsoleError::new(ErrorKind::Conflict, reason))
}

/// Normalizes the scheme and host to the form that browsers send, because the host is signed.
fn origin(text: &str) -> Option<String> {
    let url: Uri = text.trim().to_ascii_lowercase().parse().ok()?;
    let (scheme, host) = (url.scheme_str()?, url.host()?);
    let default_port =
        [("http", 80), ("https", 443)].into_iter().find(|(name, _)| *name == scheme)?.1;
    let port = url.port_u16().filter(|port| *port != default_port).map(|port| format!(":{port}"));
    (url.path() == "/" && url.query().is_none())
        .then(|| format!("{scheme}://{host}{}", port.unwrap_or_default()))
}

/// The URL path of an object. Browsers resolve `.` and `..` segments unless the slashes around them are escaped.
fn path(container: &str, object: &str) -> Option<String> {
    let is_dots = |segment: &str| [".", ".."].contains(&segment);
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
