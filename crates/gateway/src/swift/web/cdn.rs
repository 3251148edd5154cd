//! Public containers, as in Rackspace Cloud Files, on a separate listener. Owners mark containers as public
//! there, and anybody can then read them regardless of their ACLs.
//!
//! The listener is separate because python-cloudfiles sends CDN requests to the same paths as storage requests.
//! There is no actual CDN: the gateway serves public objects itself, with cache headers.

use crate::{
    http::{
        body::RequestPayload,
        headers,
        linger::RequestBody,
        path::escape,
        query::{Query, is_true},
        request_info::RequestInfo,
    },
    objects::{attributes::properties, cluster_access::ClusterAccess, gateway::Gateway},
    swift::{
        access::{action::SwiftAction, caller::SwiftCaller, grant::SignatureGrant},
        audit_lines,
        call::SwiftCall,
        error::{SwiftError, SwiftResult},
        listing::{ListingFormat, ListingRow, RenderedRows, XmlLayout},
        path::{SwiftAccount, SwiftTarget},
        response::{empty, finalize},
        web::{cors, staticweb},
    },
};
use client::{Container, ContainerName, Properties};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, header, request::Parts};
use model::Action;
use serde_json::Map;
use transport::{Body, full_body};

/// The path prefix for public reads.
const PUBLIC: &str = "/cdn";

/// The XML layout of a public container in a listing.
const PUBLIC_CONTAINER: XmlLayout = XmlLayout {
    element: "container",
    children: &[
        "name",
        "cdn_enabled",
        "ttl",
        "log_retention",
        "cdn_uri",
        "cdn_ssl_uri",
        "cdn_streaming_uri",
        "cdn_ios_uri",
    ],
};

/// The container properties with the CDN settings.
const ENABLED: &str = "cdn-enabled";
const TTL: &str = "cdn-ttl";
const LOGS: &str = "cdn-log-retention";

/// The prefix of the account properties that index public containers. Entries can be stale, so each container
/// is checked before it is listed.
const INDEX_PREFIX: &str = "cdn-container/";

/// The default cache lifetime, in seconds.
const DEFAULT_TTL: u64 = 86_400;
/// The maximum: fifty years, as in Cloud Files.
const MAX_TTL: u64 = 1_577_836_800;

/// A container's CDN settings.
#[derive(Debug, Clone, PartialEq, Eq)]
struct CdnSettings {
    enabled: bool,
    ttl: u64,
    logs: bool,
}

/// Whether a container with these properties is published.
pub fn is_enabled(properties: &Properties) -> bool {
    CdnSettings::of(properties).is_some_and(|settings| settings.enabled)
}

impl CdnSettings {
    fn of(properties: &Properties) -> Option<Self> {
        let enabled = properties::internal(properties, ENABLED)?;
        let ttl = properties::internal(properties, TTL).and_then(|text| text.parse().ok());
        Some(Self {
            enabled: is_true(enabled),
            ttl: ttl.unwrap_or(DEFAULT_TTL),
            logs: properties::internal(properties, LOGS).is_some_and(is_true),
        })
    }

    /// Applies a request's headers to the settings.
    fn with_headers(self, headers: &HeaderMap) -> Result<Self, SwiftError> {
        let flag = |name: &str, before: bool| -> Result<bool, SwiftError> {
            Ok(headers::text(headers, name)?.map_or(before, is_true))
        };
        let ttl = match headers::text(headers, "x-ttl")?.map(str::trim) {
            None | Some("") => self.ttl,
            Some(text) => {
                let ttl = text.parse().ok().filter(|ttl| *ttl <= MAX_TTL);
                ttl.ok_or_else(|| {
                    SwiftError::bad_request(format!("X-TTL must be from 0 to {MAX_TTL} seconds"))
                })?
            }
        };
        Ok(Self {
            enabled: flag("x-cdn-enabled", self.enabled)?,
            ttl,
            logs: flag("x-log-retention", self.logs)?,
        })
    }
}

fn bool_text(flag: bool) -> &'static str {
    if flag { "True" } else { "False" }
}

/// A container's public URL.
fn uri(base: &str, account: &SwiftAccount, container: &ContainerName) -> String {
    format!("{base}{PUBLIC}/{}/{}", escape(&account.to_string()), escape(container.as_str()))
}

