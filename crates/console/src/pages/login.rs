//! Logging in with a single-use login URL, with a name and password, or with the declared access key.

use crate::{
    failure::{self, ConsoleError},
    links::{AFTER_LOGIN, link, local_link},
    navigation::Section,
    reply::{self, HandlerResult},
    request::{ConsoleRequest, UserRequest},
    session::{self, SESSION_SECONDS, with_timeout},
};
use askama::Template;
use audit::Event;
use client::{
    Error, ErrorKind, SecretKey, UserKey, UserName,
    admin::{Role, SYSTEM_ACCOUNT, User},
};
use gateway::{CONSOLE_KEY_PROPERTY, DECLARED_USER, objects::shared::access_key::CachedAccessKey};
use http::{StatusCode, Uri};
use model::IdentityName;
use percent_encoding::percent_decode_str;
use s3::access::ParsedPrincipal;
use std::{net::IpAddr, sync::Arc};

/// The URL of [`home`].
pub const HOME: &str = "./";

#[derive(Template)]
#[template(path = "login.html")]
struct LoginPage<'a> {
    error_text: &'a str,
    is_exposed: bool,
    action: String,
    /// The label and the link of each provider for single sign-on.
    providers: Vec<(&'a str, String)>,
}

#[derive(Template)]
#[template(path = "login_link.html")]
struct LoginLinkPage;

/// Redirects operators and viewers to the Health page, and other users to Files.
pub async fn home(request: &UserRequest) -> HandlerResult {
    reply::redirect(if request.user.role.sees_cluster() { "health" } else { "files" })
}

/// Renders the login form.
pub async fn show(request: &ConsoleRequest) -> HandlerResult {
    let message = if request.query.has("outdated") {
        "Your session has ended because your password, access key or role was changed or revoked, or your user \
         was deleted or suspended. Log in again, or ask an operator for your current password."
    } else if request.query.has("unrecorded") {
        "This browser is logged out, but the store could not record that: it is unavailable, or its upgrade is \
         not finished. A copy of the session's cookie works until it expires, or until an operator revokes your \
         sessions."
    } else {
        ""
    };
    form(request, message)
}

/// Renders the form below a message that is about none of its fields. No provider is contacted.
pub fn form(request: &ConsoleRequest, error_text: &str) -> HandlerResult {
    let wanted = wanted_page(request).unwrap_or_default();
    let providers = request.gateway.providers.iter().filter_map(|provider| {
        let label = provider.config.console.as_ref()?.label.as_deref().unwrap_or(provider.name());
        Some((label, link("sso", &[("provider", provider.name()), (AFTER_LOGIN, &wanted)])))
    });
    let login = LoginPage {
        error_text,
        is_exposed: is_exposed(&request.base_url),
        action: link("login", &[(AFTER_LOGIN, &wanted)]),
        providers: providers.collect(),
    };
    reply::page(Section::None, "Log in", &login)
}

/// The page that the user had asked for before the login.
pub fn wanted_page(request: &ConsoleRequest) -> Option<String> {
    local_link(request.text(AFTER_LOGIN))
}

/// Whether a URL is plain HTTP to another machine.
fn is_exposed(base: &str) -> bool {
    let url: Uri = base.parse().unwrap_or_default();
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    url.scheme_str() != Some("https") && !is_local
}

/// The answer to any wrong input. It is the same whether or not the name is that of a user or an access key.
const NOT_ACCEPTED: &str = "No user has this name and password, or the access key is disabled or has expired. \
     Enter the name as account:user if you belong to an account. Only the access key that the server was started \
     with logs in here. Any other secret key is not a password: enter the password of the key's user, or run \
     `cairn console` on the server for a login link.";

/// Who has typed a valid name and secret.
enum Holder {
    Password(User),
    AccessKey(Arc<CachedAccessKey>),
}

