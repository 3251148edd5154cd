//! The HTTP server loop.

use crate::{
    env::GatewayEnv,
    http::{
        access_log,
        forwarded::ClientAddress,
        linger::{self, RequestBody, UnreadFlag},
        presence::{SocketState, WatchedStream},
        request_info::RequestInfo,
        request_metrics::{RequestMetrics, method_label},
        security::ClientRoute,
        tls::TlsCertificate,
    },
};
use client::WaitingCaller;
use futures::FutureExt;
use http::{Request, Response};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    server::graceful::Watcher,
};
use model::{Protocol, iam::TlsVersion};
use rustix::event::{PollFd, PollFlags, Timespec};
use s3::access::CidrRange;
use std::{
    future::Future,
    io,
    net::IpAddr,
    sync::{Arc, Once},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, BufReader},
    net::TcpStream,
};
use tokio_rustls::{rustls::ProtocolVersion, server::TlsStream};
use tokio_util::task::TaskTracker;
use transport::{
    Body, Io, Listener,
    activity::{Recorder, RequestProgress},
};

/// The connection of a client.
pub trait ClientConnection: Io {
    /// The client's address.
    ///
    /// # Errors
    /// The connection is already closed.
    fn remote(&self) -> io::Result<IpAddr>;

    /// Aborts the connection if the client accepts no response data for `timeout`.
    ///
    /// # Errors
    /// The connection is already closed.
    fn set_send_timeout(&self, timeout: Duration) -> io::Result<()>;

    /// Whether the client has closed the connection, even if not all its data has been read.
    fn state(&self) -> SocketState {
        SocketState::Open
    }
}

impl ClientConnection for TcpStream {
    fn remote(&self) -> io::Result<IpAddr> {
        Ok(self.peer_addr()?.ip())
    }

    /// Uses `TCP_USER_TIMEOUT`. A timer in the gateway would cut off slow readers, whose socket becomes writable only
    /// about once per megabyte; the kernel sees every acknowledgement. The timeout also covers data that is still
    /// unsent when the socket is closed.
    fn set_send_timeout(&self, timeout: Duration) -> io::Result<()> {
        // Zero would select the system default.
        let millis = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX).max(1);
        Ok(rustix::net::sockopt::set_tcp_user_timeout(self, millis)?)
    }

    /// Asks the kernel. After a suspension of the process, the runtime may not have seen the socket's events yet.
    fn state(&self) -> SocketState {
        let mut sockets = [PollFd::new(self, PollFlags::RDHUP)];
        // A failure leaves no events. A poll that does not wait is never interrupted.
        let _ = rustix::event::poll(&mut sockets, Some(&Timespec::default()));
        let events = sockets[0].revents();
        if events.intersects(PollFlags::ERR | PollFlags::HUP) {
            SocketState::Broken
        } else if events.contains(PollFlags::RDHUP) {
            SocketState::Finished
        } else {
            SocketState::Open
        }
    }
}

/// How the connections of a listener are served.
pub struct ListenerSettings {
    /// The URL advertised to clients. Defaults to the one that they used.
    pub public_url: Option<String>,
    /// The proxies whose `X-Forwarded-For` names the client.
    pub trusted_proxies: Vec<CidrRange>,
    /// Whether header names are sent as `Content-Type` instead of in lowercase.
    pub title_case: bool,
    /// The TLS certificate and key, if TLS is enabled.
    pub tls: Option<TlsCertificate>,
    /// The timeout for receiving from a client.
    pub idle_timeout: Duration,
    /// How long a client may stall before it reads more of a response.
    pub send_timeout: Duration,
    /// Clock and randomness.
    pub env: GatewayEnv,
    /// The listener's API.
    pub protocol: Protocol,
    /// Whether each request gets a line in the log.
    pub has_access_log: bool,
    /// Counts the requests.
    pub activity: Arc<Recorder>,
}

/// The maximum size of a connection's read buffer.
const BUFFER_BYTES: usize = 256 * 1024;

