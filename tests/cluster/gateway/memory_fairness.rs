//! One client's slow transfers cannot use up the server's memory or file descriptors, and may finish during a shutdown.

use super::{RawConnection, TIMEOUT, TestGateway};
use crate::harness::{
    Scene, eventually, names, program, seeded_bytes, server_arguments, tested_binary,
};
use bytes::Bytes;
use client::Source;
use futures::{StreamExt, future::select_all, stream};
use rustix::process::Signal;
use std::{
    path::Path,
    time::{Duration, Instant},
};

/// Number of large transfers that one account may have with a limit of 32 MiB.
const TRANSFERS_PER_ACCOUNT: usize = 4;

/// Sends a request in the account `other`, with the token of that account's user.
fn send_as_other(
    gateway: &TestGateway,
    token: &str,
    method: &str,
    path: &str,
    body: &[u8],
) -> super::RawResponse {
    let mut connection = RawConnection::connect(&gateway.address);
    connection.send(format!(
        "{method} /v1/AUTH_other/{path} HTTP/1.1\r\nhost: x\r\nx-auth-token: {token}\r\n\
         content-length: {}\r\n\r\n",
        body.len()
    ));
    connection.send(body);
    connection.read_response()
}

fn create_other_account(gateway: &TestGateway) -> String {
    gateway
        .store
        .cli(&[
            "user",
            "create",
            "--create-account",
            "other:bob",
            "--key",
            "testing",
            "--role",
            "admin",
        ])
        .ok();
    let mut connection = RawConnection::connect(&gateway.address);
    connection.send("GET /auth/v1.0 HTTP/1.1\r\nhost: x\r\nx-auth-user: other:bob\r\nx-auth-key: testing\r\n\r\n");
    let token = connection.read_response().header("x-auth-token").unwrap().to_owned();
    assert_eq!(send_as_other(gateway, &token, "PUT", "c", b"").status, 201);
    token
}

#[track_caller]
fn assert_other_account_is_served(gateway: &TestGateway, token: &str) {
    let bytes = seeded_bytes(1, 1_000_000);
    assert_eq!(send_as_other(gateway, token, "PUT", "c/o", &bytes).status, 201);
    assert!(send_as_other(gateway, token, "GET", "c/o", b"").body == bytes);
}

fn wait_until_memory_is_free(gateway: &TestGateway) {
    eventually("no memory is reserved", TIMEOUT, || {
        let mut connection = RawConnection::connect(&gateway.admin);
        connection.send("GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n");
        let metrics = String::from_utf8(connection.read_response().body).unwrap();
        metrics.lines().any(|line| line == "cairn_transfer_memory_bytes 0").then_some(())
    });
}

/// Begins an upload, and returns once the gateway has admitted it and waits for the body.
fn begin_upload(gateway: &TestGateway, name: &str, length: usize) -> RawConnection {
    let mut connection = RawConnection::connect(&gateway.address);
    let headers = format!("content-length: {length}\r\nexpect: 100-continue\r\n");
    assert_eq!(
        connection.send_for_status(gateway.request_head("PUT", &format!("c/{name}"), &headers)),
        100
    );
    connection
}

fn gateway_limits_the_account(gateway: &TestGateway, token: &str) {
    // Larger than the socket buffers.
    let large = seeded_bytes(2, 12_000_000);
    gateway.put("c/large", &large);
    let get = || {
        let mut connection = RawConnection::connect(&gateway.address);
        connection.send(gateway.request("GET", "c/large", "", b""));
        connection
    };
    let mut slow_transfers = vec![get()];
    assert_eq!(slow_transfers[0].read_response_head().unwrap().0, 200);
    slow_transfers.extend(
        (1..TRANSFERS_PER_ACCOUNT)
            .map(|number| begin_upload(gateway, &number.to_string(), large.len())),
    );
    let queued_at = Instant::now();
    let mut rejected =
        [get(), RawConnection::connect(&gateway.address), RawConnection::connect(&gateway.address)];
    rejected[1].send(gateway.request_head("PUT", "c/more", "content-length: 1000000\r\n"));
    rejected[2].send(gateway.request_head(
        "PUT",
        "c/m?multipart-manifest=put",
        "content-length: 900000\r\n",
    ));
    assert_other_account_is_served(gateway, token);
    for connection in &mut rejected {
        let response = connection.read_response();
        assert_eq!((response.status, response.header("retry-after")), (503, Some("1")));
        assert!(queued_at.elapsed() >= Duration::from_secs(20), "the request was not queued");
    }
    // A waiting request gets the memory of the next transfer that finishes.
    let mut waiting = get();
    slow_transfers.pop();
    assert_eq!(waiting.read_response_head().unwrap().0, 200);
}

