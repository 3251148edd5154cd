//! The floor (lower bound) for the cost of storing and reading large objects.
//!
//! PUT computes the BLAKE3 of the data, the parity, and a CRC-32 per fragment. It sends each chunk over its own
//! loopback HTTP/1.1 connection to another process, which writes the chunk to a file and syncs it. GET reads k chunks
//! from their files over k connections, and computes a CRC-32 per fragment and the BLAKE3 of the data. There are no
//! names, metadata, footers, progress reports, replacement volumes or server-side checks.

use crate::daemons::Daemon;
use anyhow::{Context, ensure};
use bytes::{Buf, Bytes};
use disk::{Disk, File, OpenMode, OsDisk};
use erasure::Codec;
use futures::{StreamExt, future::try_join_all, stream};
use http::{Method, Request, Response};
use http_body::{Frame, SizeHint};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Incoming;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::{
    hint::black_box,
    io::IoSlice,
    path::{Path, PathBuf},
    pin::Pin,
    process::Command,
    sync::{Arc, Mutex, PoisonError},
    task::{Context as TaskContext, Poll},
};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::mpsc,
};
use transport::{Body, BoxError, full_body};

/// The size of a fragment.
pub const BLOCK: usize = 64 * 1024;
/// The argument that makes this program the floor's server.
pub const SERVER_MODE: &str = "serve-the-floor";
/// The distance between parity fragments in memory.
const PITCH: usize = BLOCK + 64;
/// Bytes read or written by one call.
const BATCH: usize = 256 * 1024;
/// The read buffer of a connection.
const CONNECTION_BUFFER: usize = 512 * 1024;
/// The number of stripes that may be queued for the connections.
const STRIPES_AHEAD: usize = 4;

/// A pool of reusable buffers.
#[derive(Clone, Default)]
struct Pool(Arc<Mutex<Vec<Vec<u8>>>>);

struct Pooled {
    memory: Vec<u8>,
    bytes: usize,
    pool: Pool,
}

impl Pool {
    fn take(&self, bytes: usize) -> Pooled {
        let reused = self.0.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let mut memory = reused.unwrap_or_default();
        if memory.len() < bytes {
            memory.resize(bytes, 0);
        }
        Pooled { memory, bytes, pool: self.clone() }
    }
}

impl AsRef<[u8]> for Pooled {
    fn as_ref(&self) -> &[u8] {
        &self.memory[..self.bytes]
    }
}

impl Drop for Pooled {
    fn drop(&mut self) {
        let memory = std::mem::take(&mut self.memory);
        self.pool.0.lock().unwrap_or_else(PoisonError::into_inner).push(memory);
    }
}

/// Serves files of a directory until it is killed.
pub async fn serve(directory: PathBuf) -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("{}", listener.local_addr()?);
    let pool = Pool::default();
    loop {
        let (connection, _) = listener.accept().await?;
        connection.set_nodelay(true)?;
        let (directory, pool) = (directory.clone(), pool.clone());
        let service = hyper::service::service_fn(move |request| {
            let (directory, pool) = (directory.clone(), pool.clone());
            async move { respond(&directory, pool, request).await }
        });
        let mut builder = hyper::server::conn::http1::Builder::new();
        builder.timer(TokioTimer::new()).max_buf_size(CONNECTION_BUFFER);
        tokio::spawn(builder.serve_connection(TokioIo::new(connection), service));
    }
}

