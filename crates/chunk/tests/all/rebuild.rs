//! A rebuild produces exactly the lost chunk from the remaining ones, or stores nothing.

use crate::support::{self, BufferedResponse, make_volume, names_in};
use bytes::Bytes;
use chunk::{ChunkDependencies, ChunkServer};
use disk::OsDisk;
use futures::future::BoxFuture;
use model::{BlobId, ChunkName, Method, WriteId};
use proto::v1::{self, volumes_server::Volumes as _};
use reed_solomon_erasure::galois_8::ReedSolomon;
use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use stripe::{BlockSeed, StoredFooter, StripeGeometry, StripeHasher, StripesHash};
use tokio::sync::oneshot;
use tonic::{Code, Request, Status};
use transport::{App, Body, HttpHandler, serve};

const BLOCK: usize = 65_536;
const BLOB: BlobId = BlobId([3; 16]);
const ORIGIN: BlobId = BlobId([9; 16]);

/// A server on a socket. Volume `p + 1` holds position `p`, and one more volume is the target of rebuilds.
struct RebuildFixture {
    dir: tempfile::TempDir,
    server: ChunkServer,
    service: chunk::grpc::ControlService,
    address: String,
    method: Method,
    length: usize,
    chunks: Vec<(ChunkName, Vec<u8>)>,
    handler: Arc<CountingHandler>,
    _stop: oneshot::Sender<()>,
}

struct CountingHandler {
    inner: Box<dyn HttpHandler>,
    requests: AtomicUsize,
}

impl HttpHandler for CountingHandler {
    fn handle(&self, request: http::Request<Body>) -> BoxFuture<'_, http::Response<Body>> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        self.inner.handle(request)
    }
}

/// The chunks of a metachunk as FORMAT.md describes them, encoded by the reference library.
fn encode(method: Method, length: usize, blob: BlobId) -> Vec<(ChunkName, Vec<u8>)> {
    let geometry = StripeGeometry::new(method);
    let metachunk_data: Vec<u8> =
        (0..length).map(|i| (i * 31 + i / 251 + i / 70_001) as u8).collect();
    let (k, width) = (method.data(), method.width());
    let mut bodies = vec![Vec::new(); width];
    let mut stripes_hash = StripesHash::new();
    for (number, data) in (0..).zip(metachunk_data.chunks(k * BLOCK)) {
        let stripe = geometry.stripe(data.len() as u64, 0).unwrap();
        let mut fragments = vec![vec![0; stripe.fragment_bytes()]; width];
        let mut stripe_hasher = StripeHasher::new(stripe.fragment_bytes());
        for (j, fragment) in fragments.iter_mut().take(k).enumerate() {
            let part = &data[stripe.fragment(j)];
            fragment[..part.len()].copy_from_slice(part);
            stripe_hasher.push(part);
        }
        match method {
            Method::Copies { .. } => {
                let first = fragments[0].clone();
                fragments.fill(first);
            }
            Method::Erasure { .. } => {
                ReedSolomon::new(k, width - k).unwrap().encode(&mut fragments).unwrap();
            }
        }
        let stripe_crc = stripe_hasher.finish();
        stripes_hash.push(stripe_crc);
        for (position, fragment) in fragments.iter().enumerate() {
            let seed = BlockSeed::new(ORIGIN, 2, position as u8);
            bodies[position].extend(fragment);
            bodies[position].extend(seed.tail(number, fragment, stripe_crc));
        }
    }
    let with_footer = |(position, mut body): (u8, Vec<u8>)| {
        let footer = StoredFooter {
            origin: ORIGIN,
            content: BlobId([7; 16]),
            metachunk: 2,
            position,
            length: length as u64,
            stripes_hash: stripes_hash.finish(),
            policy: "P".parse().unwrap(),
            method,
            account: "acme".parse().unwrap(),
            container: "stones".parse().unwrap(),
            object: "cairn.txt".parse().unwrap(),
            frames: None,
        };
        body.extend(footer.encode());
        (ChunkName { blob, metachunk: 2, position, write: WriteId(1 << 20) }, body)
    };
    (0..).zip(bodies).map(with_footer).collect()
}

