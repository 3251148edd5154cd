//! Sessions. The cookie is a signed token with the version of the user's credentials (`revision`). Any gateway can
//! verify it, none stores it, and a new key or role invalidates it.

use crate::{
    console::{
        failure::{ConsoleError, Result},
        reply::{self, HandlerResult},
        request::ConsoleRequest,
    },
    http::headers,
    objects::{error::Error, gateway::Gateway},
};
use client::{ErrorKind, Role, User};
use http::header;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};
use transport::Claims;

const SESSION_SECONDS: u64 = 12 * 3600;

/// The timeout for calls to the cluster partition (partition 0), which holds the users. It is longer than a leader
/// election.
const METADATA_TIMEOUT: Duration = Duration::from_secs(6);

/// During a metadata outage, an operator can see the nodes' status for this long after the last confirmed request.
const OUTAGE_GRACE: Duration = Duration::from_secs(15 * 60);

/// The sender of a request.
pub enum SessionState {
    /// The request has no valid cookie.
    Anonymous,
    /// The user was deleted, or has a new key or role.
    Outdated,
    /// A logged-in user.
    Valid(Arc<User>),
}

/// Runs a call that needs the cluster partition, with a timeout.
pub async fn with_timeout<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(METADATA_TIMEOUT, work).await.map_err(|_| ConsoleError::outage())?
}

/// Identifies the sender of a request by its session cookie.
pub async fn authenticate(request: &ConsoleRequest) -> Result<SessionState> {
    let Some(claims) = claims(request)? else { return Ok(SessionState::Anonymous) };
    let user = with_timeout(async {
        request.gateway.check_s3_level().await?;
        match request.gateway.user(&claims.user).await? {
            Some(user) if user.revision >= claims.revision => Ok(Some(user)),
            // The login may be newer than the cached user.
            _ => Ok(request.gateway.user_uncached(&claims.user).await?),
        }
    });
    let Some(user) = user.await?.filter(|user| user.revision == claims.revision) else {
        request
            .state
            .operators
            .remove_if(&claims.user, |(revision, _)| *revision == claims.revision);
        return Ok(SessionState::Outdated);
    };
    if user.role == Role::Operator {
        request.state.operators.insert(claims.user, (user.revision, Instant::now()));
    }
    Ok(SessionState::Valid(user))
}

/// Whether the cookie belongs to an operator whom the metadata confirmed recently.
pub fn is_recent_operator(request: &ConsoleRequest) -> bool {
    let Ok(Some(claims)) = claims(request) else { return false };
    let confirmed = request.state.operators.get(&claims.user);
    confirmed.is_some_and(|(revision, confirmed_at)| {
        revision == claims.revision && confirmed_at.elapsed() < OUTAGE_GRACE
    })
}

/// Returns the claims of the valid session cookie. Cookies of other clusters on this host fail the signature check.
fn claims(request: &ConsoleRequest) -> Result<Option<Claims>> {
    let lines = request.headers.get_all(header::COOKIE).iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    let now = request.gateway.env.now_seconds();
    let cairn_cookies = pairs.filter(|(name, _)| name.starts_with("cairn-"));
    let mut valid =
        cairn_cookies.filter_map(|(_, token)| request.settings.keys.console.verify(token, now));
    // A page on another port cannot replace the cookie, but it can add another user's cookie.
    let message = "the browser sent two sessions, so another site on this host has planted one: delete \
     this host's cookies";
    match (valid.next(), valid.next()) {
        (_, Some(_)) => Err(ConsoleError::new(ErrorKind::Denied, message)),
        (claims, None) => Ok(claims),
    }
}

/// Fails once the user has a new key or role. Requests that handle many files call this for each.
pub async fn check_still_valid(gateway: &Gateway, user: &User) -> std::result::Result<(), Error> {
    let current = Box::pin(gateway.user(&user.name)).await?;
    current.filter(|current| current.revision <= user.revision).map(drop).ok_or(Error::Denied)
}

/// Sets a session cookie, and redirects to a page.
pub async fn begin(request: &ConsoleRequest, user: User, link: &str) -> HandlerResult {
    let expires = request.gateway.env.now_seconds() + SESSION_SECONDS;
    let claims = Claims { user: user.name, role: user.role, expires, revision: user.revision };
    set_cookie(request, &request.settings.keys.console.mint(&claims), SESSION_SECONDS, link).await
}

/// Clears the session cookie.
pub async fn end(request: &ConsoleRequest) -> HandlerResult {
    set_cookie(request, "", 0, "login").await
}

async fn set_cookie(
    request: &ConsoleRequest,
    token: &str,
    seconds: u64,
    link: &str,
) -> HandlerResult {
    // All ports of a host share their cookies, so the cookie's name includes the cluster ID.
    let cluster = Box::pin(request.gateway_cluster().cached_map()).await?.cluster;
    let secure = if request.base_url.starts_with("https:") { "; Secure" } else { "" };
    let cookie =
        format!("cairn-{cluster}={token}; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    let mut response = reply::redirect_response(link);
    headers::set(response.headers_mut(), "set-cookie", &cookie);
    Ok(response.into())
}
