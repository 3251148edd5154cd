//! Large objects, and copies that take long.

use super::{Front, wire::Wire};
use crate::harness::Scene;

#[test]
fn segments_may_have_any_name_and_are_read_by_number() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    for name in ["plain", "Tom%20%26%20Jerry", "who%3F", "%2Froot"] {
        front.put(&format!("c/parts/{name}/1"), b"one ");
        front.put(&format!("c/parts/{name}/2"), b"two");
        let whole = format!("c/whole/{name}");
        let manifest = format!("x-object-manifest: c/parts/{name}/\r\n");
        assert_eq!(front.ask("PUT", &whole, &manifest, b"").status, 201, "{name}");
        assert_eq!(front.ask("GET", &whole, "", b"").body, b"one two", "{name}");
    }
    for manifest in ["c/parts/who?/", "c/a&b", "c//root"] {
        for from in ["", "x-copy-from: c/parts/plain/1\r\n"] {
            let headers = format!("x-object-manifest: {manifest}\r\n{from}");
            assert_eq!(front.ask("PUT", "c/refused", &headers, b"").status, 400, "{headers}");
        }
    }

    let manifest =
        br#"[{"path": "c/parts/plain/1"}, {"data": "YW5kIA=="}, {"path": "c/parts/plain/2"}]"#;
    assert_eq!(front.ask("PUT", "c/slo?multipart-manifest=put", "", manifest).status, 201);
    let part = |method: &str, number: &str, headers: &str| {
        let path = format!("c/slo?part-number={number}");
        let mut wire = Wire::to(&front.address);
        wire.send(front.request(method, &path, headers, b""));
        wire.reply_head().unwrap()
    };
    for method in ["GET", "HEAD"] {
        for (number, length, range) in
            [("1", "4", "bytes 0-3/11"), ("2", "4", "bytes 4-7/11"), ("3", "3", "bytes 8-10/11")]
        {
            let (status, headers) = part(method, number, "");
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
        assert_eq!(part(method, "4", "").0, 416);
        assert_eq!(part(method, "0", "").0, 400);
        assert_eq!(part(method, "1", "range: bytes=0-1\r\n").0, 400);
    }
    assert_eq!(front.ask("GET", "c/slo?part-number=2", "", b"").body, b"and ");
    // An ordinary object has no parts, and its upload cannot declare it a manifest.
    assert_eq!(front.ask("GET", "c/parts/plain/1?part-number=9", "", b"").body, b"one ");
    let copied = front.ask("PUT", "c/copied", "x-static-large-object: True\r\n", b"one and two");
    let said = String::from_utf8(copied.body).unwrap();
    assert!(copied.status == 400 && said.contains("multipart-manifest=put"), "{said}");
}

#[test]
fn a_copy_tells_its_source_and_that_it_is_under_way() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    assert_eq!(front.ask("PUT", "v", "x-versions-enabled: true\r\n", b"").status, 201);
    let stored = front.ask("PUT", "v/o", "", b"content");
    let copied = front.ask("COPY", "v/o", "destination: c/copy\r\n", b"");
    assert_eq!(copied.status, 201);
    let version = stored.header("x-object-version-id");
    assert!(
        version.is_some() && copied.header("x-copied-from-version-id") == version,
        "{copied:?}"
    );
    let copied = front.ask("COPY", "c/copy", "destination: c/again\r\n", b"");
    assert_eq!((copied.status, copied.header("x-copied-from-version-id")), (201, None));

    let patient = |from: &str| {
        let mut wire = Wire::to(&front.address);
        let headers = "destination: c/patient\r\nconnection: close\r\n";
        wire.send(front.request("COPY", &format!("{from}?heartbeat=on"), headers, b""));
        assert_eq!(wire.reply_head().unwrap().0, 202);
        String::from_utf8(wire.rest()).unwrap()
    };
    let said = patient("c/copy");
    assert!(said.contains("Response Status: 201 Created"), "{said}");
    assert_eq!(front.ask("GET", "c/patient", "", b"").body, b"content");
    let said = patient("c/missing");
    assert!(said.contains("Response Status: 404 Not Found"), "{said}");
}

#[test]
fn a_listing_by_path_keeps_to_its_markers_both_ways() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    for name in ["a/b/", "a/b/c", "a/b/d", "a/e", "a//x"] {
        front.put(&format!("c/{name}"), b"");
    }
    let listed = |query: &str| {
        let reply = front.ask("GET", &format!("c?path=a&{query}"), "", b"");
        String::from_utf8(reply.body).unwrap().replace('\n', " ")
    };
    assert_eq!((listed(""), listed("reverse=on")), ("a/b/ a/e ".into(), "a/e a/b/ ".into()));
    assert_eq!(listed("marker=a/b/c"), "a/e ");
    assert_eq!(listed("reverse=on&end_marker=a/b/c"), "a/e ");
    assert_eq!(listed("reverse=on&end_marker=a/b/"), "a/e ");
}
