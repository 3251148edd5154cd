//! Answers to uploads that are refused before all of them came, as clients get them that send a
//! whole body before they read.

use super::{Front, Wire};
use crate::harness::{Scene, content};
use std::{
    io::Write,
    process::{Command, Stdio},
};

/// More than fits between client and server.
const BODY_BYTES: usize = 10_000_000;

/// How often each is tried: whether a status is lost is a race.
const ROUNDS: usize = 8;

/// Of a token that no gateway gave.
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
    let said = openssl.wait_with_output().unwrap().stdout;
    String::from_utf8(said).unwrap().trim().rsplit(' ').next().unwrap().to_owned()
}

/// A form that may bring files of 1000 bytes, and brings a larger one.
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

fn the_status_arrives_after_the_whole_body_was_sent(front: &Front) {
    let body = content(1, BODY_BYTES);
    front.put("c/there", b"");
    assert_eq!(front.ask("POST", "", "x-account-meta-temp-url-key: secret\r\n", b"").status, 204);
    let form = form(&body);
    let (length, chunked) =
        (format!("content-length: {BODY_BYTES}\r\n"), "transfer-encoding: chunked\r\n");
    let chunk = [format!("{BODY_BYTES:x}\r\n").as_bytes(), &body, b"\r\n0\r\n\r\n"].concat();
    let open = |line: &str, headers: &str| {
        format!("{line} HTTP/1.1\r\nhost: {}\r\n{headers}\r\n", front.address).into_bytes()
    };
    let signed = "temp_url_sig=0000000000000000000000000000000000000000&temp_url_expires=1";
    let of_form = format!(
        "content-type: multipart/form-data; boundary=x\r\ncontent-length: {}\r\n",
        form.len()
    );
    let table: [(&str, Vec<u8>, &[u8], u16); 8] = [
        ("no token", open("PUT /v1/AUTH_front/c/o", &length), &body, 401),
        (
            "a wrong token",
            open("PUT /v1/AUTH_front/c/o", &format!("{WRONG_TOKEN}{length}")),
            &body,
            401,
        ),
        ("no container", front.head("PUT", "nowhere/o", &length), &body, 404),
        ("no container, chunked", front.head("PUT", "nowhere/o", chunked), &chunk, 404),
        (
            "what is there",
            front.head("PUT", "c/there", &format!("if-none-match: *\r\n{length}")),
            &body,
            412,
        ),
        ("a form too large", open("POST /v1/AUTH_front/c/f", &of_form), &form, 400),
        (
            "an expired temporary URL",
            open(&format!("PUT /v1/AUTH_front/c/o?{signed}"), &length),
            &body,
            401,
        ),
        // A client that asks whether to go on, and does not wait to be told.
        (
            "unasked",
            front.head("PUT", "nowhere/o", &format!("expect: 100-continue\r\n{length}")),
            &body,
            404,
        ),
    ];
    for (what, head, body, status) in table {
        for round in 0..ROUNDS {
            let mut wire = Wire::to(&front.address);
            let sent = wire.try_send(&head).and_then(|()| wire.try_send(body));
            assert!(sent.is_ok(), "{what}, round {round}: {sent:?}");
            let reply = wire.reply();
            assert_eq!(reply.status, status, "{what}, round {round}");
            assert_eq!(reply.header("connection"), Some("close"), "{what}, round {round}");
            assert_eq!(wire.rest(), b"", "{what}, round {round}");
        }
    }
}

/// Requests that the parser of HTTP refuses, so that nobody knows where they end.
fn the_status_of_a_request_that_is_not_understood_arrives_too(front: &Front) {
    let body = content(3, BODY_BYTES);
    let length = format!("content-length: {BODY_BYTES}\r\n");
    let accented = front.head("PUT", "c/o", &format!("x-object-meta-clé: v\r\n{length}"));
    // More than the parser's buffer can grow to.
    let long = format!("x-object-meta-a: {}\r\n{length}", "v".repeat(2_000_000));
    // The parser finds this one behind another, in what it has read before.
    let healthy = format!("GET /healthcheck HTTP/1.1\r\nhost: {}\r\n\r\n", front.address);
    let second = [healthy.as_bytes(), &front.head("PUT", "c/a<b", &length)].concat();
    let table: [(&str, Vec<u8>, &[u16]); 4] = [
        ("a path that is not escaped", front.head("PUT", "c/a<b", &length), &[400]),
        ("a header that is not ASCII", accented, &[400]),
        ("a head too large", front.head("PUT", "c/o", &long), &[431]),
        ("the second request", second, &[200, 400]),
    ];
    for (what, head, statuses) in table {
        for round in 0..ROUNDS {
            let mut wire = Wire::to(&front.address);
            let sent = wire.try_send(&head).and_then(|()| wire.try_send(&body));
            assert!(sent.is_ok(), "{what}, round {round}: {sent:?}");
            for &status in statuses {
                assert_eq!(wire.reply().status, status, "{what}, round {round}");
            }
            assert_eq!(wire.rest(), b"", "{what}, round {round}");
        }
    }
}

/// A refused upload with a small body keeps its connection.
fn a_small_body_is_read_and_the_connection_goes_on(front: &Front) {
    let mut wire = Wire::to(&front.address);
    for _ in 0..ROUNDS {
        wire.send(front.head("PUT", "nowhere/o", "content-length: 50000\r\n"));
        // Most clients send head and body apart.
        wire.send(content(2, 50_000));
        let reply = wire.reply();
        assert_eq!((reply.status, reply.header("connection")), (404, None));
    }
}

#[test]
fn a_refusal_is_heard_by_clients_that_send_everything_first() {
    let scene = Scene::new();
    let front = Front::start(&scene, &[]);
    the_status_arrives_after_the_whole_body_was_sent(&front);
    the_status_of_a_request_that_is_not_understood_arrives_too(&front);
    a_small_body_is_read_and_the_connection_goes_on(&front);
    front.still_serves();
}
