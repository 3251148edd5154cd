//! A server in a temporary directory, test chunks, and a disk that fails on demand.
#![allow(dead_code, reason = "not every test needs everything")]
#![allow(clippy::unwrap_used, reason = "tests may panic")]

pub mod disk;
pub mod index;

use self::disk::FaultyDisk;
use bytes::Bytes;
use chunk::{
    ChunkDependencies, ChunkServer, Config, VolumeConfig, VolumeOpenError,
    files::VolumePaths,
    http::{ChunkHandler, ORIGIN},
    identity::{VOLUME_FORMAT, VolumeIdentity},
};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use model::{BlobId, ChunkName, ClusterId, Method, VolumeId, WriteId};
use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use stripe::{BlockSeed, StoredFooter, StripeGeometry, StripesHash, fragment_crc};
use transport::{AccessKey, Body, Caller, CapabilityKey, HttpPool, Secret, TcpConnector};

pub const CLUSTER: ClusterId = ClusterId([0xc1; 16]);

/// Retries until `attempt` returns a value.
pub async fn eventually<T>(event: &str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    // Real time, because other threads do the work even if the test's clock is paused.
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        if let Some(value) = attempt().await {
            return value;
        }
        assert!(Instant::now() < deadline, "not within 60 s: {event}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Waits until `condition` holds.
pub async fn wait_for(event: &str, condition: impl Fn() -> bool) {
    eventually(event, async || condition().then_some(())).await;
}

/// A chunk name whose blob depends on `n`.
pub fn name(n: u32) -> ChunkName {
    let mut blob = [0xb0; 16];
    blob[2..6].copy_from_slice(&n.wrapping_mul(0x9e37_79b9).to_be_bytes());
    blob[12..].copy_from_slice(&n.to_be_bytes());
    ChunkName { blob: BlobId(blob), metachunk: 2, position: 1, write: WriteId(0x0123_4567_89ab) }
}

/// A chunk as a writer sends it, for a metachunk of `length` bytes with two replicas.
pub fn chunk(name: &ChunkName, origin: BlobId, length: usize) -> Bytes {
    let geometry = StripeGeometry::new(Method::Copies { copies: 2 });
    let seed = BlockSeed::of(name, origin);
    let content: Vec<u8> = (0..length).map(|i| (i * 31 + i / 251) as u8).collect();
    let mut stripes = StripesHash::new();
    let mut out = Vec::new();
    for (number, fragment) in (0..).zip(content.chunks(65_536)) {
        let crc = fragment_crc(fragment);
        out.extend(fragment);
        out.extend(seed.tail(number, fragment, crc));
        stripes.push(crc);
    }
    let footer = StoredFooter {
        origin,
        content: origin,
        metachunk: name.metachunk,
        position: name.position,
        length: length as u64,
        stripes_hash: stripes.finish(),
        policy: "TWOCOPIES".parse().unwrap(),
        method: Method::Copies { copies: 2 },
        account: "acme".parse().unwrap(),
        container: "stones".parse().unwrap(),
        object: "cairn.txt".parse().unwrap(),
        frames: None,
    };
    assert_eq!(geometry.body_bytes(length as u64), out.len() as u64);
    out.extend(footer.encode());
    out.into()
}

/// Formats a volume with the ID `id` and only 16 chunk directories: a real format takes longer than most tests.
pub fn make_volume(path: &Path, id: u32) -> VolumeIdentity {
    let identity = VolumeIdentity {
        format: VOLUME_FORMAT,
        identity: format!("{id:032x}"),
        fan_out_digits: 1,
        cluster: Some(CLUSTER),
        id: Some(VolumeId(id)),
    };
    let paths = VolumePaths::new(path, 1);
    for n in 0..paths.chunk_dir_count() {
        std::fs::create_dir_all(paths.nth_chunk_dir(n)).unwrap();
    }
    std::fs::create_dir_all(paths.temporaries()).unwrap();
    identity.write(&::disk::OsDisk, &paths.identity()).unwrap();
    identity
}

/// A configuration of volumes in a directory.
pub fn config(dir: &Path, volumes: &[&str]) -> Config {
    let volume = |name: &&str| {
        VolumeConfig::disk(
            dir.join(name),
            format!("host.{}", name.replace('/', "-")).parse().unwrap(),
        )
    };
    Config {
        data_dir: dir.join("data"),
        volumes: volumes.iter().map(volume).collect(),
        address: "127.0.0.1:7000".into(),
        cluster: None,
        format: false,
        needs_volume: true,
        disk_sleep_after: None,
        reserve_bytes: None,
    }
}

/// A server with the volume `v1`, whose ID is 1, on a disk that can be made to fail.
pub struct ServerFixture {
    pub dir: tempfile::TempDir,
    pub disk: Arc<FaultyDisk>,
    pub server: ChunkServer,
}

impl ServerFixture {
    pub async fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        make_volume(&dir.path().join("v1"), 1);
        let disk = Arc::new(FaultyDisk::default());
        let server = open(dir.path(), disk.clone()).await.unwrap();
        Self { dir, disk, server }
    }

    /// Drops the server and opens it again. Unless the test has closed the server first, this simulates a crash.
    pub async fn restart(self) -> Self {
        let Self { dir, disk, server } = self;
        drop(server);
        // Retry until work on other threads has finished and released its locks.
        let reopen = async || open(dir.path(), disk.clone()).await.ok();
        let server = eventually("the locks are released", reopen).await;
        Self { dir, disk, server }
    }

    pub fn handler(&self) -> ChunkHandler {
        self.server.http_handler(capabilities())
    }

    pub fn volume(&self) -> PathBuf {
        self.dir.path().join("v1")
    }

    pub fn paths(&self) -> VolumePaths {
        VolumePaths::new(&self.volume(), 1)
    }

    pub async fn put(&self, name: &ChunkName, body: Bytes) -> BufferedResponse {
        self.send(request("PUT", name).body(Full::new(body)).unwrap()).await
    }

    pub async fn get(&self, name: &ChunkName) -> BufferedResponse {
        self.send(request("GET", name).body(Full::new(Bytes::new())).unwrap()).await
    }

    pub async fn send<B>(&self, request: Request<B>) -> BufferedResponse
    where
        B: http_body::Body<Data = Bytes> + Send + 'static,
        B::Error: std::fmt::Display + Send,
    {
        BufferedResponse::from(self.handler().respond(request).await).await
    }

    /// Waits until `tmp/` is empty. Its files are removed on other threads.
    pub async fn wait_for_cleanup(&self) {
        let temporaries = self.paths().temporaries();
        wait_for("the temporary files are removed", || names_in(&temporaries).is_empty()).await;
    }

    /// Names of all chunks on the disk.
    pub fn chunks(&self) -> Vec<String> {
        let paths = self.paths();
        let mut names: Vec<_> =
            (0..paths.chunk_dir_count()).flat_map(|n| names_in(&paths.nth_chunk_dir(n))).collect();
        names.sort();
        names
    }
}

pub async fn open(dir: &Path, disk: Arc<FaultyDisk>) -> Result<ChunkServer, VolumeOpenError> {
    ChunkServer::open_with(config(dir, &["v1"]), ChunkDependencies::new(disk)).await
}

pub fn names_in(dir: &Path) -> Vec<String> {
    let names = std::fs::read_dir(dir).unwrap();
    names.map(|e| e.unwrap().file_name().into_string().unwrap()).collect()
}

/// Connections over TCP.
pub fn pool() -> HttpPool {
    HttpPool::new(Arc::new(TcpConnector), &key())
}

/// The key of all servers of the tests.
pub fn key() -> AccessKey {
    Secret::new([5; 32]).access_key()
}

/// The key that signs capabilities.
pub fn capabilities() -> CapabilityKey {
    Secret::new([5; 32]).keys().capabilities
}

/// A daemon's request for a chunk on volume 1.
pub fn request(method: &str, name: &ChunkName) -> http::request::Builder {
    anonymous_request(method, name).extension(Caller::Daemon)
}

/// A request without credentials for a chunk on volume 1.
pub fn anonymous_request(method: &str, name: &ChunkName) -> http::request::Builder {
    Request::builder().method(method).uri(format!("/v1/volumes/1/chunks/{name}"))
}

/// A daemon's PUT with an origin.
pub fn put_with_origin(name: &ChunkName, origin: BlobId) -> http::request::Builder {
    request("PUT", name).header(ORIGIN, origin.to_string())
}

/// A fully received response.
#[derive(Debug)]
pub struct BufferedResponse {
    pub status: StatusCode,
    pub headers: http::HeaderMap,
    /// `Err` if the body was interrupted.
    pub body: Result<Bytes, String>,
}

impl BufferedResponse {
    pub async fn from(response: Response<Body>) -> Self {
        let (head, body) = response.into_parts();
        let body = body.collect().await.map(|b| b.to_bytes()).map_err(|e| e.to_string());
        Self { status: head.status, headers: head.headers, body }
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", |v| v.to_str().unwrap())
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(self.body.as_ref().unwrap()).into_owned()
    }
}
