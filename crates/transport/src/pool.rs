//! HTTP/1.1 connections to chunk servers, kept open between requests.

use crate::{
    Bearer, BoxIo, Connect, VolumeQueue,
    exchange::{self, HEADER_TIMEOUT, LAG, PADDING, REQUIRES_TLS},
    local,
};
use boxed::boxed;
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode, Uri, header};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper_util::{
    client::legacy::{
        Client,
        connect::{Connected, Connection},
    },
    rt::{TokioExecutor, TokioIo, TokioTimer},
};
use model::TraceId;
use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

/// Why a request got no response.
#[derive(Debug)]
pub struct PoolError {
    /// The server's address.
    pub address: String,
    /// Whether connecting failed, so that nothing was sent.
    pub unsent: bool,
    /// The reason.
    pub source: hyper_util::client::legacy::Error,
}

impl std::fmt::Display for PoolError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "no response from {}", self.address)
    }
}

impl std::error::Error for PoolError {
    /// Skips hyper's own message, which is only the name of a variant.
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.source.source()
    }
}

/// The idle timeout. It is well below the server's; otherwise requests would sometimes hit a closing connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
const _: () = assert!(IDLE_TIMEOUT.as_secs() + 10 <= HEADER_TIMEOUT.as_secs());

/// Bytes a connection reads ahead.
const BUFFER_BYTES: usize = 128 * 1024;

/// The header with the kind of a chunk server's error.
pub const ERROR_KIND: HeaderName = HeaderName::from_static("x-cairn-kind");

/// The header of a *short read*: a range GET that a chunk server may serve from a file opened seconds ago.
/// So the response does not prove that the chunk is still on the disk.
pub const SHORT_READ: HeaderName = HeaderName::from_static("x-cairn-short");

/// The longest range of a short read: slightly more than two blocks. Longer ranges are read as usual.
pub const SHORT_READ_BYTES: usize = 129 * 1024;

/// More than a jumbo frame, and enough to notice a link of 10 Mbit/s.
static FULL_PADDING: [u8; 16 * 1024] = [b'x'; 16 * 1024];

/// How busy a server is, by its response to a probe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeResponse {
    /// The [lag](crate::load::lag) of its processors.
    pub lag: Duration,
    /// The queues at its volumes.
    pub queues: Vec<VolumeQueue>,
    /// Whether it refuses [older callers](crate::OlderCallers).
    pub requires_tls: bool,
}

/// The size of a probe and of its response.
#[derive(Debug, Clone, Copy)]
pub enum ProbeSize {
    /// One small packet.
    Small,
    /// Several packets of full size.
    Full,
}

/// A pool of HTTP/1.1 connections. Cheap to clone.
#[derive(Clone)]
pub struct HttpPool {
    shared: Arc<PoolState>,
    trace: Option<TraceId>,
}

struct PoolState {
    client: Client<HyperConnector, crate::Body>,
    connector: Arc<dyn Connect>,
    bearer: Bearer,
}

impl HttpPool {
    /// Whether requests carry a key or a token.
    pub fn has_bearer(&self) -> bool {
        self.shared.bearer.is_set()
    }

