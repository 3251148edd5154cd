//! CORS, and responses to `OPTIONS`.

use crate::{
    http::headers,
    objects::gateway::Gateway,
    swift::{
        error::{SwiftError, SwiftResult},
        path::SwiftTarget,
        response::empty,
    },
};
use client::Properties;
use http::{HeaderMap, StatusCode};

/// The response headers that are always exposed to scripts.
const EXPOSED: [&str; 10] = [
    "cache-control",
    "content-language",
    "content-type",
    "expires",
    "last-modified",
    "pragma",
    "etag",
    "x-timestamp",
    "x-trans-id",
    "x-openstack-request-id",
];

/// The methods for public containers.
pub const READS: [&str; 3] = ["HEAD", "GET", "OPTIONS"];

/// The methods that a target supports.
pub fn methods(target: &SwiftTarget) -> &'static [&'static str] {
    match (&target.container, &target.object) {
        (_, Some(_)) => &["HEAD", "GET", "PUT", "POST", "COPY", "DELETE", "OPTIONS"],
        (Some(_), None) => &["HEAD", "GET", "PUT", "POST", "DELETE", "OPTIONS"],
        (None, None) => &["HEAD", "GET", "POST", "OPTIONS"],
    }
}

/// A container's CORS settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct CorsSettings {
    origins: Option<String>,
    exposed: Option<String>,
    max_age: Option<String>,
}

impl CorsSettings {
    fn of(properties: &Properties) -> Self {
        let text = |name: &str| properties.get(&format!("access-control-{name}")).cloned();
        Self {
            origins: text("allow-origin"),
            exposed: text("expose-headers"),
            max_age: text("max-age"),
        }
    }

    /// Whether all origins are allowed.
    fn allows_any_origin(&self) -> bool {
        self.origins.as_deref().is_some_and(|text| text.trim() == "*")
    }

    fn allows(&self, origin: &str) -> bool {
        let mut origins = self.origins.iter().flat_map(|text| text.split_whitespace());
        origins.any(|allowed| allowed == "*" || allowed == origin)
    }

    /// Sets `Access-Control-Allow-Origin` for an allowed origin.
    fn set_allow_origin(&self, headers: &mut HeaderMap, origin: &str) {
        let any_origin = self.allows_any_origin();
        headers::set(headers, "access-control-allow-origin", if any_origin { "*" } else { origin });
        if !any_origin {
            vary(headers, "Origin");
        }
    }
}

fn vary(headers: &mut HeaderMap, header_name: &str) {
    let before = headers.get("vary").and_then(|value| value.to_str().ok());
    let text =
        before.map_or_else(|| header_name.to_owned(), |before| format!("{before}, {header_name}"));
    headers::set(headers, "vary", &text);
}

async fn settings(gateway: &Gateway, target: &SwiftTarget) -> Result<CorsSettings, SwiftError> {
    let Some(container) = &target.container else { return Ok(CorsSettings::default()) };
    let record = gateway.container(&target.account.name, container).await?;
    Ok(record.map(|record| CorsSettings::of(&record.properties)).unwrap_or_default())
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok()).filter(|text| !text.is_empty())
}

/// Handles `OPTIONS`: lists the allowed `methods`, and responds to CORS preflights.
pub async fn options(
    gateway: &Gateway,
    target: &SwiftTarget,
    methods: &[&str],
    headers: &HeaderMap,
) -> SwiftResult {
    let settings = match text(headers, "origin") {
        Some(_) => settings(gateway, target).await?,
        None => CorsSettings::default(),
    };
    let mut response = empty(StatusCode::OK);
    let in_container = target.container.is_some();
    *response.status_mut() =
        preflight(methods, in_container, &settings, headers, response.headers_mut());
    Ok(response)
}

fn preflight(
    methods: &[&str],
    in_container: bool,
    settings: &CorsSettings,
    request: &HeaderMap,
    response: &mut HeaderMap,
) -> StatusCode {
    headers::set(response, "allow", &methods.join(", "));
    let Some(origin) = text(request, "origin") else { return StatusCode::OK };
    if !in_container {
        return StatusCode::OK;
    }
    let method = text(request, "access-control-request-method");
    if !settings.allows(origin) || !method.is_some_and(|method| methods.contains(&method)) {
        return StatusCode::UNAUTHORIZED;
    }
    settings.set_allow_origin(response, origin);
    if let Some(age) = &settings.max_age {
        headers::set(response, "access-control-max-age", age);
    }
    headers::set(response, "access-control-allow-methods", &methods.join(", "));
    let names = text(request, "access-control-request-headers").unwrap_or_default();
    let names: Vec<_> = names.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
    if !names.is_empty() {
        headers::set(response, "access-control-allow-headers", &names.join(", "));
        vary(response, "Access-Control-Request-Headers");
    }
    StatusCode::OK
}

/// Adds CORS headers to a response, if the request's origin is allowed.
pub async fn add_headers(
    gateway: &Gateway,
    target: &SwiftTarget,
    request: &HeaderMap,
    response: &mut HeaderMap,
) {
    let Some(origin) = text(request, "origin") else { return };
    // If the look-up fails, no origin is allowed.
    let settings = settings(gateway, target).await.unwrap_or_default();
    expose(&settings, origin, response);
}