/// The default of rustls for the encrypted bytes that may wait for the socket.
const TLS_WRITE_BYTES: usize = 64 * 1024;

/// The maximum size of a request's headers. It is small because any client can send unfinished headers on thousands of
/// connections.
const MAX_HEADER_BYTES: usize = 64 * 1024;

/// The maximum number of headers per request. Swift allows 90 metadata items besides other headers.
const MAX_HEADERS: usize = 256;

/// Serves connections with `handler` until `shutdown` completes, as [`transport::accept`] does.
pub async fn serve<L, A, F>(
    settings: ListenerSettings,
    listener: L,
    handler: A,
    shutdown: impl Future<Output = ()>,
    drain_timeout: Duration,
) where
    L: Listener<Io: ClientConnection>,
    A: Fn(RequestInfo, Request<RequestBody>) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let settings = Arc::new(settings);
    let serve =
        move |stream, watcher| serve_connection(settings.clone(), stream, handler.clone(), watcher);
    transport::accept(transport::MAX_CONNECTIONS, listener, serve, shutdown, drain_timeout).await;
}

async fn serve_connection<C: ClientConnection, A, F>(
    settings: Arc<ListenerSettings>,
    stream: C,
    handler: A,
    watcher: Watcher,
) where
    A: Fn(RequestInfo, Request<RequestBody>) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let idle_timeout = settings.idle_timeout;
    let remote = match stream.set_send_timeout(settings.send_timeout).and_then(|()| stream.remote())
    {
        Ok(remote) => remote,
        Err(error) => {
            tracing::debug!(%error, "a connection was closed before it could be served");
            return;
        }
    };
    let (stream, returned) = linger::lend(stream);
    let is_still_sending = match settings.tls.clone() {
        None => {
            let state_of = |stream: &linger::LentStream<C>| stream.get_ref().state();
            serve_requests(settings, stream, state_of, remote, None, handler, watcher).await
        }
        Some(tls) => {
            // Without larger buffers, rustls makes a system call for every 4 KiB that it reads, and every 64 KiB that it writes.
            let (_, tls_bytes) = buffer_bytes(true);
            let stream = BufReader::with_capacity(tls_bytes / 2, stream);
            let write_bytes = Some(TLS_WRITE_BYTES + tls_bytes / 2);
            let accepting =
                tls.acceptor().accept_with(stream, |tls| tls.set_buffer_limit(write_bytes));
            match tokio::time::timeout(idle_timeout, accepting).await {
                Ok(Ok(stream)) => {
                    let version = match stream.get_ref().1.protocol_version() {
                        Some(ProtocolVersion::TLSv1_2) => Some(TlsVersion::V1_2),
                        Some(ProtocolVersion::TLSv1_3) => Some(TlsVersion::V1_3),
                        _ => None,
                    };
                    let state_of = |stream: &TlsStream<BufReader<linger::LentStream<C>>>| {
                        stream.get_ref().0.get_ref().get_ref().state()
                    };
                    serve_requests(settings, stream, state_of, remote, version, handler, watcher)
                        .await
                }
                Ok(Err(error)) => {
                    let error = transport::connection_problem(&error);
                    tracing::debug!(error, "the TLS handshake with a client failed");
                    false
                }
                Err(_) => {
                    tracing::debug!("the TLS handshake with a client timed out");
                    false
                }
            }
        }
    };
    if is_still_sending && let Ok(stream) = returned.await {
        linger::close(stream, idle_timeout).await;
    }
}

/// Divides a new connection's share of the memory between the buffers of HTTP and those of TLS.
fn buffer_bytes(uses_tls: bool) -> (usize, usize) {
    let share = transport::read_buffer_bytes(BUFFER_BYTES);
    let of_http = if uses_tls { (share / 2).max(transport::MIN_BUFFER_BYTES) } else { share };
    (of_http, share - of_http)
}

