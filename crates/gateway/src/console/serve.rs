//! One request from its head to its answer: guard, session, handler, frame.

use crate::{
    console::{
        assets,
        call::{Call, Memory, Visit},
        failure::{Failure, Result},
        guard,
        pages::trouble,
        reply::{self, Outcome, Reply, Section},
        route::{self, Route},
        session::{self, Sender},
        words::sentence,
    },
    http::{body::Payload, front::Front, linger::RequestBody, query::Query},
    objects::{authority::Authority, gateway::Gateway},
};
use client::{ErrorKind, Role, User};
use http::{Method, Request, Response, StatusCode, Uri, header};
use serde_json::json;
use std::sync::Arc;
use transport::Body;

/// The most bytes of a form: a page of the longest names, escaped twice.
const FORM_BYTES: usize = 1 << 20;

/// The same before a login.
const OPEN_FORM_BYTES: usize = 16 << 10;

/// Answers a request.
pub async fn answer(
    gateway: &Gateway,
    memory: Memory,
    front: &Front,
    request: Request<RequestBody>,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let Some(settings) = gateway.config.console.clone() else {
        let error = "This gateway has no console: its settings lack `console`.";
        return reply::json(StatusCode::NOT_FOUND, &json!({ "error": error }));
    };
    let (base, query) = (front.base.clone(), Query::default());
    let visit =
        Visit { gateway: gateway.clone(), settings, memory, base, headers: head.headers, query };
    let body = Payload::new(body, gateway.config.idle_timeout);
    let mut response = match assets::find(head.uri.path().trim_start_matches('/')) {
        Some(asset) => asset,
        None => respond(visit, &head.method, &head.uri, body).await,
    };
    guard::protect(response.headers_mut());
    response
}

async fn respond(
    mut visit: Visit,
    method: &Method,
    uri: &Uri,
    mut body: Payload,
) -> Response<Body> {
    let (outcome, user) = match admit(&mut visit, method, uri, &mut body).await {
        Ok(Admitted::Answered(reply)) => (Ok(reply), None),
        Ok(Admitted::User(route, user)) => {
            let authority = Authority::of_user(&visit.gateway, &user, &visit.settings.keys.tokens);
            let mut call = Call { visit, body, user, authority };
            let outcome = match route {
                Route::Open(handler) => handler(&call).await,
                Route::User(handler) => handler(&call).await,
                Route::Stream(handler) => handler(&mut call).await,
            };
            visit = call.visit;
            (outcome, Some(call.user))
        }
        Err(failure) => (Err(failure), None),
    };
    finish(&visit, method, outcome, user.as_deref()).await
}

enum Admitted {
    Answered(Reply),
    User(Route, Arc<User>),
}

/// Reads the parameters, and answers all requests that need or have no user.
async fn admit(
    visit: &mut Visit,
    method: &Method,
    uri: &Uri,
    body: &mut Payload,
) -> Result<Admitted> {
    if !guard::admits(method, &visit.headers, &visit.base) {
        let why = "the request does not come from a page of the console, so nothing was done. Behind a \
                   proxy, the setting `console_url` must name the address that the browser shows";
        return Err(Failure::new(ErrorKind::Denied, why));
    }
    let route = route::of(method, uri.path().strip_prefix('/').unwrap_or_default());
    let route =
        route.ok_or_else(|| Failure::new(ErrorKind::NotFound, "the console has no such page"))?;
    if let Route::Open(handler) = route {
        visit.query = parameters(uri, Some((body, OPEN_FORM_BYTES))).await?;
        return handler(visit).await.map(Admitted::Answered);
    }
    let user = match Box::pin(session::sender(visit)).await? {
        Sender::Known(user) => user,
        _ if is_of_script(visit) => {
            return Err(Failure::new(ErrorKind::Unauthenticated, "the session has ended"));
        }
        Sender::Outdated => return reply::see("login?outdated").map(Admitted::Answered),
        Sender::Stranger => return reply::see("login").map(Admitted::Answered),
    };
    visit.query =
        parameters(uri, matches!(route, Route::User(_)).then_some((body, FORM_BYTES))).await?;
    Ok(Admitted::User(route, user))
}

async fn parameters(uri: &Uri, form: Option<(&mut Payload, usize)>) -> Result<Query> {
    let mut text = uri.query().unwrap_or_default().to_owned();
    if let Some((body, most)) = form {
        text.extend(["&", str::from_utf8(&body.collect(most).await?).map_err(Failure::invalid)?]);
    }
    if text.matches('&').count() >= Query::MOST {
        return Err(Failure::invalid("the request has too many fields"));
    }
    Ok(Query::parse(&text)?)
}

fn is_of_script(visit: &Visit) -> bool {
    visit.headers.get(header::ACCEPT).is_some_and(|value| value == "application/json")
}

async fn finish(
    visit: &Visit,
    method: &Method,
    outcome: Outcome,
    user: Option<&User>,
) -> Response<Body> {
    let page = match outcome {
        Ok(Reply::Other(response)) => return *response,
        Ok(Reply::Page(page)) => page,
        Err(failure) => {
            let (status, _, step) = failure.words();
            if status.is_server_error() {
                tracing::warn!(error = failure.text, "a request of the console failed");
            }
            if is_of_script(visit) {
                return reply::json(
                    status,
                    &json!({ "error": format!("{} {step}", sentence(&failure.text)) }),
                );
            }
            Box::pin(trouble::page(visit, &failure, method == Method::GET)).await
        }
    };
    let mut state = None;
    if user.is_some_and(|user| user.role == Role::Operator) && page.section != Section::Health {
        state = Box::pin(visit.memory.watch.glance(visit.own_cluster())).await;
    }
    page.framed(user.map(|user| (&user.name, user.role)), state)
}