/// Like `add_headers`, for a cacheable response that may be served to other origins.
pub async fn add_cacheable_headers(
    gateway: &Gateway,
    target: &SwiftTarget,
    request: &HeaderMap,
    response: &mut HeaderMap,
) {
    let settings = settings(gateway, target).await.unwrap_or_default();
    expose_in_caches(&settings, text(request, "origin"), response);
}

fn expose_in_caches(settings: &CorsSettings, origin: Option<&str>, response: &mut HeaderMap) {
    match origin.filter(|origin| settings.allows(origin)) {
        Some(origin) => expose(settings, origin, response),
        None if settings.allows_any_origin() => expose(settings, "*", response),
        None if settings.origins.is_some() => vary(response, "Origin"),
        None => {}
    }
}

fn expose(settings: &CorsSettings, origin: &str, response: &mut HeaderMap) {
    if !settings.allows(origin) {
        return;
    }
    let mut exposed: Vec<String> = EXPOSED.map(str::to_owned).to_vec();
    let is_user_metadata =
        |name: &&str| name.starts_with("x-container-meta") || name.starts_with("x-object-meta");
    exposed.extend(
        response.keys().map(|name| name.as_str()).filter(is_user_metadata).map(str::to_owned),
    );
    let names = settings.exposed.iter().flat_map(|text| text.split_whitespace());
    exposed.extend(names.map(str::to_ascii_lowercase));
    exposed.sort();
    exposed.dedup();
    headers::set(response, "access-control-expose-headers", &exposed.join(", "));
    settings.set_allow_origin(response, origin);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn container(origins: &str) -> CorsSettings {
        CorsSettings {
            origins: Some(origins.to_owned()),
            exposed: Some("X-Foo  x-bar".to_owned()),
            max_age: Some("7".to_owned()),
        }
    }

    #[test]
    fn preflight_reports_what_is_allowed() {
        let target = SwiftTarget::parse("AUTH_a/c/o").unwrap();
        let send = |origins: &str, pairs: &[(&str, &str)]| {
            let mut response = HeaderMap::new();
            let (methods, request) = (methods(&target), headers::from_pairs(pairs));
            let status = preflight(methods, true, &container(origins), &request, &mut response);
            (status.as_u16(), response)
        };
        let (status, response) = send("*", &[]);
        assert_eq!((status, response.len()), (200, 1));
        let request = [
            ("origin", "http://m.com"),
            ("access-control-request-method", "GET"),
            ("access-control-request-headers", "x-a,, X-B"),
        ];
        let (status, response) = send("http://n.com http://m.com", &request);
        assert_eq!(status, 200);
        assert_eq!(response["access-control-allow-origin"], "http://m.com");
        assert_eq!(response["access-control-allow-headers"], "x-a, X-B");
        assert_eq!(response["access-control-max-age"], "7");
        assert_eq!(response["vary"], "Origin, Access-Control-Request-Headers");
        let (_, response) = send("*", &request);
        assert_eq!(response["access-control-allow-origin"], "*");
        assert_eq!(send("http://n.com", &request).0, 401);
        assert_eq!(send("*", &request[..1]).0, 401);
        assert_eq!(send("*", &[request[0], ("access-control-request-method", "TRACE")]).0, 401);
    }

    #[test]
    fn headers_are_exposed_only_to_allowed_origins() {
        let mut response = headers::from_pairs(&[("x-object-meta-color", "red")]);
        expose(&container("http://n.com"), "http://m.com", &mut response);
        assert_eq!(response.len(), 1);
        expose(&container("http://m.com"), "http://m.com", &mut response);
        let exposed = response["access-control-expose-headers"].to_str().unwrap();
        for name in ["x-foo", "x-bar", "x-object-meta-color", "etag"] {
            assert!(exposed.split(", ").any(|one| one == name), "{exposed}");
        }
        assert_eq!(response["vary"], "Origin");
    }

    #[test]
    fn cacheable_responses_suit_every_origin() {
        let cors_headers = |origins: &str, origin: Option<&str>| {
            let mut response = HeaderMap::new();
            expose_in_caches(&container(origins), origin, &mut response);
            let text = |name| response.get(name).and_then(|value| value.to_str().ok());
            [text("access-control-allow-origin"), text("vary")].map(|text| text.map(str::to_owned))
        };
        let expected = |origin: Option<&str>, vary: Option<&str>| {
            [origin, vary].map(|text| text.map(str::to_owned))
        };
        for origin in [None, Some("http://m.com")] {
            assert_eq!(cors_headers("*", origin), expected(Some("*"), None));
        }
        let allowed = expected(Some("http://m.com"), Some("Origin"));
        assert_eq!(cors_headers("http://m.com", Some("http://m.com")), allowed);
        for origin in [None, Some("http://n.com")] {
            assert_eq!(cors_headers("http://m.com", origin), expected(None, Some("Origin")));
        }
        let mut response = HeaderMap::new();
        expose_in_caches(&CorsSettings::default(), Some("http://m.com"), &mut response);
        assert!(response.is_empty());
    }
}