async fn respond(
    directory: &Path,
    pool: Pool,
    request: Request<Incoming>,
) -> Result<Response<Body>, BoxError> {
    let path = directory.join(request.uri().path().trim_start_matches('/'));
    if request.method() == Method::PUT {
        let file = OsDisk.open(&path, OpenMode::CreateNew)?;
        receive(&file, request.into_body()).await?;
        tokio::task::spawn_blocking(move || file.sync_data()).await??;
        return Ok(Response::new(full_body(Bytes::new())));
    }
    let file = OsDisk.open(&path, OpenMode::Read)?;
    let bytes = file.len()?;
    let pieces = stream::iter((0..bytes).step_by(BATCH)).map(move |offset| {
        let mut buffer = pool.take(BATCH.min((bytes - offset) as usize));
        let length = buffer.bytes;
        file.read_at(&mut buffer.memory[..length], offset)?;
        Ok::<_, BoxError>(Frame::data(Bytes::from_owner(buffer)))
    });
    let mut response = Response::new(StreamBody::new(pieces).boxed_unsync());
    response.headers_mut().insert(http::header::CONTENT_LENGTH, bytes.into());
    Ok(response)
}

async fn receive(file: &Arc<dyn File>, mut body: Incoming) -> Result<(), BoxError> {
    let (mut batch, mut bytes, mut offset) = (Vec::<Bytes>::new(), 0, 0);
    loop {
        let frame = body.frame().await.transpose()?;
        let ended = frame.is_none();
        if let Some(data) = frame.and_then(|frame| frame.into_data().ok()) {
            bytes += data.len();
            batch.push(data);
        }
        if bytes >= BATCH || ended {
            let slices: Vec<_> = batch.iter().map(|piece| IoSlice::new(piece)).collect();
            file.write_all_at(&slices, offset)?;
            offset += bytes as u64;
            bytes = 0;
            batch.clear();
        }
        if ended {
            return Ok(());
        }
    }
}

/// The client side: owns the server process.
pub struct Floor {
    directory: PathBuf,
    server: Daemon,
    pool: Pool,
}

impl Floor {
    pub fn start(directory: &Path) -> anyhow::Result<Self> {
        std::fs::create_dir(directory)?;
        let mut command = Command::new(std::env::current_exe()?);
        let server = Daemon::start(command.arg(SERVER_MODE).arg(directory))?;
        Ok(Self { directory: directory.into(), server, pool: Pool::default() })
    }

    pub fn pid(&self) -> Option<u32> {
        Some(self.server.pid())
    }

    pub fn object(&self, name: &str, data: usize, parity: usize, content: Bytes) -> Object {
        Object {
            address: self.server.first_line.trim().to_owned(),
            name: name.to_owned(),
            data,
            parity,
            content,
            pool: self.pool.clone(),
        }
    }

    /// Removes the files of objects.
    pub fn remove_chunks(&self, names: &[String], width: usize) -> anyhow::Result<()> {
        for name in names {
            for position in 0..width {
                std::fs::remove_file(self.directory.join(format!("{name}.{position}")))?;
            }
        }
        Ok(())
    }
}

/// An object's data, a whole number of stripes, and its erasure code.
pub struct Object {
    address: String,
    name: String,
    data: usize,
    parity: usize,
    content: Bytes,
    pool: Pool,
}

impl Object {
    pub async fn put(self) -> anyhow::Result<()> {
        let codec = Codec::new(self.data, self.parity)?;
        let (mut senders, mut puts) = (Vec::new(), Vec::new());
        for position in 0..self.data + self.parity {
            let (sender, receiver) = mpsc::channel(STRIPES_AHEAD);
            let left = (self.content.len() / self.data) as u64;
            let body = ChunkBody { receiver, left }.boxed_unsync();
            puts.push(tokio::spawn(self.send_request(Method::PUT, position, body)));
            senders.push(sender);
        }
        let mut hasher = blake3::Hasher::new();
        for start in (0..self.content.len()).step_by(self.data * BLOCK) {
            let stripe = self.content.slice(start..start + self.data * BLOCK);
            hasher.update(&stripe);
            let data: Vec<&[u8]> = stripe.chunks(BLOCK).collect();
            let mut buffer = self.pool.take(self.parity * PITCH + 64);
            let aligned = buffer.memory.as_ptr().align_offset(64).min(64);
            let area = &mut buffer.memory[aligned..aligned + self.parity * PITCH];
            let mut parity: Vec<_> = area.chunks_mut(PITCH).map(|f| &mut f[..BLOCK]).collect();
            codec.encode(&data, &mut parity)?;
            let parity = Bytes::from_owner(buffer);
            let fragment = |p: usize| match p.checked_sub(self.data) {
                None => stripe.slice(p * BLOCK..(p + 1) * BLOCK),
                Some(p) => parity.slice(aligned + p * PITCH..aligned + p * PITCH + BLOCK),
            };
            for (position, chunk_sender) in senders.iter().enumerate() {
                let fragment = fragment(position);
                black_box(crc32fast::hash(&fragment));
                chunk_sender.send(fragment).await.context("the upload of a chunk stopped early")?;
            }
        }
        black_box(hasher.finalize());
        drop(senders);
        for put in puts {
            put.await??;
        }
        Ok(())
    }

