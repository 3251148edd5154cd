//! Clients that disconnect during a request, and servers that stop or crash during one.

use super::{RawConnection, TIMEOUT, TestGateway};
use crate::harness::{Scene, eventually, get, seeded_bytes};
use rustix::process::Signal;
use std::{
    panic::{catch_unwind, resume_unwind},
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

fn aborted_upload_leaves_no_object_and_no_chunk(gateway: &TestGateway) {
    let bytes = seeded_bytes(1, 3_000_000);
    gateway.put("c/whole", &bytes);
    let chunks = gateway.chunk_count();
    for (headers, body_prefix) in
        [("content-length: 3000000\r\n", ""), ("transfer-encoding: chunked\r\n", "2dc6c0\r\n")]
    {
        // Disconnect within a stripe, within a metachunk, or before the first byte, with and without a half-close.
        for (number, sent) in [2_000_000, 70_000, 1, 0].into_iter().enumerate() {
            let path = format!("c/gone{number}");
            let mut connection = RawConnection::connect(&gateway.address);
            connection.send(gateway.request_head("PUT", &path, headers));
            connection.send(body_prefix);
            connection.send(&bytes[..sent]);
            if sent > 100_000 {
                eventually("chunks are written", TIMEOUT, || {
                    (gateway.chunk_count() > chunks).then_some(())
                });
            }
            if number % 2 == 0 {
                connection.shutdown_write();
                // 499 is Swift's status for a disconnected client, which may still be reading.
                assert!(
                    connection.read_response_or_eof().is_none_or(|response| response.status == 499)
                );
            }
            drop(connection);
        }
    }
    eventually("the chunks of the aborted uploads are deleted", TIMEOUT, || {
        (gateway.chunk_count() == chunks).then_some(())
    });
    let listing = gateway.send("GET", "c", "", b"");
    assert_eq!(String::from_utf8(listing.body).unwrap(), "whole\n");
    // A client that disconnects during a download blocks nothing either.
    let mut connection = RawConnection::connect(&gateway.address);
    connection.send(gateway.request("GET", "c/whole", "", b""));
    assert_eq!(connection.read_body_bytes(9), b"HTTP/1.1 ");
    drop(connection);
    gateway.assert_still_works();
}

/// The kernel accepts the requests, and their ends, while the gateway is suspended.
fn only_a_client_that_still_listens_changes_anything(gateway: &TestGateway) {
    let large = seeded_bytes(3, 200_000);
    let requests = |prefix: &str| {
        let path = |name: &str| format!("c/{prefix}-{name}");
        gateway.put(&path("deleted"), b"kept");
        [
            gateway.request("DELETE", &path("deleted"), "", b""),
            gateway.request("PUT", &path("small"), "", b"small"),
            gateway.request("PUT", &path("copy"), "x-copy-from: c/from\r\n", b""),
            gateway.request(
                "PUT",
                &path("range"),
                "x-copy-from: c/from\r\nrange: bytes=1-\r\n",
                b"",
            ),
        ]
    };
    let statuses = |prefix: &str| {
        ["deleted", "small", "copy", "range"]
            .map(|name| gateway.head_status(&format!("c/{prefix}-{name}")))
    };
    gateway.put("c/from", &large);
    let abandoned = requests("closed");
    let awaited = requests("half-closed");
    let send = |request: Vec<u8>| {
        let mut connection = RawConnection::connect(&gateway.address);
        connection.send(request);
        connection.shutdown_write();
        connection
    };
    gateway.server.freeze();
    drop(abandoned.map(send));
    let listening = awaited.map(send);
    gateway.server.signal(Signal::CONT);
    assert_eq!(
        listening.map(|mut connection| connection.read_response().status),
        [204, 201, 201, 201]
    );
    assert_eq!(statuses("half-closed"), [404, 200, 200, 200]);
    eventually("the abandoned requests have ended", TIMEOUT, || {
        let metrics = get(&gateway.admin, "/metrics").1;
        let failed = metrics.lines().filter(|line| {
            line.starts_with("cairn_gateway_requests_total") && line.contains("503")
        });
        let counts = failed.filter_map(|line| line.rsplit_once(' ')?.1.parse::<u32>().ok());
        (counts.sum::<u32>() == 4).then_some(())
    });
    assert_eq!(statuses("closed"), [200, 404, 404, 404]);
}

fn graceful_shutdown_finishes_requests_in_flight(
    scene: &Scene,
    mut gateway: TestGateway,
) -> TestGateway {
    let bytes = seeded_bytes(2, 20_000_000);
    gateway.put("c/large", &bytes);
    let mut idle = RawConnection::connect(&gateway.address);
    assert_eq!(idle.send_for_status(gateway.request("HEAD", "c", "", b"")), 204);
    let mut upload = RawConnection::connect(&gateway.address);
    upload.send(gateway.request_head(
        "PUT",
        "c/up",
        &format!("content-length: {}\r\n", bytes.len()),
    ));
    upload.send(&bytes[..5_000_000]);
    let mut download = RawConnection::connect(&gateway.address);
    download.send(gateway.request("GET", "c/large", "", b""));
    assert_eq!(download.read_response_head().unwrap().0, 200);
    let mut received = download.read_body_bytes(1_000_000);

    gateway.server.signal(Signal::TERM);
    eventually("new connections are refused", TIMEOUT, || {
        RawConnection::try_connect(&gateway.address).err()
    });
    assert_eq!(idle.read_until_closed(), b"", "an idle connection is closed");
    assert!(gateway.server.is_running());
    upload.send(&bytes[5_000_000..]);
    assert_eq!(upload.read_response().status, 201);
    assert_eq!(upload.read_until_closed(), b"");
    received.extend(download.read_body_bytes(bytes.len() - received.len()));
    assert!(received == bytes);
    assert_eq!(download.read_until_closed(), b"");
    assert_eq!(gateway.server.exited().code, Some(0));

    let gateway = TestGateway::restart(scene, &[]);
    assert!(gateway.send("GET", "c/up", "", b"").body == bytes);
    gateway
}

fn uploads_are_atomic_and_durable_across_a_crash(scene: &Scene, mut gateway: TestGateway) {
    const WRITERS: usize = 6;
    let body = |writer: usize, number: usize| {
        seeded_bytes((writer * 1000 + number) as u64, [3_000, 100_000, 2_000_000][number % 3])
    };
    let mut partial_uploads: Vec<_> = (0..8)
        .map(|number| {
            let mut connection = RawConnection::connect(&gateway.address);
            connection.send(gateway.request_head(
                "PUT",
                &format!("c/half{number}"),
                "content-length: 900000\r\n",
            ));
            connection.send(seeded_bytes(number, 800_000));
            connection
        })
        .collect();
    let before = String::from_utf8(gateway.send("GET", "c", "", b"").body).unwrap();
    let acknowledged = Mutex::new(Vec::new());
    let begun: Vec<_> = (0..WRITERS).map(|_| AtomicUsize::new(0)).collect();
    let write = |gateway: &TestGateway, writer: usize| {
        let mut connection = RawConnection::connect(&gateway.address);
        for number in 0.. {
            begun[writer].store(number, Ordering::SeqCst);
            let path = format!("c/w{writer}-{number}");
            if connection
                .try_send(gateway.request("PUT", &path, "", &body(writer, number)))
                .is_err()
            {
                return;
            }
            match connection.read_response_or_eof() {
                Some(response) if response.status == 201 => {
                    acknowledged.lock().unwrap().push((writer, number));
                }
                Some(response) => {
                    assert!(response.status == 499 || response.status >= 503, "{response:?}")
                }
                None => return,
            }
        }
    };
    std::thread::scope(|scope| {
        for writer in 0..WRITERS {
            let (gateway, write) = (&gateway, &write);
            scope.spawn(move || write(gateway, writer));
        }
        let waited = catch_unwind(|| {
            eventually("many are acknowledged", TIMEOUT, || {
                (acknowledged.lock().unwrap().len() >= WRITERS * 4).then_some(())
            })
        });
        // Only this ends the writers, so it must also follow a timeout.
        gateway.server.signal(Signal::KILL);
        waited.unwrap_or_else(|panic| resume_unwind(panic));
    });
    for connection in &mut partial_uploads {
        assert!(connection.read_response_or_eof().is_none());
    }
    gateway.server.exited();

    let gateway = TestGateway::restart(scene, &[]);
    let acknowledged = acknowledged.into_inner().unwrap();
    for &(writer, number) in &acknowledged {
        let received = gateway.send("GET", &format!("c/w{writer}-{number}"), "", b"");
        assert_eq!(received.status, 200, "{writer}-{number}");
        assert!(received.body == body(writer, number), "{writer}-{number}");
    }
    let listing = String::from_utf8(gateway.send("GET", "c", "", b"").body).unwrap();
    let mut listed_count = 0;
    for name in listing.lines() {
        let Some((writer, number)) = name.strip_prefix('w').and_then(|n| n.split_once('-')) else {
            assert!(before.lines().any(|known| known == name), "{name}");
            continue;
        };
        let (writer, number) = (writer.parse::<usize>().unwrap(), number.parse().unwrap());
        let last = begun[writer].load(Ordering::SeqCst);
        assert!(acknowledged.contains(&(writer, number)) || number == last, "{name}");
        assert!(gateway.send("GET", &format!("c/{name}"), "", b"").body == body(writer, number));
        listed_count += 1;
    }
    assert!((acknowledged.len()..=acknowledged.len() + WRITERS).contains(&listed_count));
    let partial_chunks =
        |volume: &std::path::PathBuf| volume.join("tmp").read_dir().unwrap().count();
    // Wait, because the packer may be writing a chunk right now.
    eventually("no chunk is half written", TIMEOUT, || {
        gateway.volumes.iter().all(|volume| partial_chunks(volume) == 0).then_some(())
    });
    gateway.assert_still_works();
}

#[test]
fn disconnects_and_shutdowns_leave_no_garbage_and_lose_no_data() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &[]);
    aborted_upload_leaves_no_object_and_no_chunk(&gateway);
    only_a_client_that_still_listens_changes_anything(&gateway);
    let gateway = graceful_shutdown_finishes_requests_in_flight(&scene, gateway);
    uploads_are_atomic_and_durable_across_a_crash(&scene, gateway);
}
