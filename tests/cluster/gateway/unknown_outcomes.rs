//! A write whose outcome is unknown is reported as such.

use super::{RawConnection, TestGateway};
use crate::harness::{Scene, eventually};
use rustix::process::Signal;
use std::time::Duration;

/// Long enough for two timeouts in a row: the commit's, and that of the query for its outcome.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(90);

/// The metadata node hangs from before the commit until all of the gateway's timeouts have expired.
#[test]
fn timed_out_commit_is_reported_as_unknown() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    let secret = scene.path("data").join("secret").display().to_string();
    let arguments: [&str; 9] = [
        "gateway",
        "--listen",
        "127.0.0.1:0",
        "--admin-listen",
        "127.0.0.1:0",
        "--meta",
        &gateway.admin,
        "--secret",
        &secret,
    ];
    let mut second_gateway = scene.daemon("gateway", &arguments.map(Into::into));
    let ready = second_gateway.ready();
    let address = ready["swift"].as_str().unwrap().strip_prefix("http://").unwrap();

    let mut connection = RawConnection::connect(address);
    let headers = "transfer-encoding: chunked\r\nexpect: 100-continue\r\n";
    connection.send(gateway.request_head("PUT", "c/o", headers));
    assert_eq!(connection.read_response_head().unwrap().0, 100);
    gateway.server.freeze();
    // The object is empty and has no chunks, so only its commit remains.
    connection.send("0\r\n\r\n");
    let response =
        eventually("the gateway responds", RESPONSE_TIMEOUT, || connection.try_read_response());
    let body = String::from_utf8(response.body).unwrap();
    assert!(
        response.status == 503 && body.contains("may have been made"),
        "{}: {body}",
        response.status
    );
    gateway.server.signal(Signal::CONT);

    // The commit that was in flight may be applied only now.
    eventually("HEAD has the same status before and after a listing", RESPONSE_TIMEOUT, || {
        let (head_status, listing) =
            (gateway.head_status("c/o"), gateway.send("GET", "c", "", b""));
        assert!(head_status == 200 || head_status == 404, "{head_status}");
        let expected: &[u8] = if head_status == 200 { b"o\n" } else { b"" };
        let is_stable = listing.status < 300 && gateway.head_status("c/o") == head_status;
        is_stable.then(|| assert_eq!(listing.body, expected))
    });
    gateway.assert_still_works();
}
