//! Single sign-on: OpenID Connect's authorization code flow, with PKCE.
//!
//! The state of a login is in a sealed cookie, so any gateway can finish the login.

use crate::{
    failure::{ConsoleError, Result},
    format::sentence,
    navigation::Section,
    pages::login,
    reply::{self, HandlerResult, Reply},
    request::ConsoleRequest,
    seal::{open, seal},
    session,
};
use askama::Template;
use audit::{Event, Outcome};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use client::ErrorKind;
use gateway::{SingleSignOnConfig, objects::shared::oidc::OidcProvider};
use iam::sts::assume::{MAX_NAME_BYTES, SessionRequest, is_name_character};
use model::{Action, Session};
use s3::{
    Code,
    sts::{VerifiedToken, WebToken},
};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The cookie's name, and the context of its seal.
const COOKIE: &str = "cairn_sso";

/// How long the user has to log in at the provider and to choose a role.
const LOGIN_SECONDS: u64 = 600;

/// A longer URL of the first page would not fit into the cookie.
const MAX_LINK_BYTES: usize = 2000;

/// A login that has begun.
#[derive(Serialize, Deserialize)]
struct PendingLogin {
    provider: String,
    state: String,
    nonce: String,
    verifier: String,
    expires: u64,
    /// The page that the user had asked for.
    wanted_page: Option<String>,
}

#[derive(Template)]
#[template(path = "sign_on.html")]
struct RoleChoicePage<'a> {
    state: &'a str,
    /// The name of each role, and its session, sealed for this login.
    roles: Vec<(String, String)>,
}

/// Sends the browser to the provider.
pub async fn begin(request: &ConsoleRequest) -> HandlerResult {
    let redirect = async {
        let (provider, client) = find_provider(request, request.text("provider"))?;
        request.gateway.check_level().await?;
        let env = &request.gateway.env;
        let [state, nonce, verifier] = [(); 3].map(|()| BASE64.encode(env.random_bytes::<32>()));
        let scopes = client.scopes.as_ref().map_or("profile email".to_owned(), |all| all.join(" "));
        let scope = format!("openid {scopes}");
        let parameters = [
            ("response_type", "code"),
            ("client_id", &client.client_id),
            ("redirect_uri", &redirect_uri(request)),
            ("scope", scope.trim_end()),
            ("state", &state),
            ("nonce", &nonce),
            ("code_challenge", &BASE64.encode(Sha256::digest(&verifier))),
            ("code_challenge_method", "S256"),
        ];
        let mut response =
            reply::redirect_response(&provider.authorization_url(&parameters).await?);
        let (provider, expires) = (provider.name().to_owned(), env.now_seconds() + LOGIN_SECONDS);
        let wanted_page = login::wanted_page(request).filter(|link| link.len() <= MAX_LINK_BYTES);
        let login = PendingLogin { provider, state, nonce, verifier, expires, wanted_page };
        let login = seal(request, COOKIE, &login);
        session::add_cookie(request, &mut response, (COOKIE, &login), LOGIN_SECONDS);
        Ok(Reply::from(response))
    };
    or_login_form(request, None, redirect.await)
}

/// Receives the browser back from the provider.
pub async fn callback(request: &ConsoleRequest) -> HandlerResult {
    let mut subject = None;
    let finish = async {
        let login = pending_login(request)?;
        let (provider, client) = find_provider(request, &login.provider)?;
        let token = Box::pin(id_token(request, &login, provider, client)).await?;
        subject = Some(token.subject.clone());
        let sessions = Box::pin(sessions(request, provider, client, &token)).await?;
        if let [only] = &sessions[..] {
            return enter(request, &login, only).await;
        }
        let choice = |session: &Session| {
            (session.principal.to_string(), seal(request, &login.state, session))
        };
        let page =
            RoleChoicePage { state: &login.state, roles: sessions.iter().map(choice).collect() };
        reply::page(Section::None, "Choose a role", &page)
    };
    let result = finish.await;
    or_login_form(request, subject.as_deref(), result)
}

/// Logs in with the role that the user has chosen.
pub async fn choose(request: &ConsoleRequest) -> HandlerResult {
    let finish = async {
        let login = pending_login(request)?;
        let session: Option<Session> = open(request, &login.state, request.text("role"));
        enter(request, &login, &session.ok_or_else(|| denied("this role was not offered"))?).await
    };
    or_login_form(request, None, finish.await)
}

async fn id_token(
    request: &ConsoleRequest,
    login: &PendingLogin,
    provider: &OidcProvider,
    client: &SingleSignOnConfig,
) -> Result<VerifiedToken> {
    // RFC 9207: one provider's code must not be sent to another.
    if request.query.get("iss").is_some_and(|issuer| !provider.is_issuer(issuer)) {
        return Err(denied("the response is from another provider"));
    }
    let Some(code) = request.query.non_empty("code") else {
        return Err(denied(&format!("the provider answered \"{:.40}\"", request.text("error"))));
    };
    let grant = [
        ("grant_type", "authorization_code"),
        ("code", code),
        ("redirect_uri", &redirect_uri(request)),
        ("code_verifier", &login.verifier),
    ];
    let text = provider.redeem(client, &grant).await?;
    let mut token =
        provider.verify(&WebToken::parse(&text)?, request.gateway.env.now_seconds()).await?;
    let id = &client.client_id;
    if !token.claim("aud").contains(id) || token.claim("azp").iter().any(|party| party != id) {
        return Err(denied("the ID token is for another client (aud, azp)"));
    }
    if token.claim("nonce") != [login.nonce.as_str()] {
        return Err(denied("the ID token is from another login (nonce)"));
    }
    token.claims.insert("aud".to_owned(), vec![id.clone()]);
    Ok(token)
}

