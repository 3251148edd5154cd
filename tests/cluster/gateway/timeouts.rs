//! The idle timeout: stalled clients are disconnected, and slow ones are not.

use super::{RawConnection, TIMEOUT, TestGateway};
use crate::harness::{Scene, eventually, seeded_bytes};
use std::time::{Duration, Instant};

/// The value of `--idle-timeout` in this test.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// No client may be disconnected sooner than this.
const MIN_WAIT: Duration = Duration::from_millis(1500);

fn stalled_clients_time_out_and_leave_no_chunks(gateway: &TestGateway) {
    let large = seeded_bytes(5, 16_000_000);
    gateway.put("c/large", &large);
    let chunks = gateway.chunk_count();
    let started = Instant::now();

    // All clients stall concurrently; each has its own timeout. With the default timeouts, the waits below would fail.
    let mut silent = RawConnection::connect(&gateway.address);
    let mut half_head = RawConnection::connect(&gateway.address);
    half_head.send("GET /v1/AUTH_front/c HTTP/1.1\r\nhost: x\r\nx-a");
    let mut between_requests = RawConnection::connect(&gateway.address);
    assert_eq!(between_requests.send_for_status(gateway.request("HEAD", "c", "", b"")), 204);
    let mut half_body = RawConnection::connect(&gateway.address);
    half_body.send(gateway.request_head("PUT", "c/half", "content-length: 1000000\r\n"));
    half_body.send(&large[..500_000]);
    let mut half_chunk = RawConnection::connect(&gateway.address);
    half_chunk.send(gateway.request_head("PUT", "c/half", "transfer-encoding: chunked\r\n"));
    half_chunk.send("10000\r\n");
    half_chunk.send(&large[..1000]);
    let mut continue_ignored = RawConnection::connect(&gateway.address);
    let expect = "content-length: 1000\r\nexpect: 100-continue\r\n";
    continue_ignored.send(gateway.request_head("PUT", "c/half", expect));
    assert_eq!(continue_ignored.read_response_head().unwrap().0, 100);
    let mut reads_nothing = RawConnection::connect(&gateway.address);
    reads_nothing.send(gateway.request("GET", "c/large", "", b""));
    assert_eq!(reads_nothing.read_response_head().unwrap().0, 200);
    let mut bulk_delete_without_body = RawConnection::connect(&gateway.address);
    bulk_delete_without_body.send(gateway.request_head(
        "POST",
        "?bulk-delete",
        "content-length: 100\r\n",
    ));

    for connection in [&mut silent, &mut half_head, &mut between_requests] {
        assert_eq!(connection.read_until_closed(), b"");
        assert!(started.elapsed() >= MIN_WAIT, "{:?}", started.elapsed());
    }
    for connection in [&mut half_body, &mut half_chunk, &mut continue_ignored] {
        assert_eq!(connection.read_response().status, 408);
        assert_eq!(connection.read_until_closed(), b"", "the connection is closed after the 408");
    }
    // The status has already been sent, so the error is in the body.
    let response = bulk_delete_without_body.read_until_closed();
    assert!(
        String::from_utf8_lossy(&response).contains("408"),
        "{}",
        String::from_utf8_lossy(&response)
    );
    let log_fields = ["method=GET path=/v1/AUTH_front/c/large ", "whole=false"];
    eventually("the unread response is aborted", TIMEOUT, || {
        let log = gateway.server.log();
        let has_fields = |line: &&str| log_fields.iter().all(|part| line.contains(part));
        log.lines().find(has_fields).map(|_| ())
    });
    // The start of the response is still in the socket buffers.
    assert!(reads_nothing.read_until_closed().len() < large.len());

    assert_eq!(gateway.head_status("c/half"), 404);
    eventually("the chunks of the stalled uploads are deleted", TIMEOUT, || {
        (gateway.chunk_count() == chunks).then_some(())
    });
    gateway.assert_still_works();
}

/// A slow client that makes progress is served completely, even if that takes longer than the idle timeout.
fn slow_clients_are_served_completely(gateway: &TestGateway) {
    let large = seeded_bytes(6, 12_000_000);
    let started = Instant::now();
    let mut slow = RawConnection::connect(&gateway.address);
    slow.send(gateway.request_head("PUT", "c/large", "transfer-encoding: chunked\r\n"));
    // This upload is rejected immediately, but its client reads the response only after sending the whole body.
    let mut rejected = RawConnection::connect(&gateway.address);
    let length = format!("content-length: {}\r\n", large.len());
    rejected.send(gateway.request_head("PUT", "nowhere/o", &length));
    for piece in large.chunks(large.len() / 6 + 1) {
        std::thread::sleep(IDLE_TIMEOUT / 4);
        rejected.try_send(piece).unwrap();
        slow.send(format!("{:x}\r\n", piece.len()));
        slow.send(piece);
        slow.send("\r\n");
    }
    slow.send("0\r\n\r\n");
    assert_eq!(slow.read_response().status, 201);
    assert_eq!(rejected.read_response().status, 404);
    assert!(started.elapsed() > IDLE_TIMEOUT);
    let started = Instant::now();
    slow.send(gateway.request("GET", "c/large", "", b""));
    assert_eq!(slow.read_response_head().unwrap().0, 200);
    let mut received = Vec::new();
    while received.len() < large.len() {
        std::thread::sleep(IDLE_TIMEOUT / 4);
        received.extend(slow.read_body_bytes((large.len() - received.len()).min(large.len() / 6)));
    }
    assert!(received == large && started.elapsed() > IDLE_TIMEOUT);
}

#[test]
fn stalled_clients_time_out_and_slow_clients_do_not() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &["--idle-timeout", "2s"]);
    stalled_clients_time_out_and_leave_no_chunks(&gateway);
    slow_clients_are_served_completely(&gateway);
}
