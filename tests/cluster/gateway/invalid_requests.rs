//! Invalid requests get the right error status. They never hang, crash the server or leave data behind.

use super::{RawConnection, TestGateway};
use crate::harness::{Scene, seeded_bytes};

/// Bytes of a request head that never ends: more than fit into the socket buffers.
const HEAD_BYTES: usize = 32_000_000;

/// Sends bytes and returns the status of each response. At least `min_responses` responses must arrive.
fn statuses(gateway: &TestGateway, bytes: &[u8], min_responses: usize) -> Vec<u16> {
    let mut connection = RawConnection::connect(&gateway.address);
    connection.send(bytes);
    let mut statuses = Vec::new();
    loop {
        // All expected responses have arrived, so the client closes its half of the connection.
        if statuses.len() == min_responses {
            connection.shutdown_write();
        }
        let Some(response) = connection.read_response_or_eof() else { break };
        assert!(response.body.len() < 10_000);
        statuses.push(response.status);
    }

    statuses
}

/// Requests that are not valid HTTP, or are ambiguous.
fn malformed_http_is_rejected(gateway: &TestGateway) {
    let chunks = gateway.chunk_count();
    let (token, long) = (&gateway.token, "x".repeat(70_000));
    let put = |headers: &str, body: &str| {
        let head =
            format!("PUT /v1/AUTH_front/c/bad HTTP/1.1\r\nhost: x\r\nx-auth-token: {token}\r\n");
        format!("{head}{headers}\r\n{body}").into_bytes()
    };
    let get = |line: &str, headers: &str| {
        format!("{line}\r\nhost: x\r\nx-auth-token: {token}\r\n{headers}\r\n").into_bytes()
    };
    let health_check = "GET /healthcheck HTTP/1.1";
    let many_headers: String = (0..300).map(|n| format!("x-{n}: v\r\n")).collect();
    let cases: Vec<(&str, Vec<u8>, &[u16])> = vec![
        ("nothing", b"".to_vec(), &[]),
        ("empty lines", b"\r\n\r\n\r\n".to_vec(), &[]),
        ("words", b"what do you want\r\n\r\n".to_vec(), &[400]),
        ("bytes", seeded_bytes(1, 1000), &[400]),
        ("NULs", vec![0; 1000], &[400]),
        ("no version", get("GET /healthcheck", ""), &[400]),
        ("an unknown version", get("GET /healthcheck HTTP/9.9", ""), &[400]),
        ("another protocol", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), &[]),
        ("a malformed method", get("G(T /healthcheck HTTP/1.1", ""), &[400]),
        ("an unknown method", get("BREW /v1/AUTH_front/c HTTP/1.1", ""), &[405]),
        ("a space in a path", get("GET /v1/AUTH_front/c/a b HTTP/1.1", ""), &[400]),
        ("a NUL in a path", get("GET /v1/AUTH_front/c/a\0b HTTP/1.1", ""), &[400]),
        ("a long path", get(&format!("GET /{long} HTTP/1.1"), ""), &[431]),
        ("a long header", get(health_check, &format!("x: {long}\r\n")), &[431]),
        ("many headers", get(health_check, &many_headers), &[431]),
        ("a header without a name", get(health_check, ": x\r\n"), &[400]),
        ("a name with a space", get(health_check, "x y: z\r\n"), &[400]),
        ("a space before a colon", get(health_check, "x : z\r\n"), &[400]),
        ("a NUL in a header", get(health_check, "x: a\0b\r\n"), &[400]),
        ("a folded header", get(health_check, "x: a\r\n b\r\n"), &[400]),
        ("the star", get("OPTIONS * HTTP/1.1", ""), &[404]),
        ("a tunnel", get("CONNECT x:80 HTTP/1.1", ""), &[404]),
        ("a whole URL", get("GET http://x/healthcheck HTTP/1.1", ""), &[200]),
        ("an old version", b"GET /healthcheck HTTP/1.0\r\n\r\n".to_vec(), &[200]),
        (
            "two pipelined requests",
            [get(health_check, ""), get(health_check, "")].concat(),
            &[200, 200],
        ),
        (
            "a request after a malformed one",
            [get(health_check, ""), b"nonsense\r\n\r\n".to_vec(), get(health_check, "")].concat(),
            &[200, 400],
        ),
        // The length of the body.
        ("an empty length", put("content-length: \r\n", "abc"), &[400]),
        ("a negative length", put("content-length: -1\r\n", "abc"), &[400]),
        ("a length with a sign", put("content-length: +3\r\n", "abc"), &[400]),
        ("a length that is not a number", put("content-length: three\r\n", "abc"), &[400]),
        ("a length in hex", put("content-length: 0x3\r\n", "abc"), &[400]),
        ("two lengths", put("content-length: 3\r\ncontent-length: 4\r\n", "abcd"), &[400]),
        ("two lengths in one", put("content-length: 3, 4\r\n", "abcd"), &[400]),
        (
            "a length that overflows u64",
            put("content-length: 18446744073709551616\r\n", "abc"),
            &[400],
        ),
        ("a length of u64::MAX", put("content-length: 18446744073709551615\r\n", "a"), &[431]),
        (
            "a length above the maximum object size",
            put("content-length: 5368709123\r\n", "abc"),
            &[413],
        ),
        ("no length", put("", ""), &[411]),
        ("another coding", put("transfer-encoding: gzip\r\n", "abc"), &[400]),
        ("an unknown coding", put("transfer-encoding: what\r\n", "abc"), &[400]),
        ("chunked, not last", put("transfer-encoding: chunked, gzip\r\n", "0\r\n\r\n"), &[400]),
        ("no size of a chunk", put("transfer-encoding: chunked\r\n", "zz\r\nabc\r\n"), &[499]),
        (
            "a negative chunk",
            put("transfer-encoding: chunked\r\n", "-3\r\nabc\r\n0\r\n\r\n"),
            &[499],
        ),
        (
            "a chunk size that overflows u64",
            put("transfer-encoding: chunked\r\n", "fffffffffffffffff\r\nabc\r\n"),
            &[499],
        ),
        (
            "a chunk that is longer than its size",
            put("transfer-encoding: chunked\r\n", "3\r\nabcdef\r\n0\r\n\r\n"),
            &[499],
        ),
    ];
    for (case, bytes, expected) in cases {
        assert_eq!(statuses(gateway, &bytes, expected.len()), expected, "{case}");
    }
    // Clients that stop sending within the body, and then read the response.
    for (case, bytes, expected) in [
        ("a body too short", put("content-length: 10\r\n", "abc"), 499),
        ("half a chunk", put("transfer-encoding: chunked\r\n", "a\r\nabc"), 499),
        ("no last chunk", put("transfer-encoding: chunked\r\n", "3\r\nabc\r\n"), 499),
    ] {
        assert_eq!(statuses(gateway, &bytes, 0), [expected], "{case}");
    }
    assert_eq!(gateway.head_status("c/bad"), 404);
    crate::harness::eventually(
        "the chunks of the failed uploads are deleted",
        super::TIMEOUT,
        || (gateway.chunk_count() == chunks).then_some(()),
    );

    // An endless request head is rejected before it ends.
    let mut connection = RawConnection::connect(&gateway.address);
    connection.send("GET /healthcheck HTTP/1.1\r\n");
    let line = format!("x-more: {}\r\n", "x".repeat(8000));
    connection.send(line.repeat(HEAD_BYTES / line.len()));
    assert_eq!(connection.read_response().status, 431);
    gateway.assert_still_works();
}

