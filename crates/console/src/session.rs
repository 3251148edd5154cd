//! Sessions. The cookie is a signed token with the version of the user's credentials (`revision`). Any gateway can
//! verify it, and a new password or role invalidates it. After a single sign-on or a login with an access key, the token
//! holds a session that ends with the IAM role or the key. Only logouts are stored.

use crate::{
    caller::{ConsoleUser, principal_of},
    failure::{ConsoleError, Result},
    reply::{self, HandlerResult},
    request::ConsoleRequest,
};
use audit::Event;
use client::admin::{Role, User};
use gateway::http::headers;
use http::{Response, header};
use model::{Protocol, Session, iam::ConsoleLogin};
use std::{net::IpAddr, time::Duration};
use tokio::time::timeout;
use transport::{Body, Claims, Delegation};

/// The lifetime of a login with a password or an access key.
pub const SESSION_SECONDS: u64 = 12 * 3600;

/// Browsers drop a cookie of more than 4,096 bytes, including its name.
const MAX_TOKEN_BYTES: usize = 4000;

/// The timeout for calls to the cluster partition (partition 0), which holds the users. It is longer than a leader
/// election.
const METADATA_TIMEOUT: Duration = Duration::from_secs(6);

/// The sender of a request.
pub enum SessionState {
    /// The request has no valid cookie, or its user has logged out.
    Anonymous,
    /// The user, the access key or the IAM role was changed or revoked.
    Outdated,
    /// A logged-in user.
    Valid(Box<ConsoleUser>),
}

/// The content of a valid cookie.
struct Cookie {
    claims: Claims,
    session: Option<Session>,
    login: ConsoleLogin,
}

/// Runs a call that needs the cluster partition, with a timeout.
pub async fn with_timeout<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(METADATA_TIMEOUT, work).await.map_err(|_| ConsoleError::outage())?
}

/// Identifies the sender of a request by its session cookie.
pub async fn authenticate(request: &ConsoleRequest) -> Result<SessionState> {
    let Some(cookie) = cookie(request)? else { return Ok(SessionState::Anonymous) };
    let state = with_timeout(Box::pin(look_up(request, &cookie))).await?;
    match &state {
        SessionState::Valid(user) if user.role.sees_cluster() => {
            request.state.operators.insert(cookie.login.id, ());
        }
        SessionState::Valid(_) => {}
        SessionState::Anonymous | SessionState::Outdated => {
            let event = Event { user: Some(&cookie.claims.user), ..Event::default() };
            request.deny(event, "the login was revoked");
            request.state.operators.remove(&cookie.login.id);
        }
    }
    Ok(state)
}

async fn look_up(request: &ConsoleRequest, cookie: &Cookie) -> Result<SessionState> {
    let Cookie { claims, session, login } = cookie;
    let gateway = &request.gateway;
    gateway.check_level().await?;
    // Not cached, so that a logout holds at every gateway at once.
    if gateway.records_logouts().await? && request.gateway_client().is_logged_out(login).await? {
        return Ok(SessionState::Anonymous);
    }
    let user = ConsoleUser::identify(gateway, &claims.user, claims.revision, session.as_ref());
    let user = Box::pin(user).await?.map(Box::new);
    Ok(user.map_or(SessionState::Outdated, SessionState::Valid))
}

/// Whether the cookie belongs to an operator whom the metadata confirmed recently.
pub fn is_recent_operator(request: &ConsoleRequest) -> bool {
    let Ok(Some(cookie)) = cookie(request) else { return false };
    request.state.operators.get(&cookie.login.id).is_some()
}

/// The names and values of the request's cookies.
pub fn cookies(request: &ConsoleRequest) -> impl Iterator<Item = (&str, &str)> {
    let lines = request.headers.get_all(header::COOKIE).iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='))
}