impl RebuildFixture {
    /// Stores the chunks of a copied metachunk, whose blob is not the origin.
    async fn new(method: &str, length: usize) -> Self {
        let method: Method = method.parse().unwrap();
        let dir = tempfile::tempdir().unwrap();
        let names: Vec<String> = (1..=method.width() + 1).map(|n| format!("v{n}")).collect();
        for (id, name) in (1..).zip(&names) {
            make_volume(&dir.path().join(name), id);
        }
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let config = support::config(dir.path(), &names);
        let server =
            ChunkServer::open_with(config, ChunkDependencies::new(Arc::new(OsDisk))).await.unwrap();
        let grpc = tonic::service::Routes::new(server.grpc_service(support::pool()));
        let inner = Box::new(server.http_handler(support::capabilities()));
        let handler = Arc::new(CountingHandler { inner, requests: AtomicUsize::new(0) });
        let app = App::new(support::key(), grpc, Some(handler.clone()), Arc::new(|| Ok(())), None);
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (stop, stopped) = oneshot::channel::<()>();
        tokio::spawn(serve(listener, app, async move { drop(stopped.await) }, Duration::ZERO));
        let service = chunk::grpc::ControlService::new(server.volumes().clone(), support::pool());
        let chunks = encode(method, length, BLOB);
        let fixture =
            Self { dir, server, service, address, method, length, chunks, handler, _stop: stop };
        for (name, body) in &fixture.chunks {
            fixture.put(u32::from(name.position) + 1, name, body.clone()).await;
        }
        fixture
    }

    async fn put(&self, volume: u32, name: &ChunkName, body: Vec<u8>) {
        let uri = format!("/v1/volumes/{volume}/chunks/{name}");
        let origin = ORIGIN.to_string();
        let request = http::Request::put(uri).header(chunk::http::ORIGIN, origin);
        let request = request.extension(transport::Caller::Daemon);
        let request = request.body(http_body_util::Full::new(Bytes::from(body))).unwrap();
        let response = BufferedResponse::from(
            self.server.http_handler(support::capabilities()).respond(request).await,
        )
        .await;
        assert_eq!(response.status, http::StatusCode::CREATED, "{}", response.text());
    }

    fn spare_volume(&self) -> u32 {
        self.method.width() as u32 + 1
    }

    /// A request to rebuild a position on the spare volume, from the positions whose bits are set in `source_mask`.
    fn request(&self, position: u8, write: u64, source_mask: u32) -> v1::RebuildChunkRequest {
        let sources = self.chunks.iter().filter(|(name, _)| source_mask >> name.position & 1 == 1);
        let source = |(name, _): &(ChunkName, Vec<u8>)| v1::rebuild_chunk_request::Source {
            position: name.position.into(),
            write: name.write.0,
            volume: u32::from(name.position) + 1,
            address: self.address.clone(),
        };
        v1::RebuildChunkRequest {
            era: 0,
            volume: self.spare_volume(),
            chunk: new_name(position, write).to_string(),
            origin: ORIGIN.0.to_vec(),
            method: self.method.to_string(),
            length: self.length as u64,
            sources: sources.map(source).collect(),
            deadline: 20_000,
            origin_write: None,
        }
    }

    async fn rebuild(
        &self,
        request: v1::RebuildChunkRequest,
    ) -> Result<v1::RebuildChunkResponse, Status> {
        self.service.rebuild_chunk(Request::new(request)).await.map(|r| r.into_inner())
    }

    fn path(&self, volume: u32, name: &ChunkName) -> PathBuf {
        chunk::files::VolumePaths::new(&self.dir.path().join(format!("v{volume}")), 1).chunk(name)
    }

    /// Damages the stored chunk of a position.
    fn damage(&self, position: u8, edit: impl FnOnce(&mut Vec<u8>)) {
        let path = self.path(u32::from(position) + 1, &self.chunks[usize::from(position)].0);
        let mut stored = std::fs::read(&path).unwrap();
        edit(&mut stored);
        std::fs::write(path, stored).unwrap();
    }

    fn assert_rebuilt(&self, position: u8, write: u64) {
        let name = new_name(position, write);
        let rebuilt = std::fs::read(self.path(self.spare_volume(), &name)).unwrap();
        assert!(rebuilt == self.chunks[usize::from(position)].1, "{name} differs");
    }

    /// Counts the chunks on the spare volume, once its temporary files are removed.
    async fn files_on_spare(&self) -> usize {
        let paths = chunk::files::VolumePaths::new(
            &self.dir.path().join(format!("v{}", self.spare_volume())),
            1,
        );
        let is_clean = || names_in(&paths.temporaries()).is_empty();
        support::wait_for("the temporary files are removed", is_clean).await;
        let chunks = (0..paths.chunk_dir_count()).map(|n| names_in(&paths.nth_chunk_dir(n)).len());
        chunks.sum()
    }
}