/// If a request declares its length in two ways, its body must not be parsed as another request.
fn request_smuggling_fails(gateway: &TestGateway) {
    gateway.put("c/kept", b"kept");
    let smuggled_request = String::from_utf8(gateway.request("DELETE", "c/kept", "", b"")).unwrap();
    let length = smuggled_request.len() + 5;
    for headers in [
        format!("content-length: {length}\r\ntransfer-encoding: chunked\r\n"),
        format!("transfer-encoding: chunked\r\ncontent-length: {length}\r\n"),
        format!("content-length: {length}\r\ntransfer-encoding: xchunked\r\n"),
        format!("content-length: {length}\r\ntransfer-encoding : chunked\r\n"),
        format!("content-length: 0\r\ncontent-length: {length}\r\n"),
    ] {
        let mut bytes = gateway.request_head("PUT", "c/outer", &headers);
        bytes.extend(format!("0\r\n\r\n{smuggled_request}").bytes());
        let actual = statuses(gateway, &bytes, 1);
        assert!(actual.len() == 1 && [201, 400].contains(&actual[0]), "{headers}: {actual:?}");
        assert_eq!(gateway.send("GET", "c/kept", "", b"").body, b"kept", "{headers}");
    }
    // After an early response, no part of the unread body is parsed as a request.
    let mut bytes =
        gateway.request_head("PUT", "nowhere/o", &format!("content-length: {length}\r\n"));
    bytes.extend(format!("12345{smuggled_request}").bytes());
    assert_eq!(statuses(gateway, &bytes, 1), [404]);
    assert_eq!(gateway.send("GET", "c/kept", "", b"").body, b"kept");
    gateway.assert_still_works();
}