/// Returns the valid session cookie. Cookies of other clusters on this host fail the signature check.
fn cookie(request: &ConsoleRequest) -> Result<Option<Cookie>> {
    let cairn_cookies = cookies(request).filter(|(name, _)| name.starts_with("cairn-"));
    let mut valid = cairn_cookies.filter_map(|(_, token)| verify(request, token));
    // A page on another port cannot replace the cookie, but it can add another user's cookie.
    let message = "the browser sent two sessions, so another site on this host has planted one: delete \
     this host's cookies";
    match (valid.next(), valid.next()) {
        (_, Some(_)) => Err(request.deny(Event::default(), message)),
        (cookie, None) => Ok(cookie),
    }
}

fn verify(request: &ConsoleRequest, token: &str) -> Option<Cookie> {
    let now = request.gateway.env.now_seconds();
    let (claims, delegation) = request.settings.keys.console.verify_delegated(token, now)?;
    if claims.outlasts(now, SESSION_SECONDS) {
        return None;
    }
    let session = delegation.and_then(|delegation| delegation.session);
    let login = ConsoleLogin {
        principal: principal_of(&claims.user, session.as_ref()),
        // A token is hexadecimal, and valid in either case.
        id: model::Hash(blake3::hash(token.to_ascii_lowercase().as_bytes()).into()),
        expires: claims.expires,
    };
    Some(Cookie { claims, session, login })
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
    issue_cookie(request, &claims, None, link).await.map(Into::into)
}

/// Sets the cookie of a session, and redirects to a page. `revision` is the credential generation of the
/// session's user; an IAM role has none.
pub async fn begin_with_session(
    request: &ConsoleRequest,
    session: &Session,
    revision: u64,
    link: &str,
) -> Result<Response<Body>> {
    // The rights are looked up at each request.
    let claims = Claims {
        user: session.user_name(),
        role: Role::Member,
        expires: session.expires,
        revision,
        access_key: None,
    };
    issue_cookie(request, &claims, Some(session.clone()), link).await
}

async fn issue_cookie(
    request: &ConsoleRequest,
    claims: &Claims,
    session: Option<Session>,
    link: &str,
) -> Result<Response<Body>> {
    let env = &request.gateway.env;
    // Two logins within a second need different cookies. No reader of a cookie uses the address, so it is the salt.
    let salt = IpAddr::from(env.random_bytes::<16>());
    let login = Delegation {
        protocol: Protocol::Console,
        source: Some(salt),
        hides_source: false,
        secure: false,
        tls_version: None,
        session,
    };
    let token = request.settings.keys.console.mint_delegated(claims, &login);
    if token.len() > MAX_TOKEN_BYTES {
        let message = "the claims that the role's policies name do not fit into a cookie";
        return Err(ConsoleError::invalid(message));
    }
    set_cookie(request, &token, claims.expires.saturating_sub(env.now_seconds()), link).await
}

/// Ends the session, and clears its cookie. If only the latter succeeds, the login page says so.
pub async fn end(request: &ConsoleRequest) -> HandlerResult {
    let mut link = "login";
    if let Ok(Some(Cookie { claims, login, .. })) = cookie(request) {
        request.state.operators.remove(&login.id);
        let mut event =
            Event { action: "cairn:Logout", user: Some(&claims.user), ..Event::default() };
        if !matches!(with_timeout(Box::pin(record_logout(request, &login))).await, Ok(true)) {
            event.outcome = audit::Outcome::Failed;
            link = "login?unrecorded";
        }
        request.gateway.audit(event);
    }
    set_cookie(request, "", 0, link).await.map(Into::into)
}

/// Returns false if the cluster's feature level is too low.
async fn record_logout(request: &ConsoleRequest, login: &ConsoleLogin) -> Result<bool> {
    if !request.gateway.records_logouts().await? {
        return Ok(false);
    }
    // The logout counts even if the browser does not wait for it. A repeated one adds nothing to the log.
    let client = request.gateway_client().without_caller();
    if !client.is_logged_out(login).await? {
        client.end_login(login).await?;
    }
    Ok(true)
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