/// Handles a request to the CDN listener.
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
    parts: &Parts,
    payload: &mut Option<RequestPayload>,
) -> SwiftResult {
    gateway.check_level().await?;
    let path = parts.uri.path();
    if let Some(rest) = path.strip_prefix(PUBLIC).filter(|rest| rest.starts_with('/')) {
        return Box::pin(serve_public(gateway, info, parts, SwiftTarget::parse(&rest[1..])?)).await;
    }
    let rest = ["/v1/", "/v1.0/"].into_iter().find_map(|version| path.strip_prefix(version));
    let target = SwiftTarget::parse(rest.ok_or_else(SwiftError::not_found)?)?;
    let result = async {
        let caller = match gateway.authenticated_user(&parts.headers).await? {
            Some(user) => SwiftCaller::User(user),
            None => SwiftCaller::Anonymous,
        };
        gateway.admit()?;
        let call = SwiftCall {
            query: Query::parse(parts.uri.query().unwrap_or_default())?,
            body: payload.take().unwrap_or_else(RequestPayload::none),
            ..new_call(gateway, info, parts, target.clone(), caller)
        };
        manage(&call).await
    }
    .await;
    audit_lines::finish(gateway, management_action(&parts.method, &target), &result);
    result
}

fn management_action<'a>(method: &Method, target: &'a SwiftTarget) -> SwiftAction<'a> {
    let name = match (&target.container, method.as_str()) {
        (None, _) => Action::ListAllMyBuckets,
        (_, "PUT" | "POST") => Action::PutBucketAcl,
        _ => Action::GetBucketAcl,
    };
    SwiftAction::new(&Method::POST, &target.account.name, target.container.as_ref(), None)
        .named(name)
}

fn new_call(
    gateway: &Gateway,
    info: &RequestInfo,
    parts: &Parts,
    target: SwiftTarget,
    caller: SwiftCaller,
) -> SwiftCall {
    SwiftCall {
        gateway: gateway.clone(),
        method: parts.method.clone(),
        target,
        path: parts.uri.path().to_owned(),
        query: Query::default(),
        headers: parts.headers.clone(),
        body: RequestPayload::none(),
        caller,
        base_url: info.base_url.clone(),
        remote: info.remote,
        transaction_id: info.transaction_id.clone(),
    }
}

/// Serves an anonymous read from a public container.
async fn serve_public(
    gateway: &Gateway,
    info: &RequestInfo,
    parts: &Parts,
    target: SwiftTarget,
) -> SwiftResult {
    if !matches!(parts.method, Method::GET | Method::HEAD | Method::OPTIONS) {
        return Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED)
            .header(header::ALLOW, HeaderValue::from_static("GET, HEAD, OPTIONS")));
    }
    let container = target.container.clone().ok_or_else(SwiftError::not_found)?;
    let record = gateway.container(&target.account.name, &container).await?;
    let settings = record.and_then(|record| CdnSettings::of(&record.properties));
    let settings =
        settings.filter(|settings| settings.enabled).ok_or_else(SwiftError::not_found)?;
    if parts.method == Method::OPTIONS {
        return cors::options(gateway, &target, &cors::READS, &parts.headers).await;
    }
    let grant = SignatureGrant {
        method: parts.method.clone(),
        account: target.account.clone(),
        container,
        is_account_key: false,
    };
    let mut call = new_call(gateway, info, parts, target.clone(), SwiftCaller::Visitor(grant));
    // Web mode prevents listing a container that is not a website.
    headers::set(&mut call.headers, "x-web-mode", "true");
    let outcome = match gateway.admit() {
        Ok(()) => Box::pin(staticweb::handle(call)).await,
        Err(error) => Err(error.into()),
    };
    audit_lines::finish(gateway, SwiftAction::on_target(&parts.method, &target), &outcome);
    let mut response = outcome.unwrap_or_else(SwiftError::into_response);
    let status = response.status();
    let headers = response.headers_mut();
    if !status.is_success() && status != StatusCode::NOT_MODIFIED {
        // Errors and redirections are not cached: a missing object may be there soon.
        headers::set(headers, "cache-control", "no-cache");
    } else if !headers.contains_key(header::CACHE_CONTROL) {
        headers::set(headers, "cache-control", &format!("public, max-age={}", settings.ttl));
    }
    cors::add_cacheable_headers(gateway, &target, &parts.headers, headers).await;
    Ok(response)
}

