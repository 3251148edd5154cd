//! Many concurrent clients, most of them slow.

use super::{RawConnection, TestGateway};
use crate::harness::{Scene, seeded_bytes};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// File descriptors that this process needs: one for each client, plus a margin.
const DESCRIPTORS: u64 = 4096;

const IDLE_CONNECTIONS: usize = 1000;
/// Maximum server memory for an idle connection, in bytes.
const IDLE_BYTES: u64 = 48 * 1024;

const UPLOADS: usize = 100;
/// Maximum server memory for an upload that is stalled in its second stripe, including its six chunks.
const UPLOAD_BYTES: u64 = 2_500_000;

fn raise_descriptor_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current.is_some_and(|current| current < DESCRIPTORS) {
        setrlimit(Resource::Nofile, Rlimit { current: Some(DESCRIPTORS), maximum })
            .expect("the hard limit of open files, `ulimit -Hn`, is high enough");
    }
}

/// Asserts that small requests are served.
#[track_caller]
fn assert_others_are_served(gateway: &TestGateway, name: &str) {
    let bytes = seeded_bytes(7, 10_000);
    for round in 0..4 {
        let path = format!("c/{name}{round}");
        gateway.put(&path, &bytes);
        assert!(gateway.send("GET", &path, "", b"").body == bytes);
    }
}

fn idle_connections_use_little_memory(gateway: &TestGateway) {
    let request = gateway.request("HEAD", "c", "", b"");
    // Warm up, so that one-time allocations are not counted.
    assert_others_are_served(gateway, "before");
    let before = gateway.resident_bytes();
    let mut idle: Vec<_> = (0..IDLE_CONNECTIONS)
        .map(|_| {
            let mut connection = RawConnection::connect(&gateway.address);
            assert_eq!(connection.send_for_status(&request), 204);
            connection
        })
        .collect();
    let growth_bytes = gateway.resident_bytes().saturating_sub(before);
    eprintln!(
        "{IDLE_CONNECTIONS} idle connections cost {} KiB each",
        growth_bytes / 1024 / IDLE_CONNECTIONS as u64
    );
    assert!(growth_bytes <= IDLE_CONNECTIONS as u64 * IDLE_BYTES, "{growth_bytes} bytes");
    assert_others_are_served(gateway, "beside");
    // The idle connections still work.
    for connection in &mut idle {
        assert_eq!(connection.send_for_status(&request), 204);
    }
}

fn stalled_uploads_use_bounded_memory(gateway: &TestGateway) {
    let bytes = seeded_bytes(3, 2_000_000);
    gateway.put("c/warm", &bytes);
    let before = gateway.resident_bytes();
    let length = format!("content-length: {}\r\n", bytes.len());
    let mut uploads: Vec<_> = (0..UPLOADS)
        .map(|number| {
            let mut connection = RawConnection::connect(&gateway.address);
            connection.send(gateway.request_head("PUT", &format!("c/slow{number}"), &length));
            connection.send(&bytes[..100_000]);
            connection
        })
        .collect();
    // Each upload advances a little at a time.
    for piece in bytes[100_000..300_000].chunks(100_000) {
        for connection in &mut uploads {
            connection.send(piece);
        }
        assert_others_are_served(gateway, "beside");
    }
    let growth_bytes = gateway.resident_bytes().saturating_sub(before);
    eprintln!("{UPLOADS} slow uploads cost {} KiB each", growth_bytes / 1024 / UPLOADS as u64);
    assert!(growth_bytes <= UPLOADS as u64 * UPLOAD_BYTES, "{growth_bytes} bytes");
    for connection in uploads.iter_mut().take(5) {
        connection.send(&bytes[300_000..]);
        assert_eq!(connection.read_response().status, 201);
    }
    assert!(gateway.send("GET", "c/slow4", "", b"").body == bytes);
    assert_eq!(gateway.head_status("c/slow5"), 404);
}

#[test]
fn slow_clients_use_little_memory_and_do_not_block_others() {
    raise_descriptor_limit();
    let scene = Scene::new();
    // No slow client times out, so a request that waits for one of them is never served. The default limit of transfers
    // would depend on the machine's memory.
    let gateway =
        TestGateway::start(&scene, &["--idle-timeout", "1h", "--transfer-memory", "8GiB"]);
    idle_connections_use_little_memory(&gateway);
    stalled_uploads_use_bounded_memory(&gateway);
}
