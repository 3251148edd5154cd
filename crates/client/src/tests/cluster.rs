//! A chunk server with many volumes on a loopback socket, with fault injection, and fakes for the metadata.

use crate::{
    Download, Error, Source,
    counters::Counters,
    memory::TransferMemory,
    read::{
        damage::{Damage, Damages},
        reader::{self, ChunkLocations, ReadContext, ReadMetadata},
    },
    rpc::chunk_servers::{ChunkClient, VolumeRef},
    write::{
        metachunk::{MetachunkPlacement, Relocation, WriteContext},
        orphans::OrphanGuard,
        writer::{DataWriter, MetachunkPlacer, SOURCE_STALL_TIMEOUT, WriteSpec, WrittenData},
    },
};
use bytes::Bytes;
use chunk::{
    ChunkServer, Config, VolumeConfig,
    files::VolumePaths,
    http::ChunkHandler,
    identity::{VOLUME_FORMAT, VolumeIdentity},
};
use futures::{FutureExt, future::BoxFuture};
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt;
use model::{
    BlobId, Body, ChunkName, ClusterId, Extent, Object, ObjectEntry, Policy, Properties, Version,
    VolumeId, WriteId,
};
use multimd5::Hashers;
use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::Range, path::PathBuf, sync::Arc, time::Duration};
use transport::{App, HttpHandler, HttpPool, Secret, TcpConnector, VolumeQueue};

/// A fault of one volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum VolumeFault {
    /// Rejects a PUT before its body.
    RejectPut,
    /// Stops reading a PUT's body after this many bytes.
    HangPut(usize),
    /// Fails a PUT's body after this many bytes.
    BreakPut(usize),
    /// Never responds to a GET.
    HangGet,
    /// Rejects every GET.
    RejectGet,
    /// Fails every GET after this many bytes.
    BreakGet(usize),
    /// Serves each request only after this time, as behind a long queue.
    Delay(Duration),
    /// Like `Delay`, and reports a queue of other clients with this length.
    Queue(Duration, u32),
    /// Rejects every request, as a server does whose transfer memory is used up.
    NoMemory,
}

#[derive(Clone)]
struct FaultyHandler {
    inner: ChunkHandler,
    faults: Arc<Mutex<BTreeMap<u32, VolumeFault>>>,
    requests: Arc<Mutex<Vec<String>>>,
}

type HttpReply = Response<transport::Body>;

fn unavailable_response() -> HttpReply {
    let mut response = Response::new(transport::full_body("out of order"));
    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    response
}

/// Lets bytes through up to a limit, then hangs or fails.
fn fail_after<B>(body: B, limit: usize, hang: bool) -> transport::Body
where
    B: http_body::Body<Data = Bytes> + Send + 'static,
    B::Error: std::fmt::Display,
{
    let stream =
        futures::stream::unfold((Box::pin(body), 0), move |(mut body, bytes_passed)| async move {
            if bytes_passed >= limit {
                if hang {
                    futures::future::pending::<()>().await;
                }
                // Like the chunk server, send the headers first.
                tokio::task::yield_now().await;
                return Some((Err("broken on purpose".into()), (body, 0)));
            }
            let frame = body.frame().await?;
            let frame = frame.map_err(|e| transport::BoxError::from(e.to_string()));
            let length = frame.as_ref().ok().and_then(|f| f.data_ref()).map_or(0, Bytes::len);
            Some((frame, (body, bytes_passed + length)))
        });
    http_body_util::StreamBody::new(stream).boxed_unsync()
}

impl HttpHandler for FaultyHandler {
    fn handle(&self, request: Request<transport::Body>) -> BoxFuture<'_, HttpReply> {
        let path = request.uri().path().to_owned();
        let volume = path.split('/').nth(3).and_then(|v| v.parse().ok()).unwrap_or(0);
        let fault = self.faults.lock().get(&volume).copied();
        self.requests.lock().push(format!("{} {volume}", request.method()));
        async move {
            match (request.method().as_str(), fault) {
                ("PUT", Some(VolumeFault::RejectPut)) => unavailable_response(),
                ("PUT", Some(VolumeFault::HangPut(limit))) => {
                    self.inner.respond(request.map(|b| fail_after(b, limit, true))).await
                }
                ("PUT", Some(VolumeFault::BreakPut(limit))) => {
                    self.inner.respond(request.map(|b| fail_after(b, limit, false))).await
                }
                ("GET", Some(VolumeFault::HangGet)) => futures::future::pending().await,
                ("GET", Some(VolumeFault::RejectGet)) => unavailable_response(),
                ("GET", Some(VolumeFault::BreakGet(limit))) => {
                    self.inner.respond(request).await.map(|b| fail_after(b, limit, false))
                }
                (_, Some(VolumeFault::Delay(time) | VolumeFault::Queue(time, _))) => {
                    tokio::time::sleep(time).await;
                    self.inner.respond(request).await
                }
                (_, Some(VolumeFault::NoMemory)) => {
                    let cause = model::rejection::too_many_transfers().encode_cause();
                    let body = serde_json::json!({"message": "no memory", "cause": cause});
                    unavailable_response().map(|_| transport::full_body(body.to_string()))
                }
                _ => self.inner.respond(request).await,
            }
        }
        .boxed()
    }

    fn queues(&self) -> Vec<VolumeQueue> {
        let queue_of = |(volume, fault): (&u32, &VolumeFault)| {
            let VolumeFault::Queue(_, length) = *fault else { return None };
            Some(VolumeQueue { volume: VolumeId(*volume), length, stored_chunks: 0 })
        };
        self.faults.lock().iter().filter_map(queue_of).collect()
    }
}

