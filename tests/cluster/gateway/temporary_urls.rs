//! Temporary URLs for all that is below a prefix.

use super::{
    Front,
    wire::{Reply, Wire},
};
use crate::harness::Scene;
use std::{
    io::Write,
    process::{Command, Stdio},
};

/// The key of the container.
const KEY: &str = "a key";

/// In the year 2100.
const EXPIRES: u64 = 4_102_444_800;

/// The query that opens what is below a prefix of the container `s`.
fn signed(prefix: &str) -> String {
    let mut openssl = Command::new("openssl")
        .args(["dgst", "-sha256", "-hmac", KEY])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let message = format!("GET\n{EXPIRES}\nprefix:/v1/AUTH_front/s/{prefix}");
    openssl.stdin.take().unwrap().write_all(message.as_bytes()).unwrap();
    let said = String::from_utf8(openssl.wait_with_output().unwrap().stdout).unwrap();
    let signature = said.split_whitespace().last().unwrap();
    format!("temp_url_sig={signature}&temp_url_expires={EXPIRES}&temp_url_prefix={prefix}")
}

/// The answer to a GET without a token.
#[track_caller]
fn open(front: &Front, path: &str) -> Reply {
    let mut wire = Wire::to(&front.address);
    wire.send(format!("GET /v1/AUTH_front/s/{path} HTTP/1.1\r\nhost: x\r\n\r\n"));
    wire.reply()
}

/// Where the links of a page lead.
#[track_caller]
fn links(page: &Reply) -> Vec<String> {
    let text = String::from_utf8_lossy(&page.body);
    assert_eq!(page.status, 200, "{text}");
    assert_eq!(page.header("content-type"), Some("text/html; charset=UTF-8"));
    // A browser shows it, and asks again when it comes back.
    assert_eq!((page.header("content-disposition"), page.header("expires")), (None, None));
    let hrefs = text.split("href=\"").skip(1).map(|rest| rest.split('"').next().unwrap());
    hrefs.map(|href| href.replace("&amp;", "&")).collect()
}

#[test]
fn a_prefix_that_is_signed_is_explored_by_its_links_and_nothing_above_it() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    let settings = format!("x-container-meta-temp-url-key: {KEY}\r\n");
    assert_eq!(front.ask("PUT", "s", &settings, b"").status, 201);
    for name in ["d/a", "d/sub/b", "above"] {
        front.put(&format!("s/{name}"), name.as_bytes());
    }
    let marker = "content-type: application/directory\r\n";
    assert_eq!(front.ask("PUT", "s/d/", marker, b"").status, 201);

    let (below, all) = (signed("d/"), signed(""));
    // The owner says whether the container is listed.
    assert_eq!(open(&front, &format!("d/?{below}")).body, b"");
    assert_eq!(open(&front, &format!("d/sub/?{below}")).status, 404);
    assert_eq!(open(&front, &format!("?{all}")).status, 404);
    let listed = "x-container-meta-web-listings: true\r\n";
    assert_eq!(front.ask("POST", "s", listed, b"").status, 204);

    let page = links(&open(&front, &format!("d/?{below}")));
    assert!(page.iter().all(|link| !link.starts_with("../")), "{page:?}");
    let link = |page: &[String], begin: &str| {
        page.iter().find(|link| link.starts_with(begin)).unwrap().clone()
    };
    assert_eq!(open(&front, &format!("d/{}", link(&page, "a?"))).body, b"d/a");
    let sub = format!("d/{}", link(&page, "sub/?"));
    let page = links(&open(&front, &sub));
    assert_eq!(open(&front, &format!("d/sub/{}", link(&page, "b?"))).body, b"d/sub/b");
    assert!(page.iter().any(|link| link.starts_with("../?")), "{page:?}");
    for above in ["", "above"] {
        assert_eq!(open(&front, &format!("{above}?{below}")).status, 401, "{above:?}");
    }
    let page = links(&open(&front, &format!("?{all}")));
    assert_eq!(open(&front, &link(&page, "above?")).body, b"above");
}