/// Handles CDN management requests.
async fn manage(call: &SwiftCall) -> SwiftResult {
    let access = call.authorize(management_action(&call.method, &call.target)).await?;
    if !call.is_owner(None).await? {
        return Err(call.denied(&call.target.account));
    }
    let Some(name) = &call.target.container else {
        return match call.method {
            Method::GET | Method::HEAD => list(call).await,
            _ => Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED)),
        };
    };
    if call.method == Method::DELETE {
        // There is no cache to purge.
        return Ok(empty(StatusCode::NO_CONTENT));
    }
    if call.target.object.is_some() {
        return Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED));
    }
    let record = call.gateway.container_uncached(call.account(), name).await?;
    let record = record.ok_or_else(SwiftError::not_found)?;
    let before = CdnSettings::of(&record.properties);
    match call.method {
        Method::HEAD | Method::GET => {
            let settings = before.ok_or_else(SwiftError::not_found)?;
            Ok(settings_response(call, name, &settings, StatusCode::NO_CONTENT))
        }
        Method::PUT => {
            let status = if before.is_none() { StatusCode::CREATED } else { StatusCode::ACCEPTED };
            let before =
                before.unwrap_or(CdnSettings { enabled: true, ttl: DEFAULT_TTL, logs: false });
            let after = CdnSettings { enabled: true, ..before }.with_headers(&call.headers)?;
            save(call, &access, &record, &after).await?;
            Ok(settings_response(call, name, &after, status))
        }
        Method::POST => {
            let after = before.ok_or_else(SwiftError::not_found)?.with_headers(&call.headers)?;
            save(call, &access, &record, &after).await?;
            Ok(settings_response(call, name, &after, StatusCode::ACCEPTED))
        }
        _ => Err(SwiftError::new(StatusCode::METHOD_NOT_ALLOWED)),
    }
}

/// Stores the CDN settings. The account's index is written first: a stale entry is harmless, but a public
/// container without an entry would not be listed.
async fn save(
    call: &SwiftCall,
    access: &ClusterAccess,
    container: &Container,
    settings: &CdnSettings,
) -> Result<(), SwiftError> {
    let client = access.client();
    let state = if settings.enabled { "on" } else { "off" };
    call.gateway.note_change(&format!("CDN {state}, TTL {} s", settings.ttl));
    if settings.enabled {
        call.require_publishable().await?;
        let key = properties::internal_key(&format!("{INDEX_PREFIX}{}", container.name));
        let result = client.update_account(call.account()).set(key, "").await;
        call.gateway.invalidate_account(call.account());
        result?;
    }
    // Writing back a value that was only read could undo a concurrent request, and so publish the container again.
    let is_new = CdnSettings::of(&container.properties).is_none();
    let is_given = |header| is_new || call.header(header).is_some();
    let mut update = client.update_container(call.account(), &container.name);
    if call.method == Method::PUT || is_given("x-cdn-enabled") {
        update = update.set(properties::internal_key(ENABLED), bool_text(settings.enabled));
    }
    if is_given("x-ttl") {
        update = update.set(properties::internal_key(TTL), settings.ttl.to_string());
    }
    if is_given("x-log-retention") {
        update = update.set(properties::internal_key(LOGS), bool_text(settings.logs));
    }
    let result = update.await;
    call.gateway.invalidate_container(call.account(), &container.name);
    Ok(result?)
}

/// A response with a container's CDN settings.
fn settings_response(
    call: &SwiftCall,
    name: &ContainerName,
    settings: &CdnSettings,
    status: StatusCode,
) -> Response<Body> {
    let mut response = empty(status);
    let headers = response.headers_mut();
    headers::set(headers, "x-cdn-enabled", bool_text(settings.enabled));
    headers::set(headers, "x-ttl", &settings.ttl.to_string());
    headers::set(headers, "x-log-retention", bool_text(settings.logs));
    if settings.enabled {
        let uri = uri(&call.base_url, &call.target.account, name);
        for name in ["x-cdn-uri", "x-cdn-ssl-uri", "x-cdn-streaming-uri", "x-cdn-ios-uri"] {
            headers::set(headers, name, &uri);
        }
    }
    response
}