/// Waits until a condition holds.
pub(super) async fn wait_for(event: &str, condition: impl Fn() -> bool) {
    let deadline = std::time::Instant::now() + Duration::from_secs(60);
    while !condition() {
        assert!(std::time::Instant::now() < deadline, "not within 60 s: {event}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

pub(super) const BLOB: BlobId = BlobId([0xb1; 16]);

/// The chunk server, and a client for it.
pub(super) struct ChunkFixture {
    dir: tempfile::TempDir,
    faults: Arc<Mutex<BTreeMap<u32, VolumeFault>>>,
    requests: Arc<Mutex<Vec<String>>>,
    /// The volumes that the client looks for at another server.
    pub(super) other_addresses: BTreeMap<u32, String>,
    pub(super) servers: Arc<ChunkClient>,
    pub(super) counters: Arc<Counters>,
    pub(super) reports: Arc<Mutex<Vec<Damage>>>,
    /// The number of calls to locate the object again.
    pub(super) locate_calls: Arc<Mutex<u32>>,
    /// Whether writes compute the MD5 too.
    pub(super) md5: bool,
    /// How long a source may take to fill a stripe before its metachunk is closed.
    pub(super) stall_timeout: Duration,
    /// Whether writes move away from volumes that fail.
    pub(super) relocates: bool,
    pub(super) compresses: bool,
    /// The budget of writes.
    pub(super) memory: TransferMemory,
    address: String,
    volume_count: u32,
}

fn make_volume(path: PathBuf, id: u32) {
    let identity = VolumeIdentity {
        format: VOLUME_FORMAT,
        identity: format!("{id:032x}"),
        fan_out_digits: 1,
        cluster: Some(ClusterId([0xc1; 16])),
        id: Some(VolumeId(id)),
    };
    let paths = VolumePaths::new(&path, 1);
    for n in 0..paths.chunk_dir_count() {
        std::fs::create_dir_all(paths.nth_chunk_dir(n)).unwrap();
    }
    std::fs::create_dir_all(paths.temporaries()).unwrap();
    identity.write(&disk::OsDisk, &paths.identity()).unwrap();
}

impl ChunkFixture {
    pub(super) async fn new(count: u32) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = |id: u32| dir.path().join(format!("v{id}"));
        (1..=count).for_each(|id| make_volume(path(id), id));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let volume = |id| VolumeConfig::disk(path(id), format!("host{id}.disk").parse().unwrap());
        let config = Config {
            data_dir: dir.path().join("data"),
            volumes: (1..=count).map(volume).collect(),
            address: address.clone(),
            cluster: None,
            format: false,
            needs_volume: true,
            disk_sleep_after: None,
            reserve_bytes: None,
        };
        let server = ChunkServer::open(config, Arc::new(disk::OsDisk)).await.unwrap();
        let key = Secret::new([7; 32]).access_key();
        let (faults, requests) = <(Arc<Mutex<_>>, Arc<Mutex<_>>)>::default();
        let handler = FaultyHandler {
            inner: server.http_handler(Secret::new([7; 32]).keys().capabilities),
            faults: faults.clone(),
            requests: requests.clone(),
        };
        let health = Arc::new(|| Ok(()));
        let app = App::new(key.clone(), Default::default(), Some(Arc::new(handler)), health, None);
        tokio::spawn(async move {
            transport::serve(listener, app, futures::future::pending(), Duration::ZERO).await;
            drop(server);
        });
        let servers = Arc::new(ChunkClient::new(HttpPool::new(Arc::new(TcpConnector), &key)));
        Self {
            dir,
            faults,
            requests,
            servers,
            counters: Arc::default(),
            reports: Arc::default(),
            locate_calls: Arc::default(),
            md5: true,
            stall_timeout: SOURCE_STALL_TIMEOUT,
            relocates: false,
            compresses: false,
            memory: TransferMemory::new(64 << 20),
            other_addresses: BTreeMap::new(),
            address,
            volume_count: count,
        }
    }

    pub(super) fn inject_fault(&self, volume: u32, fault: VolumeFault) {
        self.faults.lock().insert(volume, fault);
    }

    pub(super) fn clear_faults(&self) {
        self.faults.lock().clear();
    }

    /// Requests since the last call, as method and volume.
    pub(super) fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut *self.requests.lock())
    }

    pub(super) fn volumes(&self) -> Vec<VolumeRef> {
        let volume = |id| VolumeRef {
            remote: false,
            address: self.other_addresses.get(&id).unwrap_or(&self.address).clone(),
            up: true,
            ..VolumeRef::unknown(VolumeId(id))
        };
        (1..=self.volume_count).map(volume).collect()
    }

    /// The path of a chunk's file.
    pub(super) fn chunk_path(&self, volume: VolumeId, name: &ChunkName) -> PathBuf {
        VolumePaths::new(&self.dir.path().join(format!("v{volume}")), 1).chunk(name)
    }

    /// The number of complete and temporary chunk files on all volumes.
    pub(super) fn chunk_file_count(&self) -> usize {
        let files = |id| {
            let paths = VolumePaths::new(&self.dir.path().join(format!("v{id}")), 1);
            let dirs = (0..paths.chunk_dir_count()).map(|n| paths.nth_chunk_dir(n));
            dirs.chain([paths.temporaries()])
                .map(|dir| std::fs::read_dir(dir).unwrap().count())
                .sum::<usize>()
        };
        (1..=self.volume_count).map(files).sum()
    }

    /// Writes an object, with position n on volume n + 1.
    pub(super) async fn write(
        &self,
        policy: &Policy,
        source: impl Into<Source>,
    ) -> Result<WrittenData, Error> {
        let source = source.into();
        let spec = WriteSpec {
            account: "acme".parse().unwrap(),
            container: "stones".parse().unwrap(),
            object: "cairn".parse().unwrap(),
            content: BLOB,
            policy: policy.clone(),
            hashers: self.md5.then(Hashers::of_the_process),
            length: source.size,
            quota: None,
            stall_timeout: self.stall_timeout,
            compresses: self.compresses,
            verifies_frames: false,
        };
        let candidates = self.volumes();
        let context = WriteContext {
            servers: self.servers.clone(),
            counters: self.counters.clone(),
            orphans: Arc::new(OrphanGuard::new(self.servers.clone())),
            blob: BLOB,
            quorum: policy.method.quorum(),
            window: crate::memory::TransferWindow::new(crate::write::writer::BATCHES_IN_FLIGHT),
            relocation: self.relocates.then(|| Relocation {
                readable_from: policy.method.data(),
                volumes: Box::new(move || {
                    candidates.iter().map(|v| (v.id, v.address.clone())).collect()
                }),
            }),
            disturbed: Default::default(),
            failed: Default::default(),
            error: Default::default(),
            frame_window: crate::memory::TransferWindow::new(3),
        };
        let orphans = context.orphans.clone();
        let volumes = self.volumes();
        let placer = FixedPlacer { volumes, width: policy.method.width() };
        let first = placer.placements(1);
        let memory = self.memory.clone();
        let writer = DataWriter::new(spec, Arc::new(context), Arc::new(placer), memory, first)?;
        let written = writer.write(source).await?;
        orphans.disarm();
        orphans.rearm_unreferenced();
        Ok(written)
    }

    /// The object that a locate call would return for the written data.
    pub(super) fn object(&self, policy: &Policy, written: &WrittenData) -> Object {
        let extent = Extent {
            blob: BLOB,
            origin: BLOB,
            policy: policy.name.clone(),
            method: policy.method,
            chunk_blocks: policy.chunk_blocks,
            metachunks: written.metachunks.clone(),
        };
        let entry = ObjectEntry {
            id: None,
            current_since: None,
            current_until: None,
            notes: Default::default(),
            checksum: None,
            lock: Default::default(),
            tags: None,
            owner: None,
            parts: None,
            name: "cairn".parse().unwrap(),
            version: Version(10),
            latest: true,
            marker: false,
            drained: false,
            content: BLOB.into(),
            size: written.size,
            hash: Some(written.hash),
            md5: written.md5,
            mime_type: String::new(),
            delete_at: None,
            policy: policy.name.clone(),
            created: 0,
            modified: 0,
            properties: None,
        };
        let body = Body::Extents(if written.size > 0 { vec![extent] } else { Vec::new() });
        Object {
            entry,
            properties: Properties::new(),
            description: Default::default(),
            grants: None,
            encryption: None,
            method: None,
            body,
        }
    }

    pub(super) fn open(&self, object: &Object, ranges: &[Range<u64>]) -> Download {
        let damages = Damages::default();
        let located = Arc::new(Mutex::new(object.clone()));
        let metadata = FakeMetadata {
            object: located,
            volumes: self.volumes(),
            reports: self.reports.clone(),
            locate_calls: self.locate_calls.clone(),
        };
        self.open_with(object, ranges, metadata, damages)
    }

    /// Empties the budget of hedges, so that none of the next 18 requests is hedged, however slow the machine is.
    fn spend_hedges(&self) {
        let health = &self.servers.health;
        while health.take_hedge() {}
        // Spend the remaining fraction of a token too.
        while !health.take_hedge() {
            health.earn_hedge();
        }
    }

    /// Opens a download. It has a budget of hedges only if a volume hangs: hedges change which chunks are read.
    pub(super) fn open_with(
        &self,
        object: &Object,
        ranges: &[Range<u64>],
        metadata: FakeMetadata,
        damages: Damages,
    ) -> Download {
        if !self.faults.lock().values().any(|fault| *fault == VolumeFault::HangGet) {
            self.spend_hedges();
        }
        let context = ReadContext {
            servers: self.servers.clone(),
            memory: TransferMemory::new(64 << 20),
            counters: self.counters.clone(),
            metadata: Arc::new(metadata),
            damages: damages.clone(),
        };
        let size = object.entry.size;
        let is_whole_object = ranges.len() == 1 && ranges[0] == (0..size);
        let locations = ChunkLocations::new(object.clone(), self.volumes());
        let sections = reader::ReadSection::single(
            context.metadata.clone(),
            locations,
            ranges,
            is_whole_object,
        );
        let (messages, task) = reader::start(context, sections);
        Download::new(object.clone(), ranges.to_vec(), damages, messages, task)
    }

    /// Reads a range, and also returns the damage that the read found.
    pub(super) async fn read(
        &self,
        object: &Object,
        range: Range<u64>,
    ) -> (Result<Bytes, Error>, Vec<Damage>) {
        let download = self.open(object, std::slice::from_ref(&range));
        let damages = download.damages();
        (download.bytes().await, damages.list())
    }
}

