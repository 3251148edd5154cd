//! Sessions. The cookie is a signed token with the version of the user's credentials (`revision`). Any gateway can
//! verify it, none stores it, and a new key or role invalidates it. After a single sign-on, the token holds the session
//! of an IAM role.

use crate::{
    console::{
        caller::ConsoleUser,
        failure::{ConsoleError, Result},
        reply::{self, HandlerResult},
        request::ConsoleRequest,
    },
    http::headers,
};
use audit::Event;
use client::{Role, User};
use http::{Response, header};
use model::{Protocol, Session};
use std::time::Duration;
use tokio::time::timeout;
use transport::{Body, Claims, Delegation};

const SESSION_SECONDS: u64 = 12 * 3600;

/// Browsers drop a cookie of more than 4,096 bytes, including its name.
const MAX_TOKEN_BYTES: usize = 4000;

/// The timeout for calls to the cluster partition (partition 0), which holds the users. It is longer than a leader
/// election.
const METADATA_TIMEOUT: Duration = Duration::from_secs(6);

/// The sender of a request.
pub enum SessionState {
    /// The request has no valid cookie.
    Anonymous,
    /// The user was deleted, or has a new key or role; or the role's sessions were revoked.
    Outdated,
    /// A logged-in user.
    Valid(ConsoleUser),
}

/// Runs a call that needs the cluster partition, with a timeout.
pub async fn with_timeout<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(METADATA_TIMEOUT, work).await.map_err(|_| ConsoleError::outage())?
}

/// Identifies the sender of a request by its session cookie.
pub async fn authenticate(request: &ConsoleRequest) -> Result<SessionState> {
    let Some((claims, delegation)) = claims(request)? else { return Ok(SessionState::Anonymous) };
    let (gateway, session) = (&request.gateway, delegation.and_then(|login| login.session));
    let found = with_timeout(async {
        gateway.check_s3_level().await?;
        let user = if is_of_pair(&claims) {
            Box::pin(ConsoleUser::identify_pair(gateway, claims.revision)).await?
        } else {
            Box::pin(ConsoleUser::identify(
                gateway,
                &claims.user,
                claims.revision,
                session.as_ref(),
            ))
            .await?
        };
        // The request is decided by the feature level, which travels with the map.
        gateway.map().await?;
        Ok(user)
    });
    let Some(user) = found.await? else {
        request
            .deny(Event { user: Some(&claims.user), ..Event::default() }, "the login was revoked");
        // An old cookie must not remove the entry of a newer login.
        if request.state.operators.get(&claims.user) == Some(claims.revision) {
            request.state.operators.remove(&claims.user);
        }
        return Ok(SessionState::Outdated);
    };
    if user.role == Role::Operator {
        request.state.operators.insert(claims.user, claims.revision);
    }
    Ok(SessionState::Valid(user))
}

/// Whether the cookie belongs to an operator whom the metadata confirmed recently.
pub fn is_recent_operator(request: &ConsoleRequest) -> bool {
    let Ok(Some((claims, _))) = claims(request) else { return false };
    request.state.operators.get(&claims.user) == Some(claims.revision)
}

/// The names and values of the request's cookies.
pub fn cookies(request: &ConsoleRequest) -> impl Iterator<Item = (&str, &str)> {
    let lines = request.headers.get_all(header::COOKIE).iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='))
}

/// Returns the claims of the valid session cookie. Cookies of other clusters on this host fail the signature check.
fn claims(request: &ConsoleRequest) -> Result<Option<(Claims, Option<Delegation>)>> {
    let now = request.gateway.env.now_seconds();
    let cairn_cookies = cookies(request).filter(|(name, _)| name.starts_with("cairn-"));
    let mut valid = cairn_cookies
        .filter_map(|(_, token)| request.settings.keys.console.verify_delegated(token, now))
        .filter(|(claims, _)| !claims.outlasts(now, SESSION_SECONDS));
    // A page on another port cannot replace the cookie, but it can add another user's cookie.
    let message = "the browser sent two sessions, so another site on this host has planted one: delete \
     this host's cookies";
    match (valid.next(), valid.next()) {
        (_, Some(_)) => Err(request.deny(Event::default(), message)),
        (claims, None) => Ok(claims),
    }
}

/// Sets a session cookie, and redirects to a page.
pub async fn begin(request: &ConsoleRequest, user: User, link: &str) -> HandlerResult {
    let expires = request.gateway.env.now_seconds() + SESSION_SECONDS;
    let claims = Claims {
        user: user.name,
        role: user.role,
        expires,
        revision: user.revision,
        access_key: None,
    };
    set_cookie(request, &request.settings.keys.console.mint(&claims), SESSION_SECONDS, link)
        .await
        .map(Into::into)
}

/// Begins an operator's session for the `user` of the configured key pair.
pub async fn begin_with_pair(
    request: &ConsoleRequest,
    user: User,
    operator: &User,
) -> HandlerResult {
    let revision = user.revision.max(operator.revision);
    begin(request, User { role: Role::Operator, revision, ..user }, "./").await
}

/// A user of an account cannot be an operator, so only [`begin_with_pair`] signs such claims.
fn is_of_pair(claims: &Claims) -> bool {
    claims.role == Role::Operator && claims.user.account().is_some()
}

/// Sets the cookie of a role's session, and redirects to the first page.
pub async fn begin_with_role(
    request: &ConsoleRequest,
    session: &Session,
) -> Result<Response<Body>> {
    // The rights are looked up at each request. `revision` only tells two logins of one name apart.
    let Session { expires, issued, .. } = *session;
    let claims = Claims {
        user: session.user_name(),
        role: Role::Member,
        expires,
        revision: issued,
        access_key: None,
    };
    let session = Some(session.clone());
    let login = Delegation {
        protocol: Protocol::Console,
        source: None,
        hides_source: false,
        secure: false,
        tls_version: None,
        session,
    };
    let token = request.settings.keys.console.mint_delegated(&claims, &login);
    if token.len() > MAX_TOKEN_BYTES {
        let message = "the claims that the role's policies name do not fit into a cookie";
        return Err(ConsoleError::invalid(message));
    }
    set_cookie(request, &token, expires - issued, "./").await
}

/// Clears the session cookie.
pub async fn end(request: &ConsoleRequest) -> HandlerResult {
    if let Ok(Some((claims, _))) = claims(request) {
        request.gateway.audit(Event {
            action: "cairn:Logout",
            user: Some(&claims.user),
            ..Event::default()
        });
    }
    set_cookie(request, "", 0, "login").await.map(Into::into)
}

async fn set_cookie(
    request: &ConsoleRequest,
    token: &str,
    seconds: u64,
    link: &str,
) -> Result<Response<Body>> {
    // All ports of a host share their cookies, so the cookie's name includes the cluster ID.
    let cluster = Box::pin(request.gateway_cluster().cached_map()).await?.cluster;
    let mut response = reply::redirect_response(link);
    add_cookie(request, &mut response, (&format!("cairn-{cluster}"), token), seconds);
    Ok(response)
}

/// Adds a cookie that scripts cannot read.
pub fn add_cookie(
    request: &ConsoleRequest,
    response: &mut Response<Body>,
    (name, value): (&str, &str),
    seconds: u64,
) {
    let secure = if request.base_url.starts_with("https:") { "; Secure" } else { "" };
    let cookie = format!("{name}={value}; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    response.headers_mut().extend(headers::value(&cookie).map(|value| (header::SET_COOKIE, value)));
}
