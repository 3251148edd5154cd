//! An upload may be rejected before its body has arrived. Clients that send the whole body before they read must still
//! receive the response.

use super::{RawConnection, TestGateway};
use crate::harness::{Scene, seeded_bytes};
use std::{
    io::Write,
    process::{Command, Stdio},
};

/// More than fits into the socket buffers.
const BODY_BYTES: usize = 10_000_000;

/// Attempts for each case, because losing the response depends on a race.
const ROUNDS: usize = 8;

/// A header with a token that no gateway has issued.
const WRONG_TOKEN: &str = "x-auth-token: AUTH_tk00\r\n";

/// An HMAC in hexadecimal digits.
fn hmac(key: &str, message: &str) -> String {
    let mut openssl = Command::new("openssl")
        .args(["dgst", "-sha256", "-hmac", key])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("openssl signs forms: install it");
    openssl.stdin.take().unwrap().write_all(message.as_bytes()).unwrap();
    let digest = openssl.wait_with_output().unwrap().stdout;
    String::from_utf8(digest).unwrap().trim().rsplit(' ').next().unwrap().to_owned()
}

/// A form upload that is signed for files of up to 1000 bytes, and contains a larger one.
fn form(file: &[u8]) -> Vec<u8> {
    let expires = 4_000_000_000_u64;
    let signature = hmac("secret", &format!("/v1/AUTH_front/c/f\n\n1000\n1\n{expires}"));
    let mut form = Vec::new();
    for (name, value) in [
        ("max_file_size", "1000"),
        ("max_file_count", "1"),
        ("expires", &expires.to_string()),
        ("signature", &signature),
    ] {
        let head = format!("--x\r\ncontent-disposition: form-data; name=\"{name}\"\r\n\r\n");
        form.extend(format!("{head}{value}\r\n").bytes());
    }
    let head = "--x\r\ncontent-disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n";
    form.extend(head.bytes());
    form.extend_from_slice(file);
    form.extend(b"\r\n--x--\r\n");
    form
}

fn the_status_arrives_after_the_whole_body_was_sent(gateway: &TestGateway) {
    let body = seeded_bytes(1, BODY_BYTES);
    gateway.put("c/there", b"");
    assert_eq!(
        gateway.send("POST", "", "x-account-meta-temp-url-key: secret\r\n", b"").status,
        204
    );
    let form = form(&body);
    let (length, chunked) =
        (format!("content-length: {BODY_BYTES}\r\n"), "transfer-encoding: chunked\r\n");
    let chunk = [format!("{BODY_BYTES:x}\r\n").as_bytes(), &body, b"\r\n0\r\n\r\n"].concat();
    let raw_head = |line: &str, headers: &str| {
        format!("{line} HTTP/1.1\r\nhost: {}\r\n{headers}\r\n", gateway.address).into_bytes()
    };
    let signed = "temp_url_sig=0000000000000000000000000000000000000000&temp_url_expires=1";
    let form_headers = format!(
        "content-type: multipart/form-data; boundary=x\r\ncontent-length: {}\r\n",
        form.len()
    );
    let cases: [(&str, Vec<u8>, &[u8], u16); 8] = [
        ("no token", raw_head("PUT /v1/AUTH_front/c/o", &length), &body, 401),
        (
            "a wrong token",
            raw_head("PUT /v1/AUTH_front/c/o", &format!("{WRONG_TOKEN}{length}")),
            &body,
            401,
        ),
        ("no container", gateway.request_head("PUT", "nowhere/o", &length), &body, 404),
        ("no container, chunked", gateway.request_head("PUT", "nowhere/o", chunked), &chunk, 404),
        (
            "an existing object",
            gateway.request_head("PUT", "c/there", &format!("if-none-match: *\r\n{length}")),
            &body,
            412,
        ),
        ("a form too large", raw_head("POST /v1/AUTH_front/c/f", &form_headers), &form, 400),
        (
            "an expired temporary URL",
            raw_head(&format!("PUT /v1/AUTH_front/c/o?{signed}"), &length),
            &body,
            401,
        ),
        // The client sends `Expect: 100-continue`, but sends the body without waiting for `100 Continue`.
        (
            "unasked",
            gateway.request_head("PUT", "nowhere/o", &format!("expect: 100-continue\r\n{length}")),
            &body,
            404,
        ),
    ];
    for (case, head, body, status) in cases {
        for round in 0..ROUNDS {
            let mut connection = RawConnection::connect(&gateway.address);
            let sent = connection.try_send(&head).and_then(|()| connection.try_send(body));
            assert!(sent.is_ok(), "{case}, round {round}: {sent:?}");
            let response = connection.read_response();
            assert_eq!(response.status, status, "{case}, round {round}");
            assert_eq!(response.header("connection"), Some("close"), "{case}, round {round}");
            assert_eq!(connection.read_until_closed(), b"", "{case}, round {round}");
        }
    }
}

/// Requests that the HTTP parser rejects, so the length of their body is unknown.
fn the_status_of_a_malformed_request_arrives_too(gateway: &TestGateway) {
    let body = seeded_bytes(3, BODY_BYTES);
    let length = format!("content-length: {BODY_BYTES}\r\n");
    let accented = gateway.request_head("PUT", "c/o", &format!("x-object-meta-clé: v\r\n{length}"));
    // More than the parser's buffer can grow to.
    let long = format!("x-object-meta-a: {}\r\n{length}", "v".repeat(2_000_000));
    // This request is pipelined behind another, so the parser already has it in its buffer.
    let health_check = format!("GET /healthcheck HTTP/1.1\r\nhost: {}\r\n\r\n", gateway.address);
    let second = [health_check.as_bytes(), &gateway.request_head("PUT", "c/a<b", &length)].concat();
    let cases: [(&str, Vec<u8>, &[u16]); 4] = [
        ("a path that is not escaped", gateway.request_head("PUT", "c/a<b", &length), &[400]),
        ("a header that is not ASCII", accented, &[400]),
        ("a head too large", gateway.request_head("PUT", "c/o", &long), &[431]),
        ("the second request", second, &[200, 400]),
    ];
    for (case, head, statuses) in cases {
        for round in 0..ROUNDS {
            let mut connection = RawConnection::connect(&gateway.address);
            let sent = connection.try_send(&head).and_then(|()| connection.try_send(&body));
            assert!(sent.is_ok(), "{case}, round {round}: {sent:?}");
            for &status in statuses {
                assert_eq!(connection.read_response().status, status, "{case}, round {round}");
            }
            assert_eq!(connection.read_until_closed(), b"", "{case}, round {round}");
        }
    }
}

/// A rejected upload with a small body keeps its connection.
fn small_body_is_discarded_and_the_connection_stays_open(gateway: &TestGateway) {
    let mut connection = RawConnection::connect(&gateway.address);
    for _ in 0..ROUNDS {
        connection.send(gateway.request_head("PUT", "nowhere/o", "content-length: 50000\r\n"));
        // Most clients send the head and the body separately.
        connection.send(seeded_bytes(2, 50_000));
        let response = connection.read_response();
        assert_eq!((response.status, response.header("connection")), (404, None));
    }
}

#[test]
fn early_error_reaches_clients_that_send_the_whole_body_first() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    the_status_arrives_after_the_whole_body_was_sent(&gateway);
    the_status_of_a_malformed_request_arrives_too(&gateway);
    small_body_is_discarded_and_the_connection_stays_open(&gateway);
    gateway.assert_still_works();
}
