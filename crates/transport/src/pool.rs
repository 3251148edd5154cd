//! HTTP/1.1 connections to chunk servers, kept open between requests.

use crate::{
    Bearer, BoxIo, Connect,
    app::{self, HEAD_TIMEOUT},
    local,
};
use boxed::boxed;
use futures::{FutureExt, future::BoxFuture};
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode, Uri, header};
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

/// Why a request got no answer.
#[derive(Debug, thiserror::Error)]
#[error("no answer from {address}")]
pub struct PoolError {
    /// Who was asked.
    pub address: String,
    /// Whether no connection came about, so that nothing was sent.
    pub unsent: bool,
    /// The reason.
    #[source]
    pub source: hyper_util::client::legacy::Error,
}

/// Idle connections are closed after this: well before their server does it, or a request would now
/// and then meet a connection that is just closing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
const _: () = assert!(IDLE_TIMEOUT.as_secs() + 10 <= HEAD_TIMEOUT.as_secs());

/// Bytes a connection reads ahead.
const BUFFER_BYTES: usize = 128 * 1024;

/// The header of a *short read*: a GET of a range that a chunk server may answer from a file which it
/// opened some seconds ago. So the answer does not prove that the chunk is still on the disk.
pub const SHORT_READ: HeaderName = HeaderName::from_static("x-cairn-short");

/// The longest range of a short read: two blocks and a little. Longer ones are read as usual.
pub const SHORT_READ_BYTES: usize = 129 * 1024;

/// A pool of HTTP/1.1 connections. Cheap to clone.
#[derive(Clone)]
pub struct HttpPool {
    shared: Arc<Shared>,
    trace: Option<TraceId>,
}

struct Shared {
    client: Client<Connector, crate::Body>,
    connector: Arc<dyn Connect>,
    bearer: Bearer,
}

impl HttpPool {
    /// A pool over a connector; every request shows `bearer`.
    pub fn new(connector: Arc<dyn Connect>, bearer: impl Into<Bearer>) -> Self {
        let client = Client::builder(TokioExecutor::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_timer(TokioTimer::new())
            .http1_max_buf_size(BUFFER_BYTES)
            .build(Connector(connector.clone()));
        Self { shared: Arc::new(Shared { client, connector, bearer: bearer.into() }), trace: None }
    }

    /// The same connections; every request shows `trace`.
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
        self.identify(request.headers_mut());
        self.shared.client.request(request).await.map_err(|source| PoolError {
            address: address.to_owned(),
            unsent: source.is_connect(),
            source,
        })
    }

    /// Sends a request without a body as a [short read](SHORT_READ). It reaches an app of this process
    /// without a connection.
    #[boxed]
    pub async fn fetch(
        &self,
        address: &str,
        mut request: Request<()>,
    ) -> Result<Response<crate::Body>, PoolError> {
        request.headers_mut().insert(SHORT_READ, HeaderValue::from_static("1"));
        let Some(app) = self.shared.connector.local(address) else {
            let sent = self.send(address, request.map(|()| app::full_body(""))).boxed();
            return Ok(sent.await?.map(app::boxed));
        };
        self.identify(request.headers_mut());
        let answer = local::answer(app, request.map(|()| tonic::body::Body::empty())).await;
        let broken = || app::text(StatusCode::INTERNAL_SERVER_ERROR, "the read was broken off\n");
        Ok(answer.unwrap_or_else(broken))
    }

    fn identify(&self, headers: &mut HeaderMap) {
        if let Some(shown) = self.shared.bearer.header() {
            headers.insert(header::AUTHORIZATION, shown);
        }
        if let Some(trace) = self.trace.as_ref().and_then(|trace| trace.as_str().parse().ok()) {
            headers.insert(crate::trace::HEADER, trace);
        }
    }
}

/// [`Connect`] as hyper's pool wants it.
#[derive(Clone)]
struct Connector(Arc<dyn Connect>);

impl tower_service::Service<Uri> for Connector {
    type Response = TokioIo<Pooled>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<TokioIo<Pooled>>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let address = uri.authority().map_or("", |a| a.as_str()).to_owned();
        let connecting = self.0.connect(&address);
        Box::pin(async move { Ok(TokioIo::new(Pooled(connecting.await?))) })
    }
}

/// A connection in the pool.
struct Pooled(BoxIo);

impl Connection for Pooled {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl tokio::io::AsyncRead for Pooled {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut tokio::io::ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buf)
    }
}

impl tokio::io::AsyncWrite for Pooled {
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