struct FixedPlacer {
    volumes: Vec<VolumeRef>,
    width: usize,
}

impl FixedPlacer {
    fn placements(&self, count: u32) -> Vec<MetachunkPlacement> {
        let (volumes, spares) = self.volumes.split_at(self.width.min(self.volumes.len()));
        let placed = volumes.iter().cloned().map(Some).chain(std::iter::repeat(None));
        let placement = MetachunkPlacement {
            write_id: WriteId(0x0123_4567_89ab),
            volumes: placed.take(self.width).collect(),
            spares: spares.to_vec(),
        };
        vec![placement; count as usize]
    }
}

impl MetachunkPlacer for FixedPlacer {
    fn place(
        &self,
        count: u32,
        avoid: Vec<VolumeId>,
    ) -> BoxFuture<'static, Result<Vec<MetachunkPlacement>, Error>> {
        let mut volumes = self.volumes.clone();
        volumes.retain(|volume| !avoid.contains(&volume.id));
        let mut placements = Self { volumes, width: self.width }.placements(count);
        placements.iter_mut().for_each(|placement| placement.write_id.0 += avoid.len() as u64);
        futures::future::ready(Ok(placements)).boxed()
    }
}

/// Fake metadata for one object.
pub(super) struct FakeMetadata {
    pub(super) object: Arc<Mutex<Object>>,
    pub(super) volumes: Vec<VolumeRef>,
    pub(super) reports: Arc<Mutex<Vec<Damage>>>,
    pub(super) locate_calls: Arc<Mutex<u32>>,
}

impl ReadMetadata for FakeMetadata {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        *self.locate_calls.lock() += 1;
        let response = (self.object.lock().clone(), self.volumes.clone());
        futures::future::ready(Ok(response)).boxed()
    }

    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        self.reports.lock().extend(damages);
        futures::future::ready(Ok(())).boxed()
    }
}

/// Pseudorandom bytes, so that a misplaced block is noticed.
pub(super) fn test_data(length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(b"content").finalize_xof().fill(&mut bytes);
    bytes.into()
}

/// A policy with small chunks.
pub(super) fn policy(method: &str, chunk_blocks: u32) -> Policy {
    Policy {
        name: "TEST".parse().unwrap(),
        method: method.parse().unwrap(),
        chunk_blocks,
        small: None,
    }
}
