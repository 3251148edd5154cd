//! The request pipeline: CSRF guard, session, handler, forms, layout.

use crate::{
    assets,
    caller::ConsoleUser,
    failure::{ConsoleError, Result},
    forms::{self, Submission},
    guard,
    links::{AFTER_LOGIN, FROM_PAGE, link, split_link},
    memory,
    navigation::Section,
    notice,
    pages::error,
    reply::{self, HandlerResult, PageContent, Reply},
    request::{ConsoleRequest, ConsoleState, UserRequest},
    route::{self, Route},
    session::{self, SessionState},
};
use audit::Event;
use client::ErrorKind;
use gateway::{
    ConsoleHandler, Gateway,
    http::{body::RequestPayload, linger::RequestBody, query::Query, request_info::RequestInfo},
};
use http::{Method, Request, Response, StatusCode, Uri, header};
use model::Role;
use operator::ClientExt;
use serde_json::json;
use std::{mem, sync::Arc};
use transport::Body;

/// The maximum size of a form: enough for a page of the longest names, escaped twice.
const MAX_FORM_BYTES: usize = 1 << 20;

/// The maximum size of a form before login.
const MAX_LOGIN_FORM_BYTES: usize = 16 << 10;

/// The handler for the console's listener.
pub fn handler() -> ConsoleHandler {
    let state = ConsoleState::default();
    Arc::new(move |gateway, info, request| Box::pin(handle(gateway, state.clone(), info, request)))
}

async fn handle(
    gateway: &Gateway,
    state: ConsoleState,
    info: &RequestInfo,
    request: Request<RequestBody>,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let Some(settings) = gateway.config.console.clone() else {
        let error = "This gateway has no console: its settings lack `console`.";
        return reply::json(StatusCode::NOT_FOUND, &json!({ "error": error }));
    };
    let (base, query) = (info.base_url.clone(), Query::default());
    let console_request = ConsoleRequest {
        gateway: gateway.clone(),
        settings,
        state,
        base_url: base,
        headers: head.headers,
        query,
    };
    let body = RequestPayload::new(body, gateway.config.idle_timeout);
    let mut response = match assets::find(head.uri.path().trim_start_matches('/')) {
        Some(asset) => asset,
        None => respond(console_request, &head.method, &head.uri, body).await,
    };
    guard::add_security_headers(response.headers_mut());
    response
}

async fn respond(
    mut request: ConsoleRequest,
    method: &Method,
    uri: &Uri,
    mut body: RequestPayload,
) -> Response<Body> {
    let mut shows_verdict = false;
    let (outcome, user) = match admit(&mut request, method, uri, &mut body).await {
        Ok(AdmissionResult::Handled(mut reply)) => {
            if let Reply::Page(page) = &mut reply {
                show_refusal(page, &request, method, uri, page_name(uri));
            }
            (Ok(reply), None)
        }
        Ok(AdmissionResult::User(route, user)) => {
            let mut user_request = UserRequest::new(request, body, *user);
            let outcome = match route {
                Route::Open(handler) => handler(&user_request).await,
                Route::User(handler) => handler(&user_request).await,
                Route::Stream(handler) => handler(&mut user_request).await,
            };
            let outcome = Box::pin(apply_form_rule(&mut user_request, method, uri, outcome)).await;
            shows_verdict = user_request.may_see_cluster();
            request = user_request.request;
            (outcome, Some(user_request.user))
        }
        Err(failure) => (Err(failure), None),
    };
    finish(&request, method, outcome, user.as_ref(), shows_verdict).await
}

fn page_name(uri: &Uri) -> &str {
    uri.path().strip_prefix('/').unwrap_or_default()
}