/// Lists an account's public containers. JSON and XML include formerly public ones, unless `enabled_only`.
async fn list(call: &SwiftCall) -> SwiftResult {
    let format = ListingFormat::negotiate(&call.query, &call.headers)?;
    let enabled_only = format == ListingFormat::Text || call.query.is_true("enabled_only");
    let record = call.gateway.account_uncached(call.account()).await?;
    let prefix = properties::internal_key(INDEX_PREFIX);
    let marker = call.query.get("marker").unwrap_or_default();
    let end = call.query.non_empty("end_marker");
    let max = crate::swift::limits::LISTING as usize;
    let limit = call.query.non_empty("limit").and_then(|text| text.parse::<usize>().ok());
    let limit = limit.unwrap_or(max).min(max);
    let mut listed = RenderedRows::default();
    let keys = record.iter().flat_map(|account| account.properties.keys());
    for name in keys.filter_map(|key| key.strip_prefix(&prefix)) {
        if listed.count as usize >= limit || end.is_some_and(|end| name >= end) {
            break;
        }
        let Some(name) = name.parse::<ContainerName>().ok().filter(|n| n.as_str() > marker) else {
            continue;
        };
        let record = call.gateway.container(call.account(), &name).await?;
        let settings = record.and_then(|record| CdnSettings::of(&record.properties));
        if let Some(settings) = settings.filter(|settings| settings.enabled || !enabled_only) {
            listed.push(format, "account", row(call, &name, &settings));
        }
    }
    if listed.count == 0 && format == ListingFormat::Text {
        return Ok(empty(StatusCode::NO_CONTENT));
    }
    let text = listed.finish(format, "account", &call.target.account.to_string());
    let mut response = Response::new(full_body(text));
    format.write_headers(response.headers_mut());
    Ok(response)
}

/// A public container's listing row.
fn row(call: &SwiftCall, name: &ContainerName, settings: &CdnSettings) -> ListingRow {
    let mut fields = Map::new();
    fields.insert("name".into(), name.as_str().into());
    fields.insert("cdn_enabled".into(), settings.enabled.into());
    fields.insert("ttl".into(), settings.ttl.into());
    fields.insert("log_retention".into(), settings.logs.into());
    let uri = uri(&call.base_url, &call.target.account, name);
    for name in ["cdn_uri", "cdn_ssl_uri", "cdn_streaming_uri", "cdn_ios_uri"] {
        fields.insert(name.into(), uri.as_str().into());
    }
    ListingRow::Entry(&PUBLIC_CONTAINER, name.to_string(), fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_persist_until_changed() {
        let mut properties = Properties::new();
        assert_eq!(CdnSettings::of(&properties), None);
        properties.insert(properties::internal_key(ENABLED), "True".into());
        let first = CdnSettings { enabled: true, ttl: DEFAULT_TTL, logs: false };
        assert_eq!(CdnSettings::of(&properties), Some(first.clone()));
        let request = headers::from_pairs(&[("x-ttl", "60"), ("x-log-retention", "True")]);
        let second = first.with_headers(&request).unwrap();
        assert_eq!(second, CdnSettings { enabled: true, ttl: 60, logs: true });
        let third = second
            .clone()
            .with_headers(&headers::from_pairs(&[("x-cdn-enabled", "False")]))
            .unwrap();
        assert_eq!(third, CdnSettings { enabled: false, ..second.clone() });
        for ttl in ["x", "-1", "1577836801"] {
            assert!(
                second.clone().with_headers(&headers::from_pairs(&[("x-ttl", ttl)])).is_err(),
                "{ttl}"
            );
        }
    }

    #[test]
    fn names_in_public_urls_are_escaped() {
        let account = SwiftAccount::parse("AUTH_a").unwrap();
        let name = "a b?".parse().unwrap();
        assert_eq!(uri("http://h:1", &account, &name), "http://h:1/cdn/AUTH_a/a%20b%3F");
    }
}
