//! Public containers (CDN): cache headers, CORS and listings.

use super::{
    TestGateway,
    raw_http::{RawConnection, RawResponse},
};
use crate::harness::Scene;
use serde_json::Value;

/// The listener of public containers.
struct CdnListener<'a> {
    address: String,
    gateway: &'a TestGateway,
}

impl CdnListener<'_> {
    #[track_caller]
    fn send(&self, method: &str, path: &str, headers: &str) -> RawResponse {
        let Self { address, gateway } = self;
        let mut connection = RawConnection::connect(address);
        connection.send(format!(
            "{method} {path} HTTP/1.1\r\nhost: {address}\r\nx-auth-token: {}\r\n{headers}\
             content-length: 0\r\n\r\n",
            gateway.token
        ));
        connection.read_response()
    }

    /// The list of an account's containers.
    fn list(&self, query: &str) -> String {
        let response = self.send("GET", &format!("/v1/AUTH_front?{query}"), "");
        String::from_utf8(response.body).unwrap()
    }
}

#[test]
fn objects_are_cacheable_and_errors_are_not() {
    let scene = Scene::new();
    let address = scene.free_address();
    let gateway = TestGateway::start(&scene, &["--cdn-listen", &address]);
    let cdn = CdnListener { address, gateway: &gateway };
    let site = "x-container-meta-web-index: index.html\r\nx-container-meta-web-error: .html\r\n\
                x-container-meta-access-control-allow-origin: *\r\n";
    assert_eq!(gateway.send("PUT", "site", site, b"").status, 201);
    gateway.put("site/page", b"page");
    gateway.put("site/d/index.html", b"index");
    let error = gateway.send("PUT", "site/404.html", "cache-control: max-age=99\r\n", b"missing");
    assert_eq!(error.status, 201);

    let preflight_headers = "origin: http://m.example\r\naccess-control-request-method: GET\r\n";
    assert_eq!(cdn.send("OPTIONS", "/cdn/AUTH_front/site/page", preflight_headers).status, 404);
    let enabled = cdn.send("PUT", "/v1/AUTH_front/site", "x-ttl: 600\r\n");
    assert_eq!(enabled.status, 201);
    assert_eq!(enabled.header("x-cdn-ios-uri"), enabled.header("x-cdn-uri"));

    let allows_any_origin =
        |response: &RawResponse| response.header("access-control-allow-origin") == Some("*");
    let preflight = cdn.send("OPTIONS", "/cdn/AUTH_front/site/page", preflight_headers);
    assert!(preflight.status == 200 && allows_any_origin(&preflight), "{preflight:?}");
    // A cache may serve the response to a request without `Origin` to a page that sends one.
    for origin in ["", "origin: http://m.example\r\n"] {
        let page = cdn.send("GET", "/cdn/AUTH_front/site/page", origin);
        assert_eq!((page.status, &*page.body), (200, &b"page"[..]));
        assert_eq!(page.header("cache-control"), Some("public, max-age=600"));
        assert!(allows_any_origin(&page), "{page:?}");
    }
    for (path, status, body) in [("missing", 404, &b"missing"[..]), ("d", 301, &b""[..])] {
        let response = cdn.send("GET", &format!("/cdn/AUTH_front/site/{path}"), "");
        assert_eq!((response.status, &*response.body), (status, body));
        assert_eq!(response.header("cache-control"), Some("no-cache"), "{path}");
        assert_eq!(
            (response.header("last-modified"), response.header("etag")),
            (None, None),
            "{path}"
        );
    }

    // JSON listings have a `cdn_enabled` field, so they also include containers that are no longer public.
    assert_eq!(cdn.list(""), "site\n");
    let private = cdn.send("POST", "/v1/AUTH_front/site", "x-cdn-enabled: False\r\n");
    assert_eq!(private.status, 202);
    assert_eq!(cdn.list(""), "");
    let listing: Value = serde_json::from_str(&cdn.list("format=json")).unwrap();
    assert_eq!((&listing[0]["name"], &listing[0]["cdn_enabled"]), (&"site".into(), &false.into()));
    assert_eq!(cdn.list("format=json&enabled_only=true"), "[]");
    let xml = cdn.list("format=xml");
    let expected_start =
        "<container><name>site</name><cdn_enabled>False</cdn_enabled><ttl>600</ttl>";
    assert!(xml.contains(expected_start), "{xml}");
}