/// Valid HTTP requests that are invalid for Swift.
fn invalid_swift_requests_get_the_same_status_as_in_swift(gateway: &TestGateway) {
    gateway.put("c/o", b"0123456789");
    let long = |n: usize| "x".repeat(n);
    let cases = [
        // Names.
        ("GET", "c/%00".to_owned(), String::new(), 412),
        ("GET", "c%00".to_owned(), String::new(), 412),
        ("GET", "c/%ff%fe".to_owned(), String::new(), 412),
        ("PUT", "c/%ff".to_owned(), String::new(), 412),
        ("PUT", "%c0%af".to_owned(), String::new(), 412),
        ("PUT", format!("c/{}", long(1025)), String::new(), 400),
        ("PUT", format!("c/{}", "%41".repeat(1025)), String::new(), 400),
        ("PUT", format!("c/{}", "%41".repeat(1024)), String::new(), 201),
        ("PUT", long(257), String::new(), 400),
        ("PUT", "a%2fb".to_owned(), String::new(), 404),
        ("GET", "c/%".to_owned(), String::new(), 404),
        ("GET", "c/%4".to_owned(), String::new(), 404),
        ("GET", "c?prefix=%ff".to_owned(), String::new(), 412),
        ("GET", "c?limit=10001".to_owned(), String::new(), 412),
        ("GET", "c?limit=99999999999999999999".to_owned(), String::new(), 412),
        ("GET", "c?limit=-1".to_owned(), String::new(), 200),
        ("GET", format!("c?{}", "a=b&".repeat(10_000)), String::new(), 200),
        ("GET", "c".to_owned(), "accept: image/png\r\n".to_owned(), 406),
        ("GET", "c".to_owned(), "accept: nonsense\r\n".to_owned(), 400),
        // Ranges and dates.
        ("GET", "c/o".to_owned(), "range: bytes=abc\r\n".to_owned(), 200),
        ("GET", "c/o".to_owned(), "range: bytes=5-4\r\n".to_owned(), 200),
        ("GET", "c/o".to_owned(), "range: lines=1-2\r\n".to_owned(), 200),
        ("GET", "c/o".to_owned(), "range: bytes=10-\r\n".to_owned(), 416),
        ("GET", "c/o".to_owned(), "range: bytes=-0\r\n".to_owned(), 416),
        ("GET", "c/o".to_owned(), format!("range: bytes={}\r\n", "0-1,".repeat(900) + "0-1"), 416),
        ("GET", "c/o".to_owned(), "range: bytes=99999999999999999999-\r\n".to_owned(), 416),
        ("GET", "c/o".to_owned(), "if-modified-since: yesterday\r\n".to_owned(), 200),
        ("GET", "c/o".to_owned(), "if-unmodified-since: 99:99\r\n".to_owned(), 200),
        (
            "GET",
            "c/o".to_owned(),
            "if-unmodified-since: Mon, 01 Jan 1900 00:00:00 GMT\r\n".to_owned(),
            412,
        ),
        (
            "GET",
            "c/o".to_owned(),
            "if-modified-since: Fri, 31 Dec 9999 23:59:59 GMT\r\n".to_owned(),
            304,
        ),
        ("PUT", "c/d".to_owned(), "x-delete-at: soon\r\n".to_owned(), 400),
        ("PUT", "c/d".to_owned(), "x-delete-at: 1\r\n".to_owned(), 400),
        ("PUT", "c/d".to_owned(), "x-delete-at: 99999999999999999999\r\n".to_owned(), 201),
        ("PUT", "c/d".to_owned(), "x-delete-after: -1\r\n".to_owned(), 400),
        ("PUT", "c/d".to_owned(), "x-delete-after: 18446744073709551615\r\n".to_owned(), 201),
        // Headers that describe an object.
        ("PUT", "c/e".to_owned(), "etag: nonsense\r\n".to_owned(), 422),
        ("PUT", "c/e".to_owned(), "etag: 00000000000000000000000000000000\r\n".to_owned(), 422),
        ("PUT", "c/e".to_owned(), "if-none-match: abc\r\n".to_owned(), 400),
        ("PUT", "c/o".to_owned(), "if-none-match: *\r\n".to_owned(), 412),
        ("PUT", "c/e".to_owned(), "x-copy-from: nowhere\r\n".to_owned(), 412),
        ("PUT", "c/e".to_owned(), "x-copy-from: /c/%ff\r\n".to_owned(), 412),
        ("COPY", "c/o".to_owned(), String::new(), 412),
        ("COPY", "c/o".to_owned(), "destination: nowhere\r\n".to_owned(), 412),
        ("PUT", "c/e".to_owned(), format!("x-object-meta-a: {}\r\n", long(257)), 400),
        ("PUT", "c/e".to_owned(), format!("x-object-meta-{}: v\r\n", long(129)), 400),
        ("PUT", "c/e".to_owned(), format!("x-whatever: {}\r\n", long(8193)), 400),
        ("PUT", "c/e".to_owned(), "x-object-manifest: nowhere\r\n".to_owned(), 400),
        ("PUT", "c/e".to_owned(), "x-symlink-target: nowhere\r\n".to_owned(), 412),
        ("PUT", "c/e?multipart-manifest=put".to_owned(), String::new(), 400),
        ("POST", "c".to_owned(), "x-container-read: .r:-,\r\n".to_owned(), 400),
        ("PUT", "c/e?extract-archive=zip".to_owned(), String::new(), 400),
        // Unknown containers, paths and methods.
        ("PUT", "nowhere/o".to_owned(), String::new(), 404),
        ("GET", "nowhere".to_owned(), String::new(), 404),
        ("GET", "../../etc/passwd".to_owned(), String::new(), 404),
        ("BREW", "c/o".to_owned(), String::new(), 405),
    ];
    // All requests share a connection, to check that no error breaks the next request.
    let mut connection = RawConnection::connect(&gateway.address);
    for (method, path, headers, status) in cases {
        connection.send(gateway.request(method, &path, &headers, b""));
        let response = connection.read_response();
        let case: String = format!("{method} {path} {headers}").chars().take(100).collect();
        let body = String::from_utf8_lossy(&response.body);
        assert_eq!(response.status, status, "{case}: {body}");
        assert!(response.header("x-trans-id").is_some(), "{case}");
        if response.header("connection") == Some("close") {
            connection = RawConnection::connect(&gateway.address);
        }
    }
    // Paths and headers that are not UTF-8.
    for (path, status) in [
        (&b"c/\xff\xfe"[..], 400),
        (b"c/\xc3\xa9", 404),
        (b"c?prefix=\xff", 400),
        (b"c?prefix=\xc3\xa9", 204),
    ] {
        let mut bytes = b"GET /v1/AUTH_front/".to_vec();
        bytes.extend_from_slice(path);
        let head = format!(" HTTP/1.1\r\nhost: x\r\nx-auth-token: {}\r\n\r\n", gateway.token);
        bytes.extend(head.bytes());
        assert_eq!(statuses(gateway, &bytes, 1), [status], "{}", String::from_utf8_lossy(path));
    }
    for (method, name, status) in [
        ("PUT", "x-object-meta-odd", 201),
        ("PUT", "content-type", 400),
        ("PUT", "content-encoding", 400),
        ("PUT", "x-copy-from", 400),
        ("PUT", "x-delete-at", 400),
        ("PUT", "etag", 422),
        ("PUT", "if-none-match", 400),
        ("PUT", "transfer-encoding", 400),
        ("GET", "range", 200),
        ("GET", "if-match", 412),
        ("GET", "if-range", 200),
        ("GET", "host", 200),
        ("GET", "origin", 200),
        ("GET", "x-service-token", 200),
        ("COPY", "destination", 400),
    ] {
        let mut bytes = gateway.request_head(method, "c/odd", "content-length: 0\r\n");
        bytes.truncate(bytes.len() - 2);
        bytes.extend(name.bytes().chain(*b": \xff\xfe\r\n\r\n"));
        assert_eq!(statuses(gateway, &bytes, 1), [status], "{name}");
    }
    gateway.assert_still_works();
}

#[test]
fn invalid_requests_are_rejected() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    malformed_http_is_rejected(&gateway);
    request_smuggling_fails(&gateway);
    invalid_swift_requests_get_the_same_status_as_in_swift(&gateway);
}
