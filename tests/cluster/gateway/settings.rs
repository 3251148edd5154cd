//! The gateway's rate limits, CDN address, access log and metrics.

use super::{RawConnection, TIMEOUT, TestGateway};
use crate::harness::{Scene, eventually, get};
use std::time::{Duration, Instant};

/// The gateway must be limited to four object writes and one container write per second.
fn writes_above_the_rate_are_delayed_and_then_rejected(gateway: &TestGateway) {
    const CONCURRENT_REQUESTS: usize = 100;
    const MIN_REJECTED: usize = 25;
    let started = Instant::now();
    for number in 0..9 {
        gateway.put(&format!("c/{number}"), b"");
    }
    assert!(started.elapsed() >= Duration::from_secs(2), "{:?}", started.elapsed());
    // Reads are not rate-limited.
    let delayed_count = || {
        let metrics = get(&gateway.admin, "/metrics").1;
        metrics
            .lines()
            .find_map(|line| line.strip_prefix("cairn_gateway_slowed_total ")?.parse::<u32>().ok())
    };
    let delayed_writes = delayed_count();
    for _ in 0..40 {
        assert_eq!(gateway.head_status("c/1"), 200);
    }
    assert_eq!(delayed_count(), delayed_writes);

    let mut waiting: Vec<_> = (0..CONCURRENT_REQUESTS)
        .map(|number| {
            let mut connection = RawConnection::connect(&gateway.address);
            connection.send(gateway.request("PUT", &format!("many{number}"), "", b""));
            connection
        })
        .collect();
    // One request per second proceeds. Those that would have to wait longer than a minute are rejected.
    let mut rejected = 0;
    eventually("requests that would wait too long are rejected", TIMEOUT, || {
        for response in waiting.iter_mut().filter_map(RawConnection::try_read_response) {
            if response.status != 201 {
                assert_eq!((response.status, &*response.body), (498, &b"Slow down"[..]));
                rejected += 1;
            }
        }
        (rejected >= MIN_REJECTED).then_some(())
    });
    assert!(rejected < CONCURRENT_REQUESTS - MIN_REJECTED, "most requests wait");
    eventually("the delayed requests are counted", TIMEOUT, || {
        (delayed_count() > delayed_writes).then_some(())
    });
}

#[test]
fn flags_set_the_cdn_address_and_the_rate_limits() {
    let scene = Scene::new();
    let listen = scene.free_address();
    let gateway = TestGateway::start(&scene, &["--cdn-listen", &listen]);
    requests_are_logged_and_counted(&gateway);
    gateway.put("c/page", b"for all");
    let login = |gateway: &TestGateway| {
        let mut connection = RawConnection::connect(&gateway.address);
        let address = &gateway.address;
        connection.send(format!(
            "GET /auth/v1.0 HTTP/1.1\r\nhost: {address}\r\nx-auth-user: front:tester\r\n\
             x-auth-key: testing\r\n\r\n"
        ));
        connection.read_response().header("x-cdn-management-url").map(str::to_owned)
    };
    assert_eq!(login(&gateway), Some(format!("http://{listen}/v1/AUTH_front")));
    let mut connection = RawConnection::connect(&listen);
    // A public container is served only by the CDN listener, never by the Swift listener.
    let anonymous_get = format!("GET /cdn/AUTH_front/c/page HTTP/1.1\r\nhost: {listen}\r\n\r\n");
    connection.send(&anonymous_get);
    assert_eq!(connection.read_response().status, 404);
    connection.send(format!(
        "PUT /v1/AUTH_front/c HTTP/1.1\r\nhost: {listen}\r\nx-auth-token: {}\r\n\
         x-cdn-enabled: True\r\ncontent-length: 0\r\n\r\n",
        gateway.token
    ));
    let response = connection.read_response();
    assert_eq!(response.status, 201);
    assert_eq!(response.header("x-cdn-uri"), Some(&*format!("http://{listen}/cdn/AUTH_front/c")));
    connection.send(&anonymous_get);
    let response = connection.read_response();
    assert_eq!((response.status, &*response.body), (200, &b"for all"[..]));
    let mut swift_connection = RawConnection::connect(&gateway.address);
    swift_connection.send(&anonymous_get);
    assert_eq!(swift_connection.read_response().status, 404);

    let mut gateway = gateway;
    assert_eq!(gateway.server.stop().code(), Some(0));
    let rates = ["--object-rate", "4", "--bucket-rate", "1"];
    let mut gateway =
        TestGateway::restart(&scene, &[&["--cdn-listen", "none"], &rates[..]].concat());
    assert_eq!(login(&gateway), None);
    assert!(RawConnection::try_connect(&listen).is_err());
    writes_above_the_rate_are_delayed_and_then_rejected(&gateway);
    assert_eq!(gateway.server.stop().code(), Some(0));
    let gateway = TestGateway::restart(&scene, &["--cdn-url", "https://public.example/"]);
    assert_eq!(login(&gateway).as_deref(), Some("https://public.example/v1/AUTH_front"));
}

/// Requests appear in the access log and in the metrics.
fn requests_are_logged_and_counted(gateway: &TestGateway) {
    let response = gateway.send("PUT", "c/counted", "x-trans-id-extra: mine\r\n", b"bytes");
    let transaction = response.header("x-trans-id").unwrap();
    assert!(transaction.ends_with("-mine"), "{transaction}");
    assert_eq!(gateway.send("GET", "c/counted", "", b"").body, b"bytes");
    // Lines that follow each other closely are written in batches.
    const BURST: usize = 40;
    (0..BURST).for_each(|_| assert_eq!(gateway.head_status("c/burst"), 404));
    let log = eventually("each request has its line", TIMEOUT, || {
        Some(gateway.server.log())
            .filter(|log| log.matches("/c/burst status=404 ").count() == BURST)
    });
    let line = log.lines().find(|line| line.contains(transaction)).unwrap();
    for part in [
        "Z  INFO access: transaction=tx",
        "method=PUT",
        "path=/v1/AUTH_front/c/counted",
        "status=201",
        "remote=127.0.0.1",
        "whole=true",
    ] {
        assert!(line.contains(part), "{part} is not in {line}");
    }
    assert!(!log.contains(&gateway.token), "no token is logged");
    let (status, metrics) = get(&gateway.admin, "/metrics");
    assert_eq!(status, 200);
    for (method, status) in [("PUT", 201), ("GET", 200)] {
        let metric_prefix = "cairn_gateway_requests_total{";
        let line = metrics.lines().find(|line| {
            line.starts_with(metric_prefix)
                && line.contains(&format!("method=\"{method}\""))
                && line.contains(&format!("status=\"{status}\""))
        });
        assert!(line.is_some(), "{method} {status} is not in {metrics}");
    }
}