/// Answers a refused form with the page that it came from, and makes the forms of any page name their page.
async fn apply_form_rule(
    request: &mut UserRequest,
    method: &Method,
    uri: &Uri,
    outcome: HandlerResult,
) -> HandlerResult {
    let from_page = request.text(FROM_PAGE).to_owned();
    let (mut page, link) = match outcome {
        // The page of a POST, such as a question, has no URL. Its forms continue the form that led to it.
        Ok(Reply::Page(page)) if method == Method::POST => (page, from_page),
        Ok(Reply::Page(mut page)) => {
            let link = own_link(uri);
            page.notice = notice::find(request, &link);
            (page, link)
        }
        Ok(other) => return Ok(other),
        Err(error) if wants_json(request) || error == ConsoleError::outage() => return Err(error),
        Err(error) => {
            let Some(mut page) = render_again(request, &from_page).await else { return Err(error) };
            // Any site can link to a GET request, so that must not put its text anywhere but into its own form.
            let sent = Submission { method, page: page_name(uri), fields: &request.query };
            if method != Method::POST && !forms::has_form(&page.content, &sent) {
                return Err(error);
            }
            log_failure(&error);
            page.status = error.presentation().0;
            page.refusal = Some(error);
            (page, from_page)
        }
    };
    if !link.is_empty() {
        page.content = forms::link_to_page(&page.content, &link);
    }
    if request.user.role == Role::Viewer {
        page.content = forms::read_only(&page.content);
    }
    show_refusal(&mut page, request, method, uri, &link);
    Ok(Reply::Page(page))
}

/// The relative URL of a GET request, without the page that it came from.
fn own_link(uri: &Uri) -> String {
    let is_own = |pair: &&str| !pair.is_empty() && pair.split('=').next() != Some(FROM_PAGE);
    let pairs: Vec<_> = uri.query().unwrap_or_default().split('&').filter(is_own).collect();
    let separator = if pairs.is_empty() { "" } else { "?" };
    [page_name(uri), separator, &pairs.join("&")].concat()
}

/// Renders a page as a GET request of the same user would; `None` if that gives no page.
async fn render_again(request: &mut UserRequest, link: &str) -> Option<PageContent> {
    let (name, query) = split_link(link).filter(|(name, _)| !name.is_empty())?;
    let Route::User(handler) = route::of(&Method::GET, name)? else { return None };
    let sent = mem::replace(&mut request.request.query, query);
    let outcome = handler(request).await;
    request.request.query = sent;
    match outcome {
        Ok(Reply::Page(page)) => Some(page),
        _ => None,
    }
}

fn show_refusal(
    page: &mut PageContent,
    request: &ConsoleRequest,
    method: &Method,
    uri: &Uri,
    link: &str,
) {
    if let Some(error) = page.refusal.take() {
        let sent = Submission { method, page: page_name(uri), fields: &request.query };
        page.content = forms::show_refusal(&page.content, &sent, &error, link);
    }
}

fn log_failure(failure: &ConsoleError) {
    if failure.presentation().0.is_server_error() {
        tracing::warn!(error = failure.text, "a console request failed");
    }
}

enum AdmissionResult {
    Handled(Reply),
    User(Route, Box<ConsoleUser>),
}

/// Parses the parameters and checks the session. Responds directly if the route needs no session, or if the request
/// lacks a valid one.
async fn admit(
    request: &mut ConsoleRequest,
    method: &Method,
    uri: &Uri,
    body: &mut RequestPayload,
) -> Result<AdmissionResult> {
    if !guard::is_allowed(method, &request.headers, &request.base_url) {
        let message = "the request does not come from a page of the console, so nothing was done. Behind a \
                   proxy, the setting `console_url` must name the address that the browser shows";
        return Err(request.deny(Event::default(), message));
    }
    let route = route::of(method, page_name(uri));
    let route = route
        .ok_or_else(|| ConsoleError::new(ErrorKind::NotFound, "the console has no such page"))?;
    if let Route::Open(handler) = route {
        request.query = parameters(uri, Some((body, MAX_LOGIN_FORM_BYTES))).await?;
        return handler(request).await.map(AdmissionResult::Handled);
    }
    let user = match Box::pin(session::authenticate(request)).await? {
        SessionState::Valid(user) => user,
        _ if wants_json(request) => {
            return Err(ConsoleError::new(ErrorKind::Unauthenticated, "the session has ended"));
        }
        state => {
            let login = login_link(method, uri, matches!(state, SessionState::Outdated));
            return reply::redirect(&login).map(AdmissionResult::Handled);
        }
    };
    if let Err(error) = request.gateway.admit() {
        let denial = request.deny(Event::default(), &error.to_string());
        return Err(ConsoleError { kind: error.kind(), ..denial });
    }
    if matches!(route, Route::User(_)) {
        let form_bytes = body.length().unwrap_or(u64::MAX);
        let bytes = memory::request_bytes(method, uri, form_bytes.min(MAX_FORM_BYTES as u64));
        request.gateway.reserve(None, bytes).await?;
    }
    request.query =
        parameters(uri, matches!(route, Route::User(_)).then_some((body, MAX_FORM_BYTES))).await?;
    Ok(AdmissionResult::User(route, user))
}

