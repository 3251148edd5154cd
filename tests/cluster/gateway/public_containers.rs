//! Public containers: answers for caches and for pages of other sites, and listings.

use super::{
    Front,
    wire::{Reply, Wire},
};
use crate::harness::Scene;
use serde_json::Value;

/// The listener of public containers.
struct Public<'a> {
    address: String,
    front: &'a Front,
}

impl Public<'_> {
    #[track_caller]
    fn ask(&self, method: &str, path: &str, headers: &str) -> Reply {
        let Self { address, front } = self;
        let mut wire = Wire::to(address);
        wire.send(format!(
            "{method} {path} HTTP/1.1\r\nhost: {address}\r\nx-auth-token: {}\r\n{headers}\
             content-length: 0\r\n\r\n",
            front.token
        ));
        wire.reply()
    }

    /// The list of an account's containers.
    fn list(&self, query: &str) -> String {
        let reply = self.ask("GET", &format!("/v1/AUTH_front?{query}"), "");
        String::from_utf8(reply.body).unwrap()
    }
}

#[test]
fn contents_are_kept_by_caches_and_errors_are_not() {
    let scene = Scene::new();
    let address = scene.free_address();
    let front = Front::start(&scene, &["--cdn-listen", &address]);
    let public = Public { address, front: &front };
    let site = "x-container-meta-web-index: index.html\r\nx-container-meta-web-error: .html\r\n\
                x-container-meta-access-control-allow-origin: *\r\n";
    assert_eq!(front.ask("PUT", "site", site, b"").status, 201);
    front.put("site/page", b"page");
    front.put("site/d/index.html", b"index");
    let error = front.ask("PUT", "site/404.html", "cache-control: max-age=99\r\n", b"missing");
    assert_eq!(error.status, 201);

    let asked = "origin: http://m.example\r\naccess-control-request-method: GET\r\n";
    assert_eq!(public.ask("OPTIONS", "/cdn/AUTH_front/site/page", asked).status, 404);
    let enabled = public.ask("PUT", "/v1/AUTH_front/site", "x-ttl: 600\r\n");
    assert_eq!(enabled.status, 201);
    assert_eq!(enabled.header("x-cdn-ios-uri"), enabled.header("x-cdn-uri"));

    let allowed = |reply: &Reply| reply.header("access-control-allow-origin") == Some("*");
    let preflight = public.ask("OPTIONS", "/cdn/AUTH_front/site/page", asked);
    assert!(preflight.status == 200 && allowed(&preflight), "{preflight:?}");
    // A cache gives what somebody read without an origin to pages that have one.
    for origin in ["", "origin: http://m.example\r\n"] {
        let page = public.ask("GET", "/cdn/AUTH_front/site/page", origin);
        assert_eq!((page.status, &*page.body), (200, &b"page"[..]));
        assert_eq!(page.header("cache-control"), Some("public, max-age=600"));
        assert!(allowed(&page), "{page:?}");
    }
    for (path, status, body) in [("missing", 404, &b"missing"[..]), ("d", 301, &b""[..])] {
        let reply = public.ask("GET", &format!("/cdn/AUTH_front/site/{path}"), "");
        assert_eq!((reply.status, &*reply.body), (status, body));
        assert_eq!(reply.header("cache-control"), Some("no-cache"), "{path}");
        assert_eq!((reply.header("last-modified"), reply.header("etag")), (None, None), "{path}");
    }

    // Lists in JSON say which containers are public, so they also have those that once were.
    assert_eq!(public.list(""), "site\n");
    let private = public.ask("POST", "/v1/AUTH_front/site", "x-cdn-enabled: False\r\n");
    assert_eq!(private.status, 202);
    assert_eq!(public.list(""), "");
    let listed: Value = serde_json::from_str(&public.list("format=json")).unwrap();
    assert_eq!((&listed[0]["name"], &listed[0]["cdn_enabled"]), (&"site".into(), &false.into()));
    assert_eq!(public.list("format=json&enabled_only=true"), "[]");
    let xml = public.list("format=xml");
    let begin = "<container><name>site</name><cdn_enabled>False</cdn_enabled><ttl>600</ttl>";
    assert!(xml.contains(begin), "{xml}");
}
