//! Swift's temporary URLs for a prefix.

use super::{
    TestGateway,
    raw_http::{RawConnection, RawResponse},
};
use crate::harness::Scene;
use std::{
    io::Write,
    process::{Command, Stdio},
};

/// The container's temporary URL key.
const KEY: &str = "a key";

/// In the year 2100.
const EXPIRES: u64 = 4_102_444_800;

/// The query string that grants access to a prefix of the container `s`.
fn signed_query(prefix: &str) -> String {
    let mut openssl = Command::new("openssl")
        .args(["dgst", "-sha256", "-hmac", KEY])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let message = format!("GET\n{EXPIRES}\nprefix:/v1/AUTH_front/s/{prefix}");
    openssl.stdin.take().unwrap().write_all(message.as_bytes()).unwrap();
    let digest = String::from_utf8(openssl.wait_with_output().unwrap().stdout).unwrap();
    let signature = digest.split_whitespace().last().unwrap();
    format!("temp_url_sig={signature}&temp_url_expires={EXPIRES}&temp_url_prefix={prefix}")
}

/// The response to a GET without a token.
#[track_caller]
fn get_anonymously(gateway: &TestGateway, path: &str) -> RawResponse {
    let mut connection = RawConnection::connect(&gateway.address);
    connection.send(format!("GET /v1/AUTH_front/s/{path} HTTP/1.1\r\nhost: x\r\n\r\n"));
    connection.read_response()
}

/// The link targets of an HTML listing.
#[track_caller]
fn links(page: &RawResponse) -> Vec<String> {
    let text = String::from_utf8_lossy(&page.body);
    assert_eq!(page.status, 200, "{text}");
    assert_eq!(page.header("content-type"), Some("text/html; charset=UTF-8"));
    // A browser must display the page, and must not cache it.
    assert_eq!((page.header("content-disposition"), page.header("expires")), (None, None));
    let hrefs = text.split("href=\"").skip(1).map(|rest| rest.split('"').next().unwrap());
    hrefs.map(|href| href.replace("&amp;", "&")).collect()
}

#[test]
fn signed_prefix_can_be_browsed_but_nothing_outside_it() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    let settings = format!("x-container-meta-temp-url-key: {KEY}\r\n");
    assert_eq!(gateway.send("PUT", "s", &settings, b"").status, 201);
    for name in ["d/a", "d/sub/b", "above"] {
        gateway.put(&format!("s/{name}"), name.as_bytes());
    }
    let marker = "content-type: application/directory\r\n";
    assert_eq!(gateway.send("PUT", "s/d/", marker, b"").status, 201);

    let (prefix_query, container_query) = (signed_query("d/"), signed_query(""));
    // Listings are off until the owner enables them.
    assert_eq!(get_anonymously(&gateway, &format!("d/?{prefix_query}")).body, b"");
    assert_eq!(get_anonymously(&gateway, &format!("d/sub/?{prefix_query}")).status, 404);
    assert_eq!(get_anonymously(&gateway, &format!("?{container_query}")).status, 404);
    let enable_listings = "x-container-meta-web-listings: true\r\n";
    assert_eq!(gateway.send("POST", "s", enable_listings, b"").status, 204);

    let page = links(&get_anonymously(&gateway, &format!("d/?{prefix_query}")));
    assert!(page.iter().all(|link| !link.starts_with("../")), "{page:?}");
    let link = |page: &[String], prefix: &str| {
        page.iter().find(|link| link.starts_with(prefix)).unwrap().clone()
    };
    assert_eq!(get_anonymously(&gateway, &format!("d/{}", link(&page, "a?"))).body, b"d/a");
    let sub = format!("d/{}", link(&page, "sub/?"));
    let page = links(&get_anonymously(&gateway, &sub));
    assert_eq!(get_anonymously(&gateway, &format!("d/sub/{}", link(&page, "b?"))).body, b"d/sub/b");
    assert!(page.iter().any(|link| link.starts_with("../?")), "{page:?}");
    for above in ["", "above"] {
        assert_eq!(
            get_anonymously(&gateway, &format!("{above}?{prefix_query}")).status,
            401,
            "{above:?}"
        );
    }
    let page = links(&get_anonymously(&gateway, &format!("?{container_query}")));
    assert_eq!(get_anonymously(&gateway, &link(&page, "above?")).body, b"above");
}