    /// Creates a pool over a connector. Every request sends `bearer`.
    pub fn new(connector: Arc<dyn Connect>, bearer: impl Into<Bearer>) -> Self {
        let client = Client::builder(TokioExecutor::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_timer(TokioTimer::new())
            .http1_max_buf_size(BUFFER_BYTES)
            .build(HyperConnector(connector.clone()));
        Self {
            shared: Arc::new(PoolState { client, connector, bearer: bearer.into() }),
            trace: None,
        }
    }

    /// Returns a handle to the same pool that sends `trace` with every request.
    pub fn traced(&self, trace: &TraceId) -> Self {
        Self { shared: self.shared.clone(), trace: Some(trace.clone()) }
    }

    /// Sends a request to `address` (`host:port`); the request's URI has only a path.
    #[boxed]
    pub async fn send(
        &self,
        address: &str,
        mut request: Request<crate::Body>,
    ) -> Result<Response<Incoming>, PoolError> {
        let path = request.uri().path_and_query().map_or("/", |p| p.as_str());
        if let Ok(uri) = format!("http://{address}{path}").parse::<Uri>() {
            *request.uri_mut() = uri;
        }
        self.add_credentials(request.headers_mut());
        self.shared.client.request(request).await.map_err(|source| PoolError {
            address: address.to_owned(),
            unsent: source.is_connect(),
            source,
        })
    }

    /// Sends a liveness check, which needs no disk. The status of the response does not matter, since a proxy may
    /// reject the large header of a full-size probe.
    #[boxed]
    pub async fn probe(&self, address: &str, size: ProbeSize) -> Option<ProbeResponse> {
        let padding: &[u8] = match size {
            ProbeSize::Small => &[],
            ProbeSize::Full => &FULL_PADDING,
        };
        let padding = HeaderValue::from_maybe_shared(Bytes::from_static(padding)).ok()?;
        let request = Request::get("/health/live").header(PADDING, padding);
        let request = request.body(exchange::full_body("")).ok()?;
        let (head, body) = self.send(address, request).await.ok()?.into_parts();
        // The connection is reused only after its body was read.
        drop(Limited::new(body, FULL_PADDING.len()).collect().await);
        let millis = head.headers.get(LAG).and_then(|value| value.to_str().ok()?.parse().ok());
        Some(ProbeResponse {
            lag: crate::load::reported_lag(millis.unwrap_or(0)),
            queues: VolumeQueue::read_all(&head.headers),
            requires_tls: head.headers.contains_key(REQUIRES_TLS),
        })
    }

    /// Sends a request without a body. An in-process server is called without a connection, and the response then has
    /// that server's buffers, not copies.
    #[boxed]
    pub async fn fetch(
        &self,
        address: &str,
        mut request: Request<()>,
    ) -> Result<Response<crate::Body>, PoolError> {
        let Some(app) = self.shared.connector.local(address) else {
            let sent = self.send(address, request.map(|()| exchange::full_body(""))).boxed();
            return Ok(sent.await?.map(exchange::boxed));
        };
        self.add_credentials(request.headers_mut());
        let request = request.map(|()| tonic::body::Body::empty());
        Ok(local::call_in_process(app, request).await.unwrap_or_else(cancelled_response))
    }

    /// Sends a request with `Expect: 100-continue`, and calls `on_continue` when the server asks for the body. An
    /// in-process server is called without a connection, and works only while this future is polled.
    #[boxed]
    pub async fn upload(
        &self,
        address: &str,
        mut request: Request<crate::Body>,
        on_continue: Box<dyn Fn() + Send + Sync>,
    ) -> Result<Response<crate::Body>, PoolError> {
        if let Some(app) = self.shared.connector.local(address) {
            let body = |body| local::UploadBody { body, on_continue: Some(on_continue) };
            self.add_credentials(request.headers_mut());
            let request = request.map(body).map(tonic::body::Body::new);
            return Ok(local::call_in_task(app, request).await.unwrap_or_else(cancelled_response));
        }
        request.headers_mut().insert(header::EXPECT, HeaderValue::from_static("100-continue"));
        hyper::ext::on_informational(&mut request, move |response| {
            if response.status() == StatusCode::CONTINUE {
                on_continue();
            }
        });
        Ok(self.send(address, request).await?.map(exchange::boxed))
    }

    /// Whether the server at `address` is in this process.
    pub fn is_local(&self, address: &str) -> bool {
        self.shared.connector.local(address).is_some()
    }

    fn add_credentials(&self, headers: &mut HeaderMap) {
        self.shared.bearer.add_to_headers(headers);
        if let Some(trace) = self.trace.as_ref().and_then(|trace| trace.as_str().parse().ok()) {
            headers.insert(crate::trace::HEADER, trace);
        }
    }
}

fn cancelled_response() -> Response<crate::Body> {
    exchange::text(StatusCode::INTERNAL_SERVER_ERROR, "the request was cancelled\n")
}

/// Adapts a [`Connect`] to hyper's pool.
#[derive(Clone)]
struct HyperConnector(Arc<dyn Connect>);

impl tower_service::Service<Uri> for HyperConnector {
    type Response = TokioIo<PooledConnection>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<TokioIo<PooledConnection>>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let address = uri.authority().map_or("", |a| a.as_str()).to_owned();
        let connecting = self.0.connect(&address);
        Box::pin(async move { Ok(TokioIo::new(PooledConnection(connecting.await?))) })
    }
}

/// A connection in the pool.
struct PooledConnection(BoxIo);

impl Connection for PooledConnection {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl tokio::io::AsyncRead for PooledConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut tokio::io::ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buf)
    }
}

impl tokio::io::AsyncWrite for PooledConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, buf)
    }
    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }
    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(cx, bufs)
    }
    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }
}
