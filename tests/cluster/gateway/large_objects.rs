//! Swift's large objects, server-side copies, and listings by path.

use super::{TestGateway, raw_http::RawConnection};
use crate::harness::Scene;

#[test]
fn segments_may_have_any_name_and_are_read_by_number() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    for name in ["plain", "Tom%20%26%20Jerry", "who%3F", "%2Froot"] {
        gateway.put(&format!("c/parts/{name}/1"), b"one ");
        gateway.put(&format!("c/parts/{name}/2"), b"two");
        let manifest_path = format!("c/whole/{name}");
        let manifest = format!("x-object-manifest: c/parts/{name}/\r\n");
        assert_eq!(gateway.send("PUT", &manifest_path, &manifest, b"").status, 201, "{name}");
        assert_eq!(gateway.send("GET", &manifest_path, "", b"").body, b"one two", "{name}");
    }
    for manifest in ["c/parts/who?/", "c/a&b", "c//root"] {
        for from in ["", "x-copy-from: c/parts/plain/1\r\n"] {
            let headers = format!("x-object-manifest: {manifest}\r\n{from}");
            assert_eq!(gateway.send("PUT", "c/refused", &headers, b"").status, 400, "{headers}");
        }
    }

    let manifest =
        br#"[{"path": "c/parts/plain/1"}, {"data": "YW5kIA=="}, {"path": "c/parts/plain/2"}]"#;
    assert_eq!(gateway.send("PUT", "c/slo?multipart-manifest=put", "", manifest).status, 201);
    let get_part = |method: &str, number: &str, headers: &str| {
        let path = format!("c/slo?part-number={number}");
        let mut connection = RawConnection::connect(&gateway.address);
        connection.send(gateway.request(method, &path, headers, b""));
        connection.read_response_head().unwrap()
    };
    for method in ["GET", "HEAD"] {
        for (number, length, range) in
            [("1", "4", "bytes 0-3/11"), ("2", "4", "bytes 4-7/11"), ("3", "3", "bytes 8-10/11")]
        {
            let (status, headers) = get_part(method, number, "");
            let header = |name: &str| {
                headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
            };
            assert_eq!(status, 206, "{method} {number}");
            assert_eq!(header("x-parts-count"), Some("3"));
            assert_eq!(
                (header("content-length"), header("content-range")),
                (Some(length), Some(range))
            );
        }
        assert_eq!(get_part(method, "4", "").0, 416);
        assert_eq!(get_part(method, "0", "").0, 400);
        assert_eq!(get_part(method, "1", "range: bytes=0-1\r\n").0, 400);
    }
    assert_eq!(gateway.send("GET", "c/slo?part-number=2", "", b"").body, b"and ");
    // An ordinary object has no parts, and its upload cannot declare it a manifest.
    assert_eq!(gateway.send("GET", "c/parts/plain/1?part-number=9", "", b"").body, b"one ");
    let copied = gateway.send("PUT", "c/copied", "x-static-large-object: True\r\n", b"one and two");
    let body = String::from_utf8(copied.body).unwrap();
    assert!(copied.status == 400 && body.contains("multipart-manifest=put"), "{body}");
}

#[test]
fn copy_reports_its_source_version_and_sends_heartbeats() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    assert_eq!(gateway.send("PUT", "v", "x-versions-enabled: true\r\n", b"").status, 201);
    let stored = gateway.send("PUT", "v/o", "", b"content");
    let copied = gateway.send("COPY", "v/o", "destination: c/copy\r\n", b"");
    assert_eq!(copied.status, 201);
    let version = stored.header("x-object-version-id");
    assert!(
        version.is_some() && copied.header("x-copied-from-version-id") == version,
        "{copied:?}"
    );
    let copied = gateway.send("COPY", "c/copy", "destination: c/again\r\n", b"");
    assert_eq!((copied.status, copied.header("x-copied-from-version-id")), (201, None));

    let copy_with_heartbeat = |from: &str| {
        let mut connection = RawConnection::connect(&gateway.address);
        let headers = "destination: c/patient\r\nconnection: close\r\n";
        connection.send(gateway.request("COPY", &format!("{from}?heartbeat=on"), headers, b""));
        assert_eq!(connection.read_response_head().unwrap().0, 202);
        String::from_utf8(connection.read_until_closed()).unwrap()
    };
    let body = copy_with_heartbeat("c/copy");
    assert!(body.contains("Response Status: 201 Created"), "{body}");
    assert_eq!(gateway.send("GET", "c/patient", "", b"").body, b"content");
    let body = copy_with_heartbeat("c/missing");
    assert!(body.contains("Response Status: 404 Not Found"), "{body}");
}

#[test]
fn listing_by_path_respects_markers_in_both_directions() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    for name in ["a/b/", "a/b/c", "a/b/d", "a/e", "a//x"] {
        gateway.put(&format!("c/{name}"), b"");
    }
    let list_names = |query: &str| {
        let response = gateway.send("GET", &format!("c?path=a&{query}"), "", b"");
        String::from_utf8(response.body).unwrap().replace('\n', " ")
    };
    assert_eq!(
        (list_names(""), list_names("reverse=on")),
        ("a/b/ a/e ".into(), "a/e a/b/ ".into())
    );
    assert_eq!(list_names("marker=a/b/c"), "a/e ");
    assert_eq!(list_names("reverse=on&end_marker=a/b/c"), "a/e ");
    assert_eq!(list_names("reverse=on&end_marker=a/b/"), "a/e ");
}
