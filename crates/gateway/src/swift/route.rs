//! Routes Swift requests to their handlers.

use crate::{
    http::{body::RequestPayload, linger::RequestBody, query::Query, request_info::RequestInfo},
    objects::gateway::Gateway,
    swift::{
        access::{action::SwiftAction, caller::SwiftCaller, tempurl},
        audit_lines,
        call::SwiftCall,
        dispatch::handle_call,
        error::{SwiftError, SwiftResult},
        info,
        login::{
            endpoint::{self, LoginEndpoint},
            keystone, tempauth,
        },
        path::SwiftTarget,
        response::{empty, finalize},
        web::{cors, domain_remap, formpost, staticweb},
    },
};
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use model::Action;
use transport::{Body, full_body};

/// Handles a Swift request.
pub async fn handle(
    gateway: &Gateway,
    info: &RequestInfo,
    request: Request<RequestBody>,
) -> Response<Body> {
    let (parts, body) = request.into_parts();
    let mut payload = Some(RequestPayload::new(body, gateway.config.idle_timeout));
    finalize(dispatch(gateway, info, &parts, &mut payload).await, info)
}

async fn dispatch(
    gateway: &Gateway,
    info: &RequestInfo,
    parts: &http::request::Parts,
    payload: &mut Option<RequestPayload>,
) -> SwiftResult {
    gateway.check_level().await?;
    // The host can contain a container name that is not ASCII.
    let host = parts.headers.get(header::HOST);
    let host = host.and_then(|host| std::str::from_utf8(host.as_bytes()).ok());
    let domains = &gateway.config.storage_domains;
    let path = parts.uri.path();
    let remapped = domain_remap::remap_path(domains, host.unwrap_or_default(), path)?;
    let path = remapped.as_deref().unwrap_or(path);
    let (method, headers) = (&parts.method, &parts.headers);
    let reads = matches!(*method, Method::GET | Method::HEAD);
    match path {
        "/healthcheck" if reads => {
            if let Some(progress) = gateway.progress() {
                progress.set_counted(false);
            }
            let mut response = Response::new(full_body("OK"));
            let kind = HeaderValue::from_static("text/plain");
            response.headers_mut().insert(header::CONTENT_TYPE, kind);
            return Ok(response);
        }
        "/info" if reads => return Box::pin(info::handle(gateway)).await,
        "/info" if *method == Method::OPTIONS => {
            let mut response = empty(StatusCode::OK);
            let allowed = HeaderValue::from_static("HEAD, GET, OPTIONS");
            response.headers_mut().insert(header::ALLOW, allowed);
            return Ok(response);
        }
        "/info" => return Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED)),
        _ => {}
    }
    let has_user = ["x-auth-user", "x-storage-user"].into_iter().any(|n| headers.contains_key(n));
    match endpoint::parse(path, has_user)? {
        Some(LoginEndpoint::TempAuth(account)) => {
            return Box::pin(tempauth::handle(gateway, method, account, headers, &info.base_url))
                .await;
        }
        Some(login) => {
            return Box::pin(keystone::handle(gateway, info, parts, login, payload.as_mut())).await;
        }
        None => {}
    }
    let Some(rest) = strip_segment(path, "/v1").or_else(|| strip_segment(path, "/v1.0")) else {
        return Err(SwiftError::not_found());
    };
    if rest.is_empty() || rest == "/" {
        return Err(SwiftError::with_message(StatusCode::PRECONDITION_FAILED, "Bad URL"));
    }
    let target = SwiftTarget::parse(rest.trim_start_matches('/'))?;
    let known = ["GET", "HEAD", "PUT", "POST", "DELETE", "COPY", "OPTIONS"];
    if !known.contains(&method.as_str()) {
        return Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED));
    }
    if *method == Method::OPTIONS {
        return Box::pin(cors::options(gateway, &target, cors::methods(&target), headers)).await;
    }
    let outcome = Box::pin(handle_target(gateway, info, parts, target.clone(), payload)).await;
    // An allowed action has set its names already, together with their owner.
    if let Some(progress) = gateway.progress() {
        progress.set_names(target.container.as_ref(), target.object.as_ref());
    }
    let mut action = SwiftAction::on_target(method, &target);
    if formpost::boundary(method, headers).is_some() {
        action = action.named(Action::PutObject);
    }
    audit_lines::finish(gateway, action, &outcome);
    let mut response = outcome.unwrap_or_else(SwiftError::into_response);
    cors::add_headers(gateway, &target, headers, response.headers_mut()).await;
    Ok(response)
}

/// Handles a request to an account, a container or an object.
async fn handle_target(
    gateway: &Gateway,
    info: &RequestInfo,
    parts: &http::request::Parts,
    target: SwiftTarget,
    payload: &mut Option<RequestPayload>,
) -> SwiftResult {
    let (method, headers) = (&parts.method, &parts.headers);
    let mut query = Query::parse(parts.uri.query().unwrap_or_default())?;
    let form_boundary = formpost::boundary(method, headers);
    let address = (!info.hides_remote).then_some(info.remote);
    let temp_url = match form_boundary {
        Some(_) => None,
        None => tempurl::check(gateway, method, headers, &target, &query, address).await?,
    };
    let mut headers = headers.clone();
    let caller = match &temp_url {
        Some(url) => {
            // The signature does not cover the query, which is ignored.
            query = Query::default();
            for name in tempurl::INCOMING_REMOVED {
                headers.remove(name);
            }
            SwiftCaller::Signed(url.grant.clone())
        }
        None if form_boundary.is_some() => SwiftCaller::Anonymous,
        None => match gateway.authenticated_user(&headers).await? {
            Some(user) => SwiftCaller::User(user),
            None => SwiftCaller::Anonymous,
        },
    };
    gateway.admit()?;
    let call = SwiftCall {
        gateway: gateway.clone(),
        method: method.clone(),
        target,
        path: parts.uri.path().to_owned(),
        query,
        headers,
        body: payload.take().unwrap_or_else(RequestPayload::none),
        caller,
        base_url: info.base_url.clone(),
        remote: info.remote,
        transaction_id: info.transaction_id.clone(),
    };
    if let Some(boundary) = form_boundary {
        return Box::pin(formpost::handle(call, &boundary)).await;
    }
    let Some(url) = temp_url else {
        return match staticweb::applies(&call) {
            true => Box::pin(staticweb::handle(call)).await,
            false => handle_call(call).await,
        };
    };
    if let Some(scope) = &url.prefix_scope
        && let Some(page) = Box::pin(staticweb::temp_url_listing(&call, scope)).await?
    {
        return Ok(page);
    }
    let path = call.decoded_path();
    let mut response = handle_call(call).await?;
    let status = response.status();
    url.adapt_response(status, response.headers_mut(), &path);
    Ok(response)
}

/// The rest of a path after the segment `part`.
fn strip_segment<'a>(path: &'a str, part: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(part)?;
    (rest.is_empty() || rest.starts_with('/')).then_some(rest)
}
