//! The accept loop, with connection limits and graceful shutdown.

use crate::{App, Budget, Io, Tenant};
use boxed::boxed;
use futures::FutureExt;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use std::{future::Future, io, net::IpAddr, sync::OnceLock, time::Duration};
use tokio::net::TcpListener;

/// A source of incoming connections.
pub trait Listener: Send + 'static {
    /// The connection type.
    type Io: Io;
    /// Waits for the next connection.
    fn accept(&mut self) -> impl Future<Output = io::Result<Self::Io>> + Send;

    /// The address that a connection comes from. For the per-address limit, all connections without an address count as
    /// one client.
    fn peer(_io: &Self::Io) -> Option<IpAddr> {
        None
    }
}

impl Listener for TcpListener {
    type Io = tokio::net::TcpStream;
    async fn accept(&mut self) -> io::Result<Self::Io> {
        let (stream, _) = TcpListener::accept(self).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    fn peer(io: &Self::Io) -> Option<IpAddr> {
        Some(io.peer_addr().ok()?.ip())
    }
}

/// The pause after a failed accept, for example when descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Maximum concurrent connections. Each uses a descriptor and a read buffer before it is authenticated, and
/// logs and volumes need descriptors too.
pub const MAX_CONNECTIONS: usize = 8192;

/// A process needs this much memory for each connection: four times what an idle one takes.
const MEMORY_PER_CONNECTION: u64 = 160 << 10;

/// A new connection's read buffer may grow to an equal part of the memory divided by this. Older connections keep their
/// larger limits, so all buffers can take four times as much.
const BUFFER_MEMORY_DIVISOR: u64 = 32;

/// The smallest read buffer. It holds the headers of any request that S3 allows.
pub const MIN_BUFFER_BYTES: usize = 16 << 10;

static PROCESS_LIMITS: OnceLock<ProcessLimits> = OnceLock::new();

/// The limits that all listeners of a process share.
struct ProcessLimits {
    connections: Budget,
    memory_bytes: u64,
}

impl ProcessLimits {
    fn new(descriptors: u64, memory_bytes: u64) -> Self {
        let connections = Budget::new(descriptors.min(memory_bytes / MEMORY_PER_CONNECTION));
        Self { connections, memory_bytes }
    }