/// A session for each of the console's roles that accepts the token. Fails if there is none.
async fn sessions(
    request: &ConsoleRequest,
    provider: &OidcProvider,
    client: &SingleSignOnConfig,
    token: &VerifiedToken,
) -> Result<Vec<Session>> {
    let names = ["email", "preferred_username"].into_iter().flat_map(|claim| token.claim(claim));
    let mut names = names.filter(|name| !name.is_empty());
    let mut name = names.next().unwrap_or(&token.subject).replace(|c| !is_name_character(c), "_");
    name.truncate(MAX_NAME_BYTES);
    let mut wanted = SessionRequest { name, ..SessionRequest::default() };
    let (mut sessions, mut denials) = (Vec::new(), Vec::new());
    let mut causes = String::new();
    for role in client.role_names()? {
        match wanted.for_token(&request.gateway, (provider, token), &role).await {
            Ok((session, _)) => sessions.push(session),
            Err(error)
                if matches!(error.0.code, Code::AccessDenied | Code::InvalidIdentityToken) =>
            {
                if error.0.code == Code::AccessDenied
                    && error.0.cause != Some(s3::ErrorCause::HiddenDenial)
                {
                    causes += &format!("{} ", error.0.message);
                }
                denials.push((role, wanted.denial.take().unwrap_or(error.0.message.into())));
            }
            Err(error) => return Err(error.into()),
        }
    }
    if !sessions.is_empty() {
        return Ok(sessions);
    }
    for (role, reason) in denials {
        let event = rejection(Some(&token.subject), &reason);
        request.gateway.audit(Event { target: Some(&role.to_string()), ..event });
    }
    let claims = Vec::from_iter(token.claims.keys().map(String::as_str)).join(", ");
    Err(denied(&format!(
        "no role accepts {}. {causes}Ask an operator for access. The provider sent the claims {claims:.500}",
        wanted.name
    )))
}

async fn enter(
    request: &ConsoleRequest,
    pending: &PendingLogin,
    session: &Session,
) -> HandlerResult {
    let caller = Box::pin(request.gateway.identify_session(session)).await?;
    caller.ok_or_else(|| denied("the role's sessions were revoked"))?;
    let first_page = pending.wanted_page.as_deref().unwrap_or(login::HOME);
    let mut response = session::begin_with_session(request, session, 0, first_page).await?;
    session::add_cookie(request, &mut response, (COOKIE, ""), 0);
    let role = session.principal.to_string();
    request.gateway.audit(Event {
        action: Action::StsAssumeRoleWithWebIdentity.name(),
        target: Some(&role),
        ..Event::default()
    });
    Ok(response.into())
}

/// Shows a failure above the password form, which needs no provider.
fn or_login_form(
    request: &ConsoleRequest,
    subject: Option<&str>,
    result: HandlerResult,
) -> HandlerResult {
    let Err(error) = result else { return result };
    request.gateway.audit(rejection(subject, &error.text));
    let text = format!("Single sign-on failed. {}", sentence(&error.text));
    login::form(request, &text).map(|form| form.with_status(error.presentation().0))
}

fn rejection<'a>(subject: Option<&'a str>, reason: &'a str) -> Event<'a> {
    Event {
        action: Action::StsAssumeRoleWithWebIdentity.name(),
        outcome: Outcome::Denied,
        subject,
        reason: Some(reason),
        ..Event::default()
    }
}

fn denied(text: &str) -> ConsoleError {
    ConsoleError::new(ErrorKind::Denied, text)
}

fn find_provider<'a>(
    request: &'a ConsoleRequest,
    name: &str,
) -> Result<(&'a OidcProvider, &'a SingleSignOnConfig)> {
    let provider = request.gateway.providers.iter().find(|provider| provider.name() == name);
    let found = provider.and_then(|provider| Some((provider, provider.config.console.as_ref()?)));
    found.ok_or_else(|| ConsoleError::new(ErrorKind::NotFound, "the console has no such provider"))
}

fn redirect_uri(request: &ConsoleRequest) -> String {
    format!("{}/sso-callback", request.base_url.trim_end_matches('/'))
}

/// The login that this browser began with the request's `state`.
fn pending_login(request: &ConsoleRequest) -> Result<PendingLogin> {
    let cookies = session::cookies(request).filter(|(name, _)| *name == COOKIE);
    let mut logins = cookies.filter_map(|(_, text)| open::<PendingLogin>(request, COOKIE, text));
    let now = request.gateway.env.now_seconds();
    logins.find(|login| login.state == request.text("state") && now < login.expires).ok_or_else(|| {
        denied("the login has expired, or began in another browser or at another address: try again")
    })
}