/// Checks the user name and password, or the declared key pair. The metadata nodes rate-limit failed attempts.
pub async fn log_in(request: &ConsoleRequest) -> HandlerResult {
    let refuse = |error| form(request, "").map(|page| page.with_refusal(error));
    let wrong_credentials = || refuse(ConsoleError::invalid(NOT_ACCEPTED).at("key"));
    let holder = with_timeout(async {
        let gateway = &request.gateway;
        let result = if let Some((key, secret)) = Box::pin(declared_key(request)).await? {
            let admitted = gateway.admit_console_key(&key.details, &secret).await;
            admitted.map(|()| Holder::AccessKey(key))
        } else {
            let name = request.text("user").trim().parse::<UserName>();
            let password = request.text("key").trim().parse::<UserKey>();
            let (Ok(name), Ok(password)) = (name, password) else {
                return Err(ConsoleError::new(ErrorKind::Denied, NOT_ACCEPTED));
            };
            let name = Box::pin(user_of_access_key(request, &name)).await.unwrap_or(name);
            Box::pin(gateway.authenticate(&name, &password)).await.map(Holder::Password)
        };
        match result {
            Err(error) if !error.is_suspended() => Err(error.into()),
            result => Ok(result),
        }
    });
    let wanted = wanted_page(request);
    let first_page = wanted.as_deref().unwrap_or(HOME);
    match Box::pin(holder).await {
        Ok(Ok(Holder::Password(user))) => session::begin(request, user, first_page).await,
        Ok(Ok(Holder::AccessKey(key))) => {
            with_timeout(Box::pin(begin_with_key(request, &key, first_page))).await
        }
        Ok(Err(suspended)) => refuse(ConsoleError::invalid(suspended).at("user")),
        Err(ConsoleError { kind: ErrorKind::Denied | ErrorKind::Unauthenticated, .. }) => {
            wrong_credentials()
        }
        Err(ConsoleError { kind: ErrorKind::Exhausted, text, .. }) => {
            refuse(ConsoleError::invalid(text))
                .map(|form| form.with_status(StatusCode::TOO_MANY_REQUESTS))
        }
        Err(failure) => Err(failure),
    }
}

/// The access key of the daemons' variables, if the form has its ID and its secret, and the key works. No other key
/// logs in, because the console can create keys and S3 cannot.
async fn declared_key(
    request: &ConsoleRequest,
) -> failure::Result<Option<(Arc<CachedAccessKey>, SecretKey)>> {
    let gateway = &request.gateway;
    let Ok(id) = request.text("user").trim().parse::<client::AccessKeyId>() else {
        return Ok(None);
    };
    let Ok(secret) = request.text("key").trim().parse::<SecretKey>() else { return Ok(None) };
    // A password must work without access keys, as when their master key is lost.
    let Ok(Some(key)) = gateway.access_key_uncached(&id).await else { return Ok(None) };
    if key.details.user.to_string() != DECLARED_USER {
        return Ok(None);
    }
    let system = gateway.account_uncached(&SYSTEM_ACCOUNT.parse()?).await?;
    let declared = system.as_ref().and_then(|system| system.properties.get(CONSOLE_KEY_PROPERTY));
    let is_declared = declared.is_some_and(|declared| declared == id.as_str());
    let works = key.details.denial(gateway.env.now_seconds()).is_none();
    Ok((is_declared && works && key.has_secret(&secret)).then_some((key, secret)))
}

/// Begins a session that has the restrictions of the key, and ends with it.
async fn begin_with_key(
    request: &ConsoleRequest,
    key: &CachedAccessKey,
    first_page: &str,
) -> HandlerResult {
    let gateway = &request.gateway;
    let owner = gateway.principal_uncached(&key.identity).await?;
    let owner = owner.ok_or_else(|| ConsoleError::new(ErrorKind::Denied, NOT_ACCEPTED))?;
    let user = operator_of_key(request, key).await?.unwrap_or_else(|| owner.clone());
    let now = gateway.env.now_seconds();
    let valid = now..now + SESSION_SECONDS;
    let mut session =
        model::Session::new(&user.identity, user.cluster_generation, "console", valid);
    session.set_parent(&key.details, &key.fingerprint, &owner.identity);
    let revision = user.credential_generation;
    session::begin_with_session(request, &session, revision, first_page).await.map(Into::into)
}