    fn buffer_bytes(&self, max_bytes: usize) -> usize {
        let part = self.memory_bytes / BUFFER_MEMORY_DIVISOR / self.connections.used().max(1);
        (part.min(max_bytes as u64) as usize).max(MIN_BUFFER_BYTES)
    }
}

/// Limits the connections of all listeners of this process to `descriptors`, and their number and buffers to what a
/// process with `memory_bytes` can afford. Only the first call has an effect.
pub fn limit_connections(descriptors: u64, memory_bytes: u64) {
    PROCESS_LIMITS.get_or_init(|| ProcessLimits::new(descriptors, memory_bytes));
}

/// The limit of a new connection's read buffer: `max_bytes`, or less if the process has many connections for its memory.
pub fn read_buffer_bytes(max_bytes: usize) -> usize {
    PROCESS_LIMITS.get().map_or(max_bytes, |limits| limits.buffer_bytes(max_bytes))
}

/// Serves `app` until `shutdown` is ready, like [`accept`], with at most [`MAX_CONNECTIONS`] concurrent connections.
pub async fn serve<L: Listener>(
    listener: L,
    app: App,
    shutdown: impl Future<Output = ()>,
    shutdown_timeout: Duration,
) {
    let connection = move |io: L::Io, watcher| {
        let peer = L::peer(&io);
        app.clone().serve_accepted(io, peer, Some(watcher))
    };
    accept(MAX_CONNECTIONS, listener, connection, shutdown, shutdown_timeout).await;
}

/// [`serve`] without generics, so that this crate compiles the server and not its caller.
#[boxed]
pub async fn serve_tcp(
    listener: TcpListener,
    app: App,
    shutdown: futures::future::BoxFuture<'static, ()>,
    shutdown_timeout: Duration,
) {
    serve(listener, app, shutdown, shutdown_timeout).await;
}

/// Runs `connection` for every client until `shutdown` is ready. Then stops accepting, lets requests in flight finish
/// for at most `shutdown_timeout`, and drops the rest. The `Watcher` that each connection gets signals the shutdown;
/// the timeout also covers anything that `connection` does after its last request. Connections beyond `limit`, the
/// [limit of the process](limit_connections) or their address's share are closed immediately.
pub async fn accept<L, F>(
    limit: usize,
    mut listener: L,
    mut connection: impl FnMut(L::Io, Watcher) -> F,
    shutdown: impl Future<Output = ()>,
    shutdown_timeout: Duration,
) where
    L: Listener,
    F: Future<Output = ()> + Send + 'static,
{
    let (mut is_at_limit, budget) = (false, Budget::new(limit as u64));
    let graceful = GracefulShutdown::new();
    let mut connections = tokio::task::JoinSet::new();
    tokio::pin!(shutdown);
    loop {
        tokio::select! {
            () = &mut shutdown => break,
            accepted = listener.accept() => match accepted {
                Ok(io) => {
                    let peer = L::peer(&io).unwrap_or(IpAddr::from([0; 4]));
                    let of_process = PROCESS_LIMITS.get().map(|limits| &limits.connections);
                    let budgets = std::iter::once(&budget).chain(of_process);
                    let permits = budgets.map(|budget| budget.try_acquire(Tenant::address(peer), 1));
                    if let Some(permits) = permits.collect::<Option<Vec<_>>>() {
                        is_at_limit = false;
                        let serving = connection(io, graceful.watcher());
                        connections.spawn(serving.map(move |()| drop(permits)));
                    } else {
                        metrics::counter!("cairn_connections_refused_total").increment(1);
                        if !std::mem::replace(&mut is_at_limit, true) {
                            let process_limit = of_process.map(Budget::capacity);
                            tracing::warn!(limit, process_limit, %peer, "too many connections: new ones are closed");
                        }
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            },
            Some(_) = connections.join_next(), if !connections.is_empty() => {}
        }
    }
    drop(listener);
    let finished = async {
        graceful.shutdown().await;
        while connections.join_next().await.is_some() {}
    };
    if tokio::time::timeout(shutdown_timeout, finished).await.is_err() {
        tracing::warn!(
            drain = ?shutdown_timeout,
            "the shutdown timeout expired: dropping the requests still in progress"
        );
    }
    connections.shutdown().await;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Secret;
    use std::sync::Arc;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpStream,
    };

    /// Sends a liveness request on a new connection. Returns the response and the connection.
    async fn probe(address: std::net::SocketAddr) -> (Vec<u8>, TcpStream) {
        probe_from([127, 0, 0, 1], address).await
    }

    async fn probe_from(from: [u8; 4], address: std::net::SocketAddr) -> (Vec<u8>, TcpStream) {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind((from, 0).into()).unwrap();
        let mut stream = socket.connect(address).await.unwrap();
        let mut response = vec![0; 1024];
        // A rejected connection may be closed before or after this write.
        let _ = stream.write_all(b"GET /health/live HTTP/1.1\r\nhost: x\r\n\r\n").await;
        let read = stream.read(&mut response).await.unwrap_or(0);
        response.truncate(read);
        (response, stream)
    }

    #[test]
    fn connections_and_their_buffers_stay_within_the_memory() {
        for memory_bytes in [256 << 20, 1 << 30] {
            let limits = ProcessLimits::new(u64::MAX, memory_bytes);
            let mut permits = Vec::new();
            let mut buffers = Vec::new();
            let tenant = |number: usize| Tenant::address((number as u32).to_be_bytes().into());
            while let Some(permit) = limits.connections.try_acquire(tenant(permits.len()), 1) {
                permits.push(permit);
                buffers.push(limits.buffer_bytes(256 << 10) as u64);
            }
            assert!(buffers.len() > 1600 && buffers[31] == 256 << 10);
            let total: u64 = buffers.iter().map(|bytes| bytes + (32 << 10)).sum();
            assert!(total < memory_bytes / 5 * 2, "{total} bytes");
        }
    }

    #[tokio::test]
    async fn one_address_cannot_use_all_connections() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let key = Secret::new([7; 32]).keys().daemon;
        let routes = tonic::service::Routes::default();
        let app = App::new(key, routes, None, Arc::new(|| Ok(())), None);
        let forever = std::future::pending();
        let connection = move |io, watcher| app.clone().serve_accepted(io, None, Some(watcher));
        let serving = tokio::spawn(accept(3, listener, connection, forever, Duration::ZERO));
        let (one, held) = probe(address).await;
        let (two, _held) = probe(address).await;
        assert!(one.ends_with(b"live\n") && two.ends_with(b"live\n"));
        let (three, _) = probe(address).await;
        assert_eq!(three, b"");
        assert!(probe_from([127, 0, 0, 2], address).await.0.ends_with(b"live\n"));
        drop(held);
        while probe(address).await.0.is_empty() {
            tokio::task::yield_now().await;
        }
        serving.abort();
    }
}