/// The URL of the login page. It remembers a page with parameters, such as that of a file.
fn login_link(method: &Method, uri: &Uri, is_outdated: bool) -> String {
    let is_remembered = method == Method::GET && uri.query().is_some();
    let wanted = if is_remembered { own_link(uri) } else { String::new() };
    let outdated = if is_outdated { "yes" } else { "" };
    link("login", &[("outdated", outdated), (AFTER_LOGIN, &wanted)])
}

async fn parameters(uri: &Uri, form: Option<(&mut RequestPayload, usize)>) -> Result<Query> {
    let mut text = uri.query().unwrap_or_default().to_owned();
    if let Some((body, max_bytes)) = form {
        text.extend([
            "&",
            str::from_utf8(&body.collect(max_bytes).await?).map_err(ConsoleError::invalid)?,
        ]);
    }
    if text.matches('&').count() >= Query::MAX_PARAMETERS {
        return Err(ConsoleError::invalid("the request has too many fields"));
    }
    Ok(Query::parse(&text)?)
}

fn wants_json(request: &ConsoleRequest) -> bool {
    request.headers.get(header::ACCEPT).is_some_and(|value| value == "application/json")
}

async fn finish(
    request: &ConsoleRequest,
    method: &Method,
    outcome: HandlerResult,
    user: Option<&ConsoleUser>,
    shows_verdict: bool,
) -> Response<Body> {
    let page = match outcome {
        Ok(Reply::Other(response)) => return *response,
        Ok(Reply::Page(page)) => page,
        Err(failure) => {
            let (status, _, step) = failure.presentation();
            log_failure(&failure);
            if wants_json(request) {
                return reply::json(
                    status,
                    &json!({ "error": format!("{} {step}", failure.sentence_with_field()) }),
                );
            }
            Box::pin(error::page(request, &failure, method == Method::GET)).await
        }
    };
    let mut state = None;
    if shows_verdict && page.section != Section::Health {
        let headline = request.state.health_cache.headline(request.gateway_client());
        state = Some(Box::pin(headline).await);
    }
    let mut banner = None;
    if let Some(user) = user
        && page.section == Section::Access
        && page.status.is_success()
    {
        banner = Box::pin(copied_accounts(request, user)).await;
    }
    page.with_layout(user.map(|user| (&user.name, user.role)), state, banner)
}

/// Warns that a revocation does not reach the source of an account that this site has a copy of.
async fn copied_accounts(request: &ConsoleRequest, user: &ConsoleUser) -> Option<String> {
    let mirrors = request.gateway_client().sites().list(None).await.ok()?.mirrors;
    let mut names = Vec::new();
    for mirror in mirrors {
        let is_visible =
            user.role == Role::Operator || user.name.account() == Some(&mirror.account);
        if is_visible && mirror.role.follows() {
            names.push(mirror.account.to_string());
        }
    }
    let accounts = match names.len() {
        0 => return None,
        1..=3 => format!("account {}", names.join(", account ")),
        count => format!("{count} accounts"),
    };
    Some(format!(
        "This site has a copy of {accounts}. Restrictions of those users and keys hold only here: to revoke a right \
         everywhere, do so at the source."
    ))
}