/// Serves a connection's requests in order. A handler that is not ready at its first poll moves to its own task. If the
/// client disconnects, the handler begins no further change, but still cleans up and writes its audit lines. The
/// connection counts against the connection limit until these tasks end.
///
/// Returns whether the client may still be sending a request that already has its response.
async fn serve_requests<S, A, F>(
    settings: Arc<ListenerSettings>,
    stream: S,
    state_of: fn(&S) -> SocketState,
    peer: IpAddr,
    tls_version: Option<TlsVersion>,
    handler: A,
    watcher: Watcher,
) -> bool
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    A: Fn(RequestInfo, Request<RequestBody>) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let idle_timeout = settings.idle_timeout;
    let tasks = TaskTracker::new();
    let metrics = RequestMetrics::default();
    let unread = UnreadFlag::default();
    let (stream, presence) = WatchedStream::new(stream, state_of);
    let service = service_fn(|mut request: Request<Incoming>| {
        presence.set_handling(true);
        request.extensions_mut().insert::<Arc<dyn WaitingCaller>>(presence.clone());
        let url = (settings.public_url.as_deref(), settings.tls.is_some());
        let client = ClientAddress::of(peer, request.headers(), &settings.trusted_proxies);
        if client == ClientAddress::Untrusted {
            note_untrusted_proxy(peer);
        }
        let remote = client.or_peer(peer);
        let mut info = RequestInfo::new(request.headers(), remote, url, &settings.env);
        info.hides_remote = client.is_hidden();
        let route = ClientRoute {
            uses_tls: settings.tls.is_some(),
            public_url: settings.public_url.as_deref(),
            has_bucket_hosts: settings.protocol == Protocol::S3,
            trusted_proxies: &settings.trusted_proxies,
        };
        info.is_secure = route.is_secure(peer, request.headers());
        let is_direct = remote == peer && client != ClientAddress::Missing;
        if is_direct && info.is_secure {
            info.tls_version = tls_version;
        }
        let id = info.transaction_id.clone();
        let operation = method_label(request.method());
        let progress = RequestProgress::new(id, settings.protocol, operation, Some(remote));
        if settings.protocol == Protocol::Console {
            // Only transfers count, or the page that shows the load would add to it.
            progress.set_counted(false);
        }
        let activity = settings.activity.begin(progress.clone());
        let (handler, metrics) = (handler.clone(), metrics.clone());
        let is_logged = settings.has_access_log;
        let serve = move |request| {
            access_log::with_access_log(metrics, is_logged, activity, info, request, handler)
        };
        let mut handling = Box::pin(linger::handle(request, unread.clone(), progress, serve));
        // `Err` is not a failure: it holds the task of a handler that is still running.
        let ready_or_spawned =
            handling.as_mut().now_or_never().ok_or_else(|| tasks.spawn(handling));
        let presence = presence.clone();
        async move {
            let response = match ready_or_spawned {
                Ok(response) => Ok(response),
                Err(task) => task.await,
            };
            presence.set_handling(false);
            response
        }
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(idle_timeout)
        .max_buf_size(buffer_bytes(settings.tls.is_some()).0)
        .max_header_size(MAX_HEADER_BYTES)
        .max_headers(MAX_HEADERS)
        .title_case_headers(settings.title_case)
        // A client that has closed its write side may still read the response.
        .half_close(true)
        .serve_connection(TokioIo::new(stream), service);
    let is_still_sending = match watcher.watch(served).await {
        Ok(()) => unread.get(),
        Err(error) => {
            // A client's disconnect is not a server error.
            tracing::debug!(%error, "a connection ended early");
            // Hyper itself responds to a request that its parser rejects.
            error.is_parse()
        }
    };
    tasks.close();
    tasks.wait().await;
    is_still_sending
}

/// A request that an Allow does not cover gets no reason, so the log has it: once, because anybody can cause it.
fn note_untrusted_proxy(peer: IpAddr) {
    static NOTED: Once = Once::new();
    NOTED.call_once(|| {
        tracing::info!(
            proxy = %peer.to_canonical(),
            "a request came through a proxy that is not in `trusted_proxies` (CAIRN_TRUSTED_PROXIES). \
             Logs and limits use the proxy's address, and rules for addresses admit none of its clients"
        );
    });
}
