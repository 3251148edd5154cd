//! Sharing an object by a presigned S3 URL. Each link has its own temporary key, so it can be ended alone.

pub mod links;

use crate::{
    bucket::{Scope, UserBucket},
    failure::{ConsoleError, Result},
    format::timestamp_seconds,
    links::Folder,
    markup::{Markup, name},
    navigation::Section,
    pages::components::crumbs,
    reply::{self, HandlerResult},
    request::UserRequest,
};
use askama::Template;
use audit::Event;
use client::{AccessKeyId, Container, ErrorKind, ObjectName, Which};
use gateway::objects::{
    address::VersionAddress, audit_trail::event_on, cluster_access::ClusterAccess,
};
use http::Uri;
use iam::sts::assume;
use model::{Action, Session, iam::ShareLink};
use s3::{
    query::{escape, escape_path},
    signature::presign_session,
    sts::SessionKey,
};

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
    check_bucket_name(&request.folder()?)?;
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
        .filter(|lifetime| (1..=ShareLink::MAX_SECONDS).contains(lifetime));
    let lifetime = lifetime.ok_or_else(|| {
        ConsoleError::invalid("a link can be valid for at most 7 days").at("seconds")
    })?;
    let bucket = UserBucket::open(request, &folder).await?;
    bucket.require(Action::CairnCreateShareLink, Scope::Object(&object, Which::Current))?;
    Box::pin(check_reachable(request, &bucket)).await?;
    let now = request.gateway.env.now_seconds();
    let salt = request.gateway.env.random_bytes();
    let id = AccessKeyId::generate(salt);
    let mut session = Box::pin(signing_session(request, now, lifetime)).await?;
    let is_recorded = request.gateway.records_logouts().await?;
    if is_recorded {
        session.set_share_link(&id);
    } else {
        session.expires = session.expires.min(now + Session::MAX_SECONDS);
    }
    let lifetime = session.expires.saturating_sub(now);
    let key =
        SessionKey::new(request.gateway.master_key().await?.reveal()).issue(&session, salt)?;
    let link = presign_session(
        (&origin, &path),
        (&id, &key.secret),
        Some(key.token.as_str()),
        now,
        lifetime,
    )?;
    if is_recorded {
        let record = ShareLink {
            principal: session.principal.clone(),
            id: id.clone(),
            creator: request.user.name.clone(),
            account: account.clone(),
            container: container.clone(),
            object: object.clone(),
            expires: session.expires,
        };
        request.gateway_client().put_share_link(&record).await?;
    }
    let event =
        event_on(Action::CairnCreateShareLink, Some(account), Some(container), Some(&object));
    let valid = format!("valid for {lifetime} s");
    request.gateway.audit(Event { key: Some(id.as_str()), target: Some(&valid), ..event });
    let end = is_recorded.then(|| links::end_action(&request.user.name, &id));
    page(
        request,
        origin,
        Some(PresignedLink { link, until: timestamp_seconds(session.expires), end }),
    )
}

/// A session with the user's rights for a link. It ends with the single sign-on or the access key of the login.
async fn signing_session(request: &UserRequest, now: u64, lifetime: u64) -> Result<Session> {
    let gateway = &request.gateway;
    let revoked = || ConsoleError::new(ErrorKind::Unauthenticated, "the session has ended");
    let Some(login) = &request.user.session else {
        let user = gateway.principal_uncached(&request.user.principal()).await?;
        let user = user.filter(|user| user.credential_generation == request.user.revision);
        let user = user.ok_or_else(revoked)?;
        return Ok(assume::console_session(&user, now, lifetime)?);
    };
    let limit = match &login.parent_key {
        Some(id) => gateway.access_key(id).await?.ok_or_else(revoked)?.details.expires,
        None => Some(login.expires),
    };
    Ok(Session { expires: (now + lifetime).min(limit.unwrap_or(u64::MAX)), ..login.clone() })
}

fn check_bucket_name(folder: &Folder) -> Result<()> {
    s3::route::check_bucket_name(folder.container.as_str()).map_err(|reason| {
        ConsoleError::invalid(format!(
            "share links use S3, which cannot reach this bucket. {}",
            reason.message
        ))
    })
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
    let reason = "for you, this name in S3 refers to a bucket of another account: ask a user of \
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