fn new_name(position: u8, write: u64) -> ChunkName {
    ChunkName { blob: BLOB, metachunk: 2, position, write: WriteId(write) }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_survivable_loss_is_rebuilt_byte_for_byte() {
    // Last stripes that are full, short, shorter than k bytes, and the only stripe.
    for length in [1, 5, 4 * BLOCK, 4 * BLOCK + 3, 6 * BLOCK + 12_345] {
        let fixture = RebuildFixture::new("ec/algo=rs_vand,k=4,m=2", length).await;
        let all_positions = (1u32 << 6) - 1;
        let mut write = 2 << 20;
        for lost in (1..=all_positions).filter(|lost| lost.count_ones() <= 2) {
            for position in (0..6u8).filter(|p| lost >> p & 1 == 1) {
                write += 1;
                // Remove earlier results, which would be cloned.
                let spare = fixture.path(fixture.spare_volume(), &new_name(position, write));
                for old in std::fs::read_dir(spare.parent().unwrap()).unwrap() {
                    std::fs::remove_file(old.unwrap().path()).unwrap();
                }
                let request = fixture.request(position, write, all_positions & !lost);
                let rebuilt = fixture.rebuild(request).await.unwrap();
                assert!(rebuilt.lost.is_empty() && rebuilt.read > 0, "{rebuilt:?}");
                fixture.assert_rebuilt(position, write);
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_is_copied_without_decoding() {
    let fixture = RebuildFixture::new("plain/nb_copy=3", 3 * BLOCK + 77).await;
    for (position, source_mask) in [(0, 0b110), (1, 0b100), (2, 0b001)] {
        let rebuilt = fixture.rebuild(fixture.request(position, 5, source_mask)).await.unwrap();
        assert_eq!(rebuilt.read, 3 * BLOCK as u64 + 77);
        fixture.assert_rebuilt(position, 5);
    }
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=4,m=2", 5 * BLOCK).await;
    let rebuilt = fixture.rebuild(fixture.request(3, 5, 0b111111)).await.unwrap();
    assert_eq!(rebuilt.read, BLOCK as u64 + BLOCK as u64 / 4, "one chunk was read");
    fixture.assert_rebuilt(3, 5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_missing_and_silent_sources_are_replaced_by_others() {
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=4,m=3", 9 * BLOCK).await;
    // A flipped bit in the second block, and a missing chunk.
    fixture.damage(1, |stored| stored[BLOCK + 100] ^= 1);
    std::fs::remove_file(fixture.path(3, &fixture.chunks[2].0)).unwrap();
    let mut rebuilt = fixture.rebuild(fixture.request(0, 5, 0b1111110)).await.unwrap();
    rebuilt.lost.sort_unstable();
    assert_eq!(rebuilt.lost, [1, 2]);
    fixture.assert_rebuilt(0, 5);
    // A third loss is too many, and the rebuild leaves no file behind.
    let error = fixture.rebuild(fixture.request(3, 6, 0b1110110)).await.unwrap_err();
    assert_eq!(error.code(), Code::DataLoss, "{error}");
    assert!(error.message().contains("position 1: corrupt"), "{error}");
    assert_eq!(fixture.files_on_spare().await, 1);

    // A server that accepts connections and never responds.
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=4,m=2", 5 * BLOCK).await;
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut request = fixture.request(0, 5, 0b111110);
    request.sources[1].address = silent.local_addr().unwrap().to_string();
    let rebuilt = fixture.rebuild(request.clone()).await.unwrap();
    assert_eq!(rebuilt.lost, [0u32; 0], "a timeout does not mean that the chunk is lost");
    fixture.assert_rebuilt(0, 5);
    // If that server is needed, the rebuild fails at its deadline.
    request.chunk = new_name(0, 6).to_string();
    std::fs::remove_file(fixture.path(fixture.spare_volume(), &new_name(0, 5))).unwrap();
    request.sources.truncate(4);
    request.deadline = 700;
    let error = fixture.rebuild(request).await.unwrap_err();
    assert_eq!(error.code(), Code::Unavailable, "{error}");
    assert_eq!(fixture.files_on_spare().await, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_data_with_a_valid_checksum_does_not_corrupt_a_rebuild() {
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=4,m=3", 4 * BLOCK).await;
    let (name, stored) = fixture.chunks[5].clone();
    // Wrong parity with valid checksums, which only decoding reveals.
    fixture.damage(5, |bytes| {
        bytes[77] ^= 8;
        let stripe_crc = u32::from_le_bytes(stored[BLOCK + 4..BLOCK + 8].try_into().unwrap());
        let tail = BlockSeed::of(&name, ORIGIN).tail(0, &bytes[..BLOCK], stripe_crc);
        bytes[BLOCK..BLOCK + 8].copy_from_slice(&tail);
    });
    // Positions 4 and 5 must replace 0 and 1; position 6 shows which of them is wrong.
    let rebuilt = fixture.rebuild(fixture.request(0, 5, 0b1111100)).await.unwrap();
    assert_eq!(rebuilt.lost, [5]);
    fixture.assert_rebuilt(0, 5);
    // The chunk's replica has a wrong stripe checksum, so the other chunks are used.
    fixture.damage(2, |bytes| bytes[BLOCK + 4] ^= 1);
    fixture.rebuild(fixture.request(2, 5, 0b1011111)).await.unwrap();
    fixture.assert_rebuilt(2, 5);
    let copies = RebuildFixture::new("plain/nb_copy=3", 2 * BLOCK).await;
    copies.damage(0, |bytes| bytes[BLOCK + 4] ^= 1);
    let rebuilt = copies.rebuild(copies.request(2, 5, 0b011)).await.unwrap();
    assert_eq!(rebuilt.lost, [0]);
    copies.assert_rebuilt(2, 5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rebuilds_are_idempotent_and_clone_a_local_replica() {
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=4,m=2", 5 * BLOCK).await;
    let request = fixture.request(0, 5, 0b111110);
    let twice = tokio::join!(fixture.rebuild(request.clone()), fixture.rebuild(request.clone()));
    assert_eq!((twice.0.unwrap().bytes, twice.1.unwrap().bytes), {
        let bytes = fixture.chunks[0].1.len() as u64;
        (bytes, bytes)
    });
    let again = fixture.rebuild(request.clone()).await.unwrap();
    assert_eq!(again.read, 0);
    // The result of another attempt is cloned, without any source.
    let clone = fixture.rebuild(fixture.request(0, 6, 0)).await.unwrap();
    assert_eq!((clone.read, clone.bytes), (0, again.bytes));
    fixture.assert_rebuilt(0, 6);
    // The spare volume holds the origin's chunk, of which the lost chunk was a copy.
    let origin = &encode(fixture.method, fixture.length, ORIGIN)[1];
    fixture.put(fixture.spare_volume(), &origin.0, origin.1.clone()).await;
    let origin_write = Some(origin.0.write.0);
    let of_origin = v1::RebuildChunkRequest { origin_write, ..fixture.request(1, 5, 0) };
    let clone = fixture.rebuild(of_origin).await.unwrap();
    assert_eq!(clone.read, 0);
    fixture.assert_rebuilt(1, 5);
    // A damaged chunk under the target name is not replaced.
    let path = fixture.path(fixture.spare_volume(), &new_name(0, 5));
    std::fs::write(&path, b"not a chunk").unwrap();
    let error = fixture.rebuild(request).await.unwrap_err();
    assert_eq!(error.code(), Code::AlreadyExists, "{error}");
    assert_eq!(std::fs::read(path).unwrap(), b"not a chunk");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chunk_that_no_chunk_map_references_is_not_cloned() {
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=4,m=2", 5 * BLOCK).await;
    let (planted, bytes) = encode(fixture.method, fixture.length, ORIGIN).swap_remove(1);
    fixture.put(fixture.spare_volume(), &planted, bytes).await;
    let without_sources = |write, origin_write| v1::RebuildChunkRequest {
        origin_write: Some(origin_write),
        ..fixture.request(1, write, 0)
    };
    fixture.rebuild(without_sources(5, 0)).await.unwrap_err();
    fixture.rebuild(without_sources(6, planted.write.0)).await.unwrap();
    fixture.assert_rebuilt(1, 6);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_cancels_the_rebuild_of_its_chunk() {
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=4,m=2", 5 * BLOCK).await;
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut request = fixture.request(0, 5, 0b111110);
    for source in &mut request.sources {
        source.address = silent.local_addr().unwrap().to_string();
    }
    let chunk = request.chunk.clone();
    let rebuild = fixture.rebuild(request);
    let delete = async {
        // The rebuild connects to its sources, so it is running.
        let connection = silent.accept().await.unwrap();
        let request =
            v1::DeleteChunksRequest { volume: fixture.spare_volume(), chunks: vec![chunk], era: 0 };
        let response = fixture.service.delete_chunks(Request::new(request)).await.unwrap();
        drop(connection);
        response.into_inner().failures
    };
    let (rebuilt, failures) = tokio::join!(rebuild, delete);
    assert_eq!(rebuilt.unwrap_err().code(), Code::Aborted);
    assert!(failures.is_empty());
    assert_eq!(fixture.files_on_spare().await, 0);
}

#[tokio::test]
async fn a_small_chunk_takes_one_request_per_source() {
    let (erasure, copies) = ("ec/algo=rs_vand,k=4,m=2", "plain/nb_copy=3");
    for (method, sources, expected) in [(erasure, !0b10, 4), (erasure, !0, 1), (copies, !0b10, 1)] {
        let fixture = RebuildFixture::new(method, 2 * BLOCK).await;
        let mut counts = Vec::new();
        // Hedged reads add requests on a busy machine.
        for write in 5..10 {
            fixture.rebuild(fixture.request(1, write, sources)).await.unwrap();
            fixture.assert_rebuilt(1, write);
            counts.push(fixture.handler.requests.swap(0, Ordering::Relaxed));
            std::fs::remove_file(fixture.path(fixture.spare_volume(), &new_name(1, write)))
                .unwrap();
        }
        assert!(counts.contains(&expected), "{method}: {counts:?}");
    }
}

#[tokio::test]
async fn damage_in_the_source_of_the_footer_is_reported() {
    let edits: [fn(&mut Vec<u8>); 4] = [
        |stored| stored[9] ^= 1,
        |stored| stored.insert(0, 1),
        |stored| stored.truncate(100),
        |stored| *stored.last_mut().unwrap() ^= 1,
    ];
    for edit in edits {
        let fixture = RebuildFixture::new("ec/algo=rs_vand,k=2,m=2", 3 * BLOCK).await;
        fixture.damage(1, edit);
        assert_eq!(fixture.rebuild(fixture.request(0, 5, 0b1110)).await.unwrap().lost, [1]);
        fixture.assert_rebuilt(0, 5);
    }
}

#[tokio::test]
async fn a_chunk_that_the_index_lacks_is_not_replaced() {
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=2,m=1", 100).await;
    let path = fixture.path(fixture.spare_volume(), &new_name(0, 5));
    std::fs::write(&path, &fixture.chunks[0].1).unwrap();
    assert_eq!(fixture.rebuild(fixture.request(0, 5, 0b110)).await.unwrap().read, 0);
    std::fs::write(&path, b"not a chunk").unwrap();
    let error = fixture.rebuild(fixture.request(0, 5, 0b110)).await.unwrap_err();
    assert_eq!(error.code(), Code::AlreadyExists, "{error}");
}

#[tokio::test]
async fn invalid_rebuild_requests_are_rejected() {
    let fixture = RebuildFixture::new("ec/algo=rs_vand,k=2,m=1", 100).await;
    type Edit = fn(&mut v1::RebuildChunkRequest);
    let edits: [(Edit, Code); 8] = [
        (|r| r.chunk = "x".into(), Code::InvalidArgument),
        (|r| r.chunk = new_name(3, 5).to_string(), Code::InvalidArgument),
        (|r| r.origin.clear(), Code::InvalidArgument),
        (|r| r.method = "ec/k=1".into(), Code::InvalidArgument),
        (|r| r.length = 0, Code::InvalidArgument),
        (|r| r.length = u64::MAX, Code::InvalidArgument),
        (|r| r.sources[0].position = r.sources[1].position, Code::InvalidArgument),
        (|r| r.volume = 99, Code::NotFound),
    ];
    for (number, (edit, code)) in edits.into_iter().enumerate() {
        let mut request = fixture.request(0, 5, 0b110);
        edit(&mut request);
        let error = fixture.rebuild(request).await.unwrap_err();
        assert_eq!(error.code(), code, "{number}: {error}");
    }
    // The request has another metachunk length than the sources.
    let error =
        fixture.rebuild(v1::RebuildChunkRequest { length: 99, ..fixture.request(0, 5, 0b110) });
    assert_eq!(error.await.unwrap_err().code(), Code::DataLoss);
    assert_eq!(fixture.files_on_spare().await, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_blocks_in_different_stripes_of_all_sources_are_survived() {
    for method in ["ec/algo=rs_vand,k=4,m=2", "plain/nb_copy=2"] {
        let fixture = RebuildFixture::new(method, 24 * BLOCK).await;
        let positions = 0..fixture.method.width() as u8;
        for position in positions.clone() {
            fixture.damage(position, |stored| stored[usize::from(position) * BLOCK + 100] ^= 1);
        }
        for position in positions {
            fixture.rebuild(fixture.request(position, 5, u32::MAX)).await.unwrap();
            fixture.assert_rebuilt(position, 5);
        }
    }
}
