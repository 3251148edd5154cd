//! The gateway's HTTP and Swift behavior, also with concurrent, slow, disconnecting and misbehaving clients. The tests
//! send raw bytes over real sockets to the real binary.

mod access;
mod archives;
mod cli_commands;
mod cli_interop;
mod concurrency;
mod disconnects;
mod early_responses;
mod invalid_requests;
mod large_objects;
mod memory_fairness;
mod metadata_calls;
mod modified_ciphertext;
mod object_lock;
mod public_containers;
mod raw_http;
mod session_expiry;
mod settings;
mod temporary_urls;
mod timeouts;
mod tls;
mod transaction_ids;
mod unknown_outcomes;
mod versioning;

use crate::harness::{Daemon, Scene, Store, server_arguments, volumes_of};
use raw_http::{RawConnection, RawResponse};
use serde_json::Value;
use std::{path::PathBuf, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A `cairn server`, and a Swift user who is the admin of the account `front`.
struct TestGateway {
    server: Daemon,
    /// The address of the Swift API.
    address: String,
    /// The address of the metrics and the native API.
    admin: String,
    token: String,
    volumes: Vec<PathBuf>,
    /// The command line and the library, with the operator's credentials.
    store: Store,
}

impl TestGateway {
    /// Starts a new server with `flags`, and creates the user and a container `c`.
    fn start(scene: &Scene, flags: &[&str]) -> Self {
        let mut server = Self::daemon(scene, flags);
        let ready = server.ready();
        let user =
            "user create --create-account --account front --user tester --key testing --role admin";
        let store = Self::store(&ready);
        store.cli(&user.split(' ').collect::<Vec<_>>()).ok();
        let gateway = Self::connect(server, &ready);
        assert_eq!(gateway.send("PUT", "c", "", b"").status, 201);
        gateway
    }

    /// Starts the server again on the same data, after it has exited.
    fn restart(scene: &Scene, flags: &[&str]) -> Self {
        let mut server = Self::daemon(scene, flags);
        let ready = server.ready();
        Self::connect(server, &ready)
    }

    fn daemon(scene: &Scene, flags: &[&str]) -> Daemon {
        let mut arguments = server_arguments(scene, &scene.path("data"));
        arguments.extend(flags.iter().map(|&flag| flag.to_owned()));
        scene.daemon("server", &arguments)
    }

    fn store(ready: &Value) -> Store {
        Store { credentials: ready["credentials"].as_str().unwrap().into() }
    }

    fn connect(server: Daemon, ready: &Value) -> Self {
        let url = ready["swift"].as_str().unwrap();
        let address = url.strip_prefix("http://").unwrap().to_owned();
        let token = log_in(&mut RawConnection::connect(&address));
        let admin = ready["address"].as_str().unwrap().to_owned();
        let (volumes, store) = (volumes_of(ready), Self::store(ready));
        Self { server, address, admin, token, volumes, store }
    }

    /// Builds the request line and headers of a request with any method. Each line of `headers` must end with CRLF.
    fn request_head(&self, method: &str, path: &str, headers: &str) -> Vec<u8> {
        let Self { address, token, .. } = self;
        let head = format!("{method} /v1/AUTH_front/{path} HTTP/1.1\r\nhost: {address}\r\n");
        format!("{head}x-auth-token: {token}\r\n{headers}\r\n").into_bytes()
    }

    /// Builds a complete request.
    fn request(&self, method: &str, path: &str, headers: &str, body: &[u8]) -> Vec<u8> {
        let headers = format!("{headers}content-length: {}\r\n", body.len());
        let mut request = self.request_head(method, path, &headers);
        request.extend_from_slice(body);
        request
    }

    /// Sends a request on a new connection, and returns the response.
    #[track_caller]
    fn send(&self, method: &str, path: &str, headers: &str, body: &[u8]) -> RawResponse {
        let mut connection = RawConnection::connect(&self.address);
        connection.send(self.request(method, path, headers, body));
        connection.read_response()
    }

    /// The status of a HEAD.
    #[track_caller]
    fn head_status(&self, path: &str) -> u16 {
        RawConnection::connect(&self.address).send_for_status(self.request("HEAD", path, "", b""))
    }

    /// Stores an object.
    #[track_caller]
    fn put(&self, path: &str, body: &[u8]) {
        assert_eq!(self.send("PUT", path, "", body).status, 201);
    }

    /// Asserts that an upload and a download still work, and that the server has not panicked.
    #[track_caller]
    fn assert_still_works(&self) {
        self.put("c/still", b"here");
        let response = self.send("GET", "c/still", "", b"");
        assert_eq!((response.status, &*response.body), (200, &b"here"[..]));
        let log = self.server.log();
        assert!(!log.contains("panicked"), "{log}");
    }

    /// The resident memory of the server, in bytes.
    fn resident_bytes(&self) -> u64 {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", self.server.pid())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
        line.trim().strip_suffix("kB").unwrap().trim().parse::<u64>().unwrap() * 1024
    }

    /// The number of complete and partial chunk files on all volumes.
    fn chunk_count(&self) -> usize {
        self.volumes.iter().map(|volume| count_chunk_files(volume)).sum()
    }
}

/// Logs in on this connection, and returns the token.
#[track_caller]
fn log_in(connection: &mut RawConnection) -> String {
    connection.send("GET /auth/v1.0 HTTP/1.1\r\nhost: x\r\nx-auth-user: front:tester\r\nx-auth-key: testing\r\n\r\n");
    let response = connection.read_response();
    assert_eq!(response.status, 200);
    response.header("x-auth-token").unwrap().to_owned()
}

/// The number of complete and partial chunk files on a volume.
fn count_chunk_files(volume: &std::path::Path) -> usize {
    fn below(path: &std::path::Path) -> usize {
        let Ok(entries) = std::fs::read_dir(path) else { return usize::from(path.is_file()) };
        entries.map(|entry| below(&entry.unwrap().path())).sum()
    }
    ["chunks", "tmp"].iter().map(|directory| below(&volume.join(directory))).sum()
}