    pub async fn get(self) -> anyhow::Result<()> {
        let get = |position| self.send_request(Method::GET, position, full_body(Bytes::new()));
        let mut bodies: Vec<Blocks> = try_join_all((0..self.data).map(get))
            .await?
            .into_iter()
            .map(|response| Blocks { body: response.into_body(), buffered: Bytes::new() })
            .collect();
        let mut hasher = blake3::Hasher::new();
        for _ in (0..self.content.len()).step_by(self.data * BLOCK) {
            for body in &mut bodies {
                let mut sum = crc32fast::Hasher::new();
                let mut remaining = BLOCK;
                while remaining > 0 {
                    let piece = body.next(remaining).await?;
                    sum.update(&piece);
                    hasher.update(&piece);
                    remaining -= piece.len();
                }
                black_box(sum.finalize());
            }
        }
        black_box(hasher.finalize());
        Ok(())
    }

    /// Sends one request on a new connection.
    fn send_request(
        &self,
        method: Method,
        position: usize,
        body: Body,
    ) -> impl Future<Output = anyhow::Result<Response<Incoming>>> + Send + use<> {
        let (address, path) = (self.address.clone(), format!("/{}.{position}", self.name));
        async move {
            let connection = TcpStream::connect(&address).await?;
            connection.set_nodelay(true)?;
            let mut builder = hyper::client::conn::http1::Builder::new();
            builder.max_buf_size(CONNECTION_BUFFER);
            let (mut sender, connection) = builder.handshake(TokioIo::new(connection)).await?;
            tokio::spawn(connection);
            let request = Request::builder().method(method).uri(path).header("host", address);
            let response = sender.send_request(request.body(body)?).await?;
            ensure!(
                response.status().is_success(),
                "the floor's server returned {}",
                response.status()
            );
            Ok(response)
        }
    }
}

/// The body of a PUT, whose length is known.
struct ChunkBody {
    receiver: mpsc::Receiver<Bytes>,
    left: u64,
}

impl http_body::Body for ChunkBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut TaskContext<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        self.receiver.poll_recv(context).map(|piece| {
            let piece = piece?;
            self.left = self.left.saturating_sub(piece.len() as u64);
            Some(Ok(Frame::data(piece)))
        })
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.left)
    }
}

/// The body of a GET, read in pieces of a given maximum size.
struct Blocks {
    body: Incoming,
    buffered: Bytes,
}

impl Blocks {
    async fn next(&mut self, max_bytes: usize) -> anyhow::Result<Bytes> {
        while !self.buffered.has_remaining() {
            let frame = self.body.frame().await.context("a chunk is truncated")??;
            self.buffered = frame.into_data().unwrap_or_default();
        }
        let max_bytes = max_bytes.min(self.buffered.len());
        Ok(self.buffered.split_to(max_bytes))
    }
}

/// Returns incompressible data.
pub fn random_bytes(bytes: usize) -> Bytes {
    let mut random_bytes = vec![0; bytes];
    blake3::Hasher::new().finalize_xof().fill(&mut random_bytes);
    random_bytes.into()
}