fn nested_manifests_reserve_memory(gateway: &TestGateway) {
    gateway.put("c/level0", b"bytes");
    for level in 1..=6 {
        let manifest = format!(r#"[{{"path": "/c/level{}"}}]"#, level - 1);
        gateway.put(&format!("c/level{level}?multipart-manifest=put"), manifest.as_bytes());
    }
    assert_eq!(gateway.send("GET", "c/level3", "", b"").body, b"bytes");
    assert_eq!(gateway.send("GET", "c/level6", "", b"").status, 503);
}

fn chunk_server_limits_the_account(scene: &Scene, gateway: &TestGateway) {
    let (client, bytes) = (gateway.store.client(TIMEOUT), Bytes::from(seeded_bytes(3, 300_000)));
    let put = |number: usize| {
        let (account, container, object) = names("slow", &number.to_string());
        let first_piece = stream::iter([Ok::<_, std::io::Error>(bytes.clone())]);
        let source = Source::stream(first_piece.chain(stream::pending()));
        // A rejected upload starts again until its deadline is near.
        let deadline = Instant::now() + Duration::from_secs(8);
        client.put_object(&account, &container, &object, source).deadline(deadline).into_future()
    };
    scene.run(async {
        // The account's share is enough for 64 chunks, and each upload writes six.
        let (rejected, _, _slow) = select_all((0..16).map(put)).await;
        let error = format!("{:?}", rejected.unwrap_err());
        assert!(error.contains("too many concurrent transfers"), "{error}");
        let (account, (_, container, object)) = ("other".parse().unwrap(), names("c", "native"));
        client.put_object(&account, &container, &object, bytes.clone()).await.unwrap();
        let read = client.get_object(&account, &container, &object).await.unwrap();
        assert!(read.bytes().await.unwrap() == bytes);
    });
}

#[test]
fn slow_transfers_of_one_account_leave_memory_to_the_others() {
    let scene = Scene::new();
    let gateway = TestGateway::start(&scene, &["--transfer-memory", "32MiB"]);
    let token = create_other_account(&gateway);
    nested_manifests_reserve_memory(&gateway);
    gateway_limits_the_account(&gateway, &token);
    wait_until_memory_is_free(&gateway);
    chunk_server_limits_the_account(&scene, &gateway);
}

#[test]
fn one_client_address_cannot_use_all_file_descriptors() {
    let scene = Scene::new();
    let mut limited = program(Path::new("sh"));
    limited.args(["-c", "ulimit -n 512 && exec \"$0\" \"$@\"", tested_binary()]);
    let arguments = server_arguments(&scene, &scene.path("data"));
    let mut server = scene.daemon_with_command(limited, "server", &arguments);
    let ready = server.ready();
    let connect = |number: usize| {
        let url = ready[["swift", "s3"][number % 2]].as_str().unwrap();
        let mut connection = RawConnection::connect(url.strip_prefix("http://").unwrap());
        connection.send("HEAD / HTTP/1.1\r\nhost: x\r\n\r\n");
        connection.read_response_head().map(|_| connection.into_socket())
    };
    // One client address may use three quarters of three quarters of the 512 descriptors, which is 288, at both
    // listeners together.
    let served: Vec<_> = (0..300).map_while(connect).collect();
    assert!((200..=288).contains(&served.len()), "{} connections", served.len());
}

#[test]
fn an_upload_gets_the_shutdown_timeout_to_finish() {
    let scene = Scene::new();
    let mut gateway = TestGateway::start(&scene, &["--shutdown-timeout", "2m"]);
    let bytes = seeded_bytes(4, 1_000_000);
    let mut slow_upload = begin_upload(&gateway, "slow", bytes.len());
    gateway.server.signal(Signal::TERM);
    // The upload takes longer than the default shutdown timeout, and than `volume_silence`.
    let signalled = Instant::now();
    for piece in bytes.chunks(bytes.len() / 12) {
        std::thread::sleep(Duration::from_secs(1));
        slow_upload.send(piece);
    }
    assert_eq!(slow_upload.read_response().status, 201, "after {:?}", signalled.elapsed());
    assert_eq!(gateway.server.exited().code, Some(0));
}
