//! The floor (lower bound) for the cost of small operations.
//!
//! A separate process serves frames over TCP, with one connection per concurrent request. Each operation is one round
//! trip whose response is as large as Cairn's. A change is appended to a log file and synced before the response, with
//! group commit. A chunk is written to a new file and synced, or read from a file. There are no names, HTTP, gRPC,
//! message encoding, state, server-side checks, renames or directory syncs.

use crate::daemons::Daemon;
use anyhow::Context;
use erasure::Codec;
use futures::{TryStreamExt, stream};
use std::{
    fs::File,
    hint::black_box,
    io::{Read, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, mpsc},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::{Mutex, oneshot},
};

/// The argument that makes this program the floor's server.
pub const SERVER_MODE: &str = "serve-the-small-floor";
/// The sizes of a HEAD request and its response on the wire.
pub const REQUEST_BYTES: usize = 64;
pub const RESPONSE_BYTES: usize = 300;
/// The name of the log file, in the same directory as the chunks.
const LOG: &str = "log";
/// The size of a log record.
const LOG_BYTES: usize = 256;
/// The size of the log, which is written as a ring buffer.
const LOG_FILE_BYTES: u64 = 64 << 20;
/// A request header: the command, the body length, the response length, and a file number.
const HEADER_BYTES: usize = 1 + 4 + 4 + 8;

/// A command for the server.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum FloorCommand {
    /// Only respond.
    Respond = 0,
    /// Append to the log, sync, and respond.
    Log = 1,
    /// Write the body to a new file, sync, and respond.
    Write = 2,
    /// Respond with the contents of a file.
    Read = 3,
}

/// Serves frames until killed.
pub async fn serve(directory: PathBuf) -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("{}", listener.local_addr()?);
    let log = start_log(&directory)?;
    let directory: Arc<Path> = directory.into();
    loop {
        let (connection, _) = listener.accept().await?;
        connection.set_nodelay(true)?;
        tokio::spawn(respond(connection, directory.clone(), log.clone()));
    }
}

type SyncWaiter = oneshot::Sender<()>;

/// Starts a thread that appends to the log, with one sync for all waiting requests.
fn start_log(directory: &Path) -> anyhow::Result<mpsc::Sender<SyncWaiter>> {
    let file = File::create(directory.join(LOG))?;
    let zeros = vec![0; 1 << 20];
    for offset in (0..LOG_FILE_BYTES).step_by(zeros.len()) {
        file.write_all_at(&zeros, offset)?;
    }
    file.sync_all()?;
    let (sender, receiver) = mpsc::channel::<SyncWaiter>();
    std::thread::spawn(move || -> std::io::Result<()> {
        let mut offset = 0;
        while let Ok(first) = receiver.recv() {
            let waiting: Vec<_> = std::iter::once(first).chain(receiver.try_iter()).collect();
            let records = vec![1; waiting.len() * LOG_BYTES];
            if offset + records.len() as u64 > LOG_FILE_BYTES {
                offset = 0;
            }
            file.write_all_at(&records, offset)?;
            file.sync_data()?;
            offset += records.len() as u64;
            for waiting in waiting {
                waiting.send(()).ok();
            }
        }
        Ok(())
    });
    Ok(sender)
}

async fn respond(
    mut connection: TcpStream,
    directory: Arc<Path>,
    log: mpsc::Sender<SyncWaiter>,
) -> anyhow::Result<()> {
    let mut frame = vec![0; 1 << 20];
    loop {
        let mut head = [0; HEADER_BYTES];
        connection.read_exact(&mut head).await?;
        let number = |at: usize, bytes: usize| {
            head[at..at + bytes].iter().rev().fold(0u64, |n, byte| n << 8 | u64::from(*byte))
        };
        let (body, response_bytes, file) =
            (number(1, 4) as usize, number(5, 4) as usize, number(9, 8));
        connection.read_exact(&mut frame[..body]).await?;
        let path = directory.join(file.to_string());
        if head[0] == FloorCommand::Log as u8 {
            let (waiting, synced) = oneshot::channel();
            log.send(waiting)?;
            synced.await?;
        } else if head[0] == FloorCommand::Write as u8 {
            let object_data = frame[..body].to_vec();
            tokio::task::spawn_blocking(move || {
                let mut file = File::create_new(path)?;
                file.write_all(&object_data)?;
                file.sync_data()
            })
            .await??;
        } else if head[0] == FloorCommand::Read as u8 {
            File::open(path)?.read_exact(&mut frame[..response_bytes])?;
        }
        connection.write_all(&frame[..response_bytes]).await?;
    }
}

