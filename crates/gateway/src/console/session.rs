//! Sessions. The cookie is a signed token with the user's revision: every gateway can verify it, none
//! stores it, and a new key or role ends it.

use crate::{
    console::{
        call::Visit,
        failure::{Failure, Result},
        reply::{self, Outcome},
    },
    http::headers,
    objects::{error::Error, gateway::Gateway},
};
use client::{ErrorKind, Role, User};
use http::header;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};
use transport::Claims;

const LIFE_SECONDS: u64 = 12 * 3600;

/// The longest wait for the directory: more than an election takes.
const PATIENCE: Duration = Duration::from_secs(6);

/// While the directory is silent, an operator sees its nodes for so long after the last confirmed request.
const GRACE: Duration = Duration::from_secs(15 * 60);

/// The sender of a request.
pub enum Sender {
    /// It has no cookie that is good.
    Stranger,
    /// Its user has another key or role by now, or is deleted.
    Outdated,
    /// A user.
    Known(Arc<User>),
}

/// Waits for something that needs the directory.
pub async fn in_time<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(PATIENCE, work).await.map_err(|_| Failure::outage())?
}

/// Finds the sender of a request.
pub async fn sender(visit: &Visit) -> Result<Sender> {
    let Some(claims) = claims(visit)? else { return Ok(Sender::Stranger) };
    let user = in_time(async {
        visit.gateway.check_s3_level().await?;
        match visit.gateway.user(&claims.user).await? {
            Some(user) if user.revision >= claims.revision => Ok(Some(user)),
            // The login may be newer than the gateway's memory.
            _ => Ok(visit.gateway.user_now(&claims.user).await?),
        }
    });
    let Some(user) = user.await?.filter(|user| user.revision == claims.revision) else {
        visit
            .memory
            .operators
            .remove_if(&claims.user, |(revision, _)| *revision == claims.revision);
        return Ok(Sender::Outdated);
    };
    if user.role == Role::Operator {
        visit.memory.operators.insert(claims.user, (user.revision, Instant::now()));
    }
    Ok(Sender::Known(user))
}

/// Whether the cookie is that of an operator whom the directory has confirmed lately.
pub fn is_recent_operator(visit: &Visit) -> bool {
    let Ok(Some(claims)) = claims(visit) else { return false };
    let confirmed = visit.memory.operators.get(&claims.user);
    confirmed.is_some_and(|(revision, at)| revision == claims.revision && at.elapsed() < GRACE)
}

/// Cookies of other clusters at this host fail the signature.
fn claims(visit: &Visit) -> Result<Option<Claims>> {
    let lines = visit.headers.get_all(header::COOKIE).iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    let now = visit.gateway.seams.now_seconds();
    let own = pairs.filter(|(name, _)| name.starts_with("cairn-"));
    let mut good = own.filter_map(|(_, token)| visit.settings.keys.console.verify(token, now));
    // A page at another port cannot replace the cookie, but it can add that of another user.
    let two = "the browser has two sessions, so another page of this host has planted one: delete its cookies";
    match (good.next(), good.next()) {
        (_, Some(_)) => Err(Failure::new(ErrorKind::Denied, two)),
        (claims, None) => Ok(claims),
    }
}

/// Ends a request that handles many files, once its user has another key or role.
pub async fn confirm(gateway: &Gateway, user: &User) -> std::result::Result<(), Error> {
    let now = Box::pin(gateway.user(&user.name)).await?;
    now.filter(|now| now.revision <= user.revision).map(drop).ok_or(Error::Denied)
}

/// Gives the browser a session of a user, and sends it to a page.
pub async fn begin(visit: &Visit, user: User, link: &str) -> Outcome {
    let expires = visit.gateway.seams.now_seconds() + LIFE_SECONDS;
    let claims = Claims { user: user.name, role: user.role, expires, revision: user.revision };
    set(visit, &visit.settings.keys.console.mint(&claims), LIFE_SECONDS, link).await
}

/// Has the browser forget its session.
pub async fn end(visit: &Visit) -> Outcome {
    set(visit, "", 0, "login").await
}

async fn set(visit: &Visit, token: &str, seconds: u64, link: &str) -> Outcome {
    // All ports of a host share their cookies.
    let cluster = Box::pin(visit.own_cluster().cached_map()).await?.cluster;
    let secure = if visit.base.starts_with("https:") { "; Secure" } else { "" };
    let cookie =
        format!("cairn-{cluster}={token}; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
    let mut response = reply::redirection(link);
    headers::set(response.headers_mut(), "set-cookie", &cookie);
    Ok(response.into())
}