/// The operator, if the key enters as one, and that user is active.
async fn operator_of_key(
    request: &ConsoleRequest,
    key: &CachedAccessKey,
) -> failure::Result<Option<Arc<ParsedPrincipal>>> {
    let gateway = &request.gateway;
    let Some(name) = gateway.operator_of(key) else { return Ok(None) };
    let operator = gateway.principal_uncached(&IdentityName::of_user(&name)).await?;
    let operator = operator.filter(|operator| {
        operator.identity.suspension.is_none() && operator.base_role == Role::Operator
    });
    if operator.is_some() {
        gateway.audit(Event {
            action: "cairn:Login",
            user: Some(&name),
            key: Some(key.details.id.as_str()),
            reason: Some("console_key_is_operator is set"),
            ..Event::default()
        });
    }
    Ok(operator)
}

/// The user that `name` stands for, if `name` is an access key ID and not a user's name. The login still needs that
/// user's password: a secret key alone must not give more rights than S3 does.
async fn user_of_access_key(request: &ConsoleRequest, name: &UserName) -> Option<UserName> {
    let id = name.to_string().parse().ok()?;
    let key = request.gateway.access_key(&id).await.ok()??;
    let is_user = request.gateway.user_uncached(name).await.ok()?.is_some();
    (key.details.enabled && !is_user).then(|| key.details.user.clone())
}

/// The page of a login URL. The code is in the URL's fragment, so it is sent only when the button is pressed.
pub async fn show_link(_: &ConsoleRequest) -> HandlerResult {
    reply::page(Section::None, "Log in", &LoginLinkPage)
}

/// Redeems the code of a login URL.
pub async fn redeem_link(request: &ConsoleRequest) -> HandlerResult {
    let invalid_link = || -> HandlerResult {
        let message = "That link was already used, has expired, is incomplete, or is older than the user's \
         password. Run `cairn console` for a new one.";
        let page = reply::page(Section::None, "Log in", &LoginLinkPage)?;
        Ok(page.with_refusal(ConsoleError::invalid(message)))
    };
    let Some((user_name, code)) = parse_link(request.text("link")) else { return invalid_link() };
    let user = with_timeout(async {
        let Some(user) = request.gateway.user_uncached(&user_name).await? else { return Ok(None) };
        match Box::pin(request.gateway_cluster().redeem_login_code(&user, &code)).await {
            Ok(()) => Ok(Some(user)),
            Err(Error::Denied(_)) => Ok(None),
            Err(error) => Err(error.into()),
        }
    });
    match user.await? {
        Some(user) => session::begin(request, (*user).clone(), "files").await,
        None => invalid_link(),
    }
}

/// Parses `USER.CODE`, alone or as the fragment of a URL.
fn parse_link(link: &str) -> Option<(UserName, [u8; 16])> {
    let (user, code) = link.trim().rsplit('#').next()?.rsplit_once('.')?;
    let user = percent_decode_str(user).decode_utf8().ok()?.parse().ok()?;
    Some((user, hex::decode(code).ok()?.try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_link_is_parsed_into_user_and_code() {
        let link = format!(" http://h/enter#a%3Ab.c.{} ", "07".repeat(16));
        assert_eq!(parse_link(&link), Some(("a:b.c".parse().unwrap(), [7; 16])));
        assert_eq!(["", "root.07", "#."].map(parse_link), [None, None, None]);
    }

    #[test]
    fn only_plain_http_to_another_machine_is_exposed() {
        let bases =
            ["http://h:1", "https://h", "http://localhost:1", "http://127.0.0.2", "http://[::1]:1"];
        assert_eq!(bases.map(is_exposed), [true, false, false, false, false]);
    }
}
