//! From a request to who answers it.

use crate::{
    http::{body::Payload, front::Front, linger::RequestBody, query::Query},
    objects::gateway::Gateway,
    swift::{
        access::{caller::Caller, formpost, rate_limit, tempurl},
        answer::{empty, finished},
        call::Call,
        dispatch::answer_call,
        info,
        login::{
            keystone, tempauth,
            urls::{self, Login},
        },
        path::Target,
        refusal::{Outcome, Refusal},
        web::{cors, domain, site},
    },
};
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use transport::{Body, full_body};

/// Answers a request to Swift's API.
pub async fn answer(
    gateway: &Gateway,
    front: &Front,
    request: Request<RequestBody>,
) -> Response<Body> {
    let (parts, body) = request.into_parts();
    let mut payload = Some(Payload::new(body, gateway.config.idle_timeout));
    finished(dispatch(gateway, front, &parts, &mut payload).await, front)
}

async fn dispatch(
    gateway: &Gateway,
    front: &Front,
    parts: &http::request::Parts,
    payload: &mut Option<Payload>,
) -> Outcome {
    gateway.check_level().await?;
    // Clients put names of containers there that are not ASCII.
    let host = parts.headers.get(header::HOST);
    let host = host.and_then(|host| std::str::from_utf8(host.as_bytes()).ok());
    let domains = &gateway.config.storage_domains;
    let path = parts.uri.path();
    let remapped = domain::remapped(domains, host.unwrap_or_default(), path)?;
    let path = remapped.as_deref().unwrap_or(path);
    let (method, headers) = (&parts.method, &parts.headers);
    let reads = matches!(*method, Method::GET | Method::HEAD);
    match path {
        "/healthcheck" if reads => {
            let mut response = Response::new(full_body("OK"));
            let kind = HeaderValue::from_static("text/plain");
            response.headers_mut().insert(header::CONTENT_TYPE, kind);
            return Ok(response);
        }
        "/info" if reads => return Box::pin(info::answer(gateway)).await,
        "/info" if *method == Method::OPTIONS => {
            let mut response = empty(StatusCode::OK);
            let allowed = HeaderValue::from_static("HEAD, GET, OPTIONS");
            response.headers_mut().insert(header::ALLOW, allowed);
            return Ok(response);
        }
        "/info" => return Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED)),
        _ => {}
    }
    let has_user = ["x-auth-user", "x-storage-user"].into_iter().any(|n| headers.contains_key(n));
    match urls::of(path, has_user)? {
        Some(Login::TempAuth(account)) => {
            return Box::pin(tempauth::answer(gateway, method, account, headers, &front.base))
                .await;
        }
        Some(login) => {
            return Box::pin(keystone::answer(gateway, front, parts, login, payload.as_mut()))
                .await;
        }
        None => {}
    }
    let Some(rest) = below(path, "/v1").or_else(|| below(path, "/v1.0")) else {
        return Err(Refusal::not_found());
    };
    if rest.is_empty() || rest == "/" {
        return Err(Refusal::says(StatusCode::PRECONDITION_FAILED, "Bad URL"));
    }
    let target = Target::parse(rest.trim_start_matches('/'))?;
    let known = ["GET", "HEAD", "PUT", "POST", "DELETE", "COPY", "OPTIONS"];
    if !known.contains(&method.as_str()) {
        return Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED));
    }
    if *method == Method::OPTIONS {
        return Box::pin(cors::options(gateway, &target, cors::methods(&target), headers)).await;
    }
    let outcome = Box::pin(of_target(gateway, front, parts, target.clone(), payload)).await;
    let mut response = outcome.unwrap_or_else(Refusal::into_response);
    cors::allow(gateway, &target, headers, response.headers_mut()).await;
    Ok(response)
}

/// Answers a request to an account, a container or an object.
async fn of_target(
    gateway: &Gateway,
    front: &Front,
    parts: &http::request::Parts,
    target: Target,
    payload: &mut Option<Payload>,
) -> Outcome {
    let (method, headers) = (&parts.method, &parts.headers);
    let mut query = Query::parse(parts.uri.query().unwrap_or_default())?;
    let form = formpost::boundary(method, headers);
    let signed = match form {
        Some(_) => None,
        None => tempurl::check(gateway, method, headers, &target, &query, front.remote).await?,
    };
    let mut headers = headers.clone();
    let caller = match &signed {
        Some(url) => {
            // The signature does not cover the query, which is ignored.
            query = Query::default();
            for name in tempurl::INCOMING_REMOVED {
                headers.remove(name);
            }
            Caller::Signed(url.grant.clone())
        }
        None if form.is_some() => Caller::Anonymous,
        None => match gateway.known_user(&headers).await? {
            Some(user) => Caller::User(user),
            None => Caller::Anonymous,
        },
    };
    let call = Call {
        gateway: gateway.clone(),
        method: method.clone(),
        target,
        path: parts.uri.path().to_owned(),
        query,
        headers,
        body: payload.take().unwrap_or_else(Payload::none),
        caller,
        base: front.base.clone(),
        remote: front.remote,
        transaction: front.transaction.clone(),
    };
    rate_limit::wait(&call).await?;
    if let Some(boundary) = form {
        return Box::pin(formpost::answer(call, &boundary)).await;
    }
    let Some(url) = signed else {
        return match site::applies(&call) {
            true => Box::pin(site::answer(call)).await,
            false => answer_call(call).await,
        };
    };
    if let Some(below) = &url.below
        && let Some(page) = Box::pin(site::below(&call, below)).await?
    {
        return Ok(page);
    }
    let path = call.plain_path();
    let mut response = answer_call(call).await?;
    let status = response.status();
    url.dress(status, response.headers_mut(), &path);
    Ok(response)
}

/// The rest of a path behind its first part.
fn below<'a>(path: &'a str, part: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(part)?;
    (rest.is_empty() || rest.starts_with('/')).then_some(rest)
}