/// The client side: owns the server process and the connections to it.
#[derive(Clone)]
pub struct Floor(Arc<Inner>);

struct Inner {
    directory: PathBuf,
    server: Daemon,
    idle: Mutex<Vec<TcpStream>>,
}

impl Floor {
    pub fn start(directory: &Path) -> anyhow::Result<Self> {
        std::fs::create_dir(directory)?;
        let mut command = Command::new(std::env::current_exe()?);
        let server = Daemon::start(command.arg(SERVER_MODE).arg(directory))?;
        let directory = directory.into();
        Ok(Self(Arc::new(Inner { directory, server, idle: Mutex::default() })))
    }

    pub fn pid(&self) -> u32 {
        self.0.server.pid()
    }

    /// Removes all chunks.
    pub fn remove_chunks(&self) -> anyhow::Result<()> {
        for file in std::fs::read_dir(&self.0.directory)? {
            let file = file?;
            if file.file_name() != LOG {
                std::fs::remove_file(file.path())?;
            }
        }
        Ok(())
    }

    /// Makes one round trip.
    pub async fn send_request(
        &self,
        command: FloorCommand,
        file: u64,
        body: &[u8],
        response_bytes: usize,
    ) -> anyhow::Result<Vec<u8>> {
        let idle = self.0.idle.lock().await.pop();
        let mut connection = match idle {
            Some(connection) => connection,
            None => {
                let connection = TcpStream::connect(self.0.server.first_line.trim()).await?;
                connection.set_nodelay(true)?;
                connection
            }
        };
        let mut frame = Vec::with_capacity(HEADER_BYTES + body.len());
        frame.push(command as u8);
        frame.extend((body.len() as u32).to_le_bytes());
        frame.extend((response_bytes as u32).to_le_bytes());
        frame.extend(file.to_le_bytes());
        frame.extend(body);
        connection.write_all(&frame).await?;
        let mut bytes = vec![0; response_bytes];
        connection
            .read_exact(&mut bytes)
            .await
            .context("the floor's server closed the connection")?;
        self.0.idle.lock().await.push(connection);
        Ok(bytes)
    }

    /// Stores an object of `size` bytes as data and parity fragments, in files whose numbers derive from `file`.
    pub async fn put(&self, file: u64, size: usize, width: (usize, usize)) -> anyhow::Result<()> {
        self.send_request(FloorCommand::Respond, 0, &[0; REQUEST_BYTES], RESPONSE_BYTES).await?;
        if size > 0 {
            let (data, parity) = width;
            let fragment = size.div_ceil(data);
            // Padded, so that all fragments have the same size.
            let object_data = vec![file as u8; fragment * data];
            black_box(blake3::hash(&object_data));
            let mut fragments = vec![vec![0; fragment]; parity];
            let pieces: Vec<_> = object_data.chunks(fragment).collect();
            let mut slices: Vec<_> = fragments.iter_mut().map(|f| &mut f[..]).collect();
            if parity > 0 {
                Codec::new(data, parity)?.encode(&pieces, &mut slices)?;
            }
            let pieces = pieces.into_iter().chain(fragments.iter().map(|f| &f[..]));
            stream::iter(pieces.enumerate().map(anyhow::Ok))
                .try_for_each_concurrent(None, |(position, piece)| async move {
                    black_box(crc32fast::hash(piece));
                    self.send_request(
                        FloorCommand::Write,
                        fragment_file_number(file, position),
                        piece,
                        8,
                    )
                    .await
                    .map(drop)
                })
                .await?;
        }
        self.send_request(FloorCommand::Log, 0, &[0; REQUEST_BYTES], 8).await?;
        Ok(())
    }

    /// Reads an object that `put` has stored.
    pub async fn get(&self, file: u64, size: usize, width: (usize, usize)) -> anyhow::Result<()> {
        self.send_request(FloorCommand::Respond, 0, &[0; REQUEST_BYTES], RESPONSE_BYTES).await?;
        let (data, _) = width;
        let fragments: Vec<Vec<u8>> = stream::iter((0..data).map(anyhow::Ok))
            .map_ok(|position| {
                self.send_request(
                    FloorCommand::Read,
                    fragment_file_number(file, position),
                    &[],
                    size.div_ceil(data),
                )
            })
            .try_buffered(data)
            .try_collect()
            .await?;
        let mut hasher = blake3::Hasher::new();
        for fragment in &fragments {
            black_box(crc32fast::hash(fragment));
            hasher.update(fragment);
        }
        black_box(hasher.finalize());
        Ok(())
    }
}

/// The file number of a fragment, from the object's number and the fragment's position.
fn fragment_file_number(file: u64, position: usize) -> u64 {
    file * 64 + position as u64
}
