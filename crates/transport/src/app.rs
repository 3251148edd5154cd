//! The server of a process (`App`): all its services, behind one listener.

mod call_memory;
mod field_count;
pub(crate) mod listen;
mod preface;
#[cfg(test)]
mod tests;

use crate::{
    Body, Budget, Gate, HttpHandler, Io, OlderCallers, Secret, VolumeQueue,
    exchange::{HEADER_TIMEOUT, LAG, PADDING, REQUIRES_TLS, boxed, text},
    guarded_body,
    keys::DaemonKey,
    tls::accept::MaybeTlsStream,
    trace,
};
use bytes::Bytes;
use http::{Request, Response, StatusCode, header};
use hyper::body::Incoming;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::{conn::auto, graceful::Watcher},
};
use metrics_exporter_prometheus::PrometheusHandle;
use model::{Error, ErrorKind};
use preface::PrefaceTimeout;
use std::{
    convert::Infallible,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio_rustls::TlsAcceptor;
use tower_service::Service;
use tracing::Instrument;

/// A daemon's readiness check; `Err` has the reason.
pub type Health = Arc<dyn Fn() -> Result<(), String> + Send + Sync>;

/// Returns the problems that need an operator although the daemon is ready, one sentence each.
pub type Warnings = Arc<dyn Fn() -> Vec<String> + Send + Sync>;

/// Returns metrics in Prometheus's text format.
type MetricsText = Arc<dyn Fn() -> String + Send + Sync>;

/// The server of a process: everything that it serves on one listener. Cheap to clone.
#[derive(Clone)]
pub struct App(Arc<AppState>);

struct AppState {
    gate: Gate,
    grpc: tonic::service::Routes,
    http: Option<Arc<dyn HttpHandler>>,
    health: Health,
    warnings: Option<Warnings>,
    metrics: Option<PrometheusHandle>,
    metrics_texts: Vec<MetricsText>,
    tls: Option<TlsAcceptor>,
    older_callers: OlderCallers,
    call_memory: Option<Budget>,
}

/// A request extension that marks a plaintext request on a listener that also offers TLS.
#[derive(Debug, Clone, Copy)]
pub struct PlaintextMarker;

/// A request extension with the sender's address. Only requests from the network have it.
#[derive(Debug, Clone, Copy)]
pub struct PeerAddress(pub IpAddr);

/// The size of a connection's read buffer. A `Bytes` slice keeps its whole buffer in memory, so with larger buffers
/// small slices would cost several times their size.
const BUFFER_BYTES: usize = 64 * 1024;

impl App {
    /// Creates an app whose services require authentication. The health and metrics endpoints do not.
    pub fn new(
        gate: impl Into<Gate>,
        grpc: tonic::service::Routes,
        http: Option<Arc<dyn HttpHandler>>,
        health: Health,
        metrics: Option<PrometheusHandle>,
    ) -> Self {
        let (gate, grpc, warnings) = (gate.into(), grpc.prepare(), None);
        Self(Arc::new(AppState {
            gate,
            grpc,
            http,
            health,
            warnings,
            metrics,
            metrics_texts: Vec::new(),
            tls: None,
            older_callers: OlderCallers::refused(),
            call_memory: None,
        }))
    }

    /// Accepts TLS. Plaintext connections then get only health and metrics, unless `older_callers` admits them. Call
    /// this before the app is cloned.
    pub fn with_tls(mut self, secret: &Secret, older_callers: OlderCallers) -> Result<Self, Error> {
        let inner = Arc::get_mut(&mut self.0)
            .ok_or_else(|| Error::internal("cannot enable TLS after the server has been shared"))?;
        let acceptor = secret
            .acceptor()
            .map_err(|error| Error::internal(format!("cannot set up TLS: {error}")))?;
        inner.tls = Some(acceptor);
        inner.older_callers = older_callers;
        Ok(self)
    }

    /// Makes the gRPC calls that come over the network reserve their memory. Call this before the app is cloned.
    pub fn with_call_memory(mut self, budget: Budget) -> Self {
        if let Some(inner) = Arc::get_mut(&mut self.0) {
            inner.call_memory = Some(budget);
        }
        self
    }

    /// Adds warnings to the readiness response. Call this before the app is cloned.
    pub fn with_warnings(mut self, warnings: Warnings) -> Self {
        if let Some(inner) = Arc::get_mut(&mut self.0) {
            inner.warnings = Some(warnings);
        }
        self
    }

    /// Appends a text to `/metrics`, for series that can disappear: the recorder never forgets one. Call this before the
    /// app is cloned.
    pub fn with_metrics_text(mut self, text: MetricsText) -> Self {
        if let Some(inner) = Arc::get_mut(&mut self.0) {
            inner.metrics_texts.push(text);
        }
        self
    }

    /// Serves one connection until it closes.
    pub async fn serve_connection(self, io: impl Io) {
        self.serve_http(io, None, None, None).await;
    }

    /// Serves a connection that a listener accepted, with TLS if the client starts it.
    pub(crate) async fn serve_accepted(
        self,
        io: impl Io,
        peer: Option<IpAddr>,
        watcher: Option<Watcher>,
    ) {
        let is_secured = Arc::<AtomicBool>::default();
        let (io, is_secured): (crate::BoxIo, _) = match self.0.tls.clone() {
            Some(tls) => {
                (Box::new(MaybeTlsStream::new(io, tls, is_secured.clone())), Some(is_secured))
            }
            None => (Box::new(io), None),
        };
        self.serve_http(io, peer, watcher, is_secured).await;
    }

    async fn serve_http(
        self,
        io: impl Io,
        peer: Option<IpAddr>,
        watcher: Option<Watcher>,
        is_secured: Option<Arc<AtomicBool>>,
    ) {
        let mut builder = auto::Builder::new(TokioExecutor::new());
        builder
            .http1()
            .timer(TokioTimer::new())
            .header_read_timeout(HEADER_TIMEOUT)
            .max_buf_size(listen::read_buffer_bytes(BUFFER_BYTES))
            .half_close(false);
        builder
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(Some(Duration::from_secs(20)))
            .initial_stream_window_size(1 << 20)
            .initial_connection_window_size(4 << 20)
            // After a stall, a leader cancels the pipelined messages of all its partitions together.
            .max_pending_accept_reset_streams(256)
            .max_frame_size(256 * 1024)
            .max_concurrent_streams(1024);
        let service = hyper::service::service_fn(move |mut request: Request<Incoming>| {
            if is_secured.as_ref().is_some_and(|flag| !flag.load(Ordering::Acquire)) {
                request.extensions_mut().insert(PlaintextMarker);
            }
            if let Some(peer) = peer {
                request.extensions_mut().insert(PeerAddress(peer));
            }
            let app = self.clone();
            async move { Ok::<_, Infallible>(app.handle_traced(request).await) }
        });
        let io = TokioIo::new(PrefaceTimeout::new(io, HEADER_TIMEOUT));
        let connection = builder.serve_connection(io, service).into_owned();
        let result = match watcher {
            Some(watcher) => watcher.watch(connection).await,
            None => connection.await,
        };
        if let Err(error) = result {
            // A client that disconnects is not a server error.
            tracing::debug!(%error, "a client connection closed with an error");
        }
    }

    fn readiness_text(&self) -> String {
        let warnings = self.0.warnings.as_ref().map(|warnings| warnings()).unwrap_or_default();
        let lines = warnings.into_iter().map(|warning| format!("warning: {warning}\n"));
        std::iter::once("ready\n".to_owned()).chain(lines).collect()
    }

    async fn handle<B>(&self, mut request: Request<B>) -> Response<Body>
    where
        B: hyper::body::Body<Data = Bytes> + Send + 'static,
        B::Error: std::error::Error + Send + Sync + 'static,
    {
        // Probes count too: they are all that an idle gateway sends.
        let key = self.0.gate.daemon_key.presented(request.headers());
        if key == Some(DaemonKey::Former)
            && let Some(peer) = request.extensions().get::<PeerAddress>()
        {
            self.0.older_callers.note_daemon(peer.0.to_canonical());
        }
        match request.uri().path() {
            "/health/live" => {
                let mut response = text(StatusCode::OK, "live\n");
                if let Some(padding) = request.headers_mut().remove(PADDING) {
                    response.headers_mut().insert(PADDING, padding);
                    response.headers_mut().insert(LAG, crate::load::lag_millis().into());
                    if !self.0.older_callers.are_admitted() {
                        response.headers_mut().insert(REQUIRES_TLS, 1_u16.into());
                    }
                    if let Some(handler) = &self.0.http {
                        VolumeQueue::write_all(&handler.queues(), response.headers_mut());
                    }
                }
                return response;
            }
            "/health/ready" => {
                return match (self.0.health)() {
                    Ok(()) => text(StatusCode::OK, self.readiness_text()),
                    Err(reason) => text(StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
                };
            }
            "/metrics" => {
                let rendered = self.0.metrics.as_ref().map(PrometheusHandle::render);
                let mut rendered = rendered.unwrap_or_default();
                rendered.extend(self.0.metrics_texts.iter().map(|render| render()));
                return text(StatusCode::OK, rendered);
            }
            _ => {}
        }
        let is_grpc = request
            .headers()
            .get(header::CONTENT_TYPE)
            .is_some_and(|t| t.as_bytes().starts_with(b"application/grpc"));
        let is_plaintext = request.extensions().get::<PlaintextMarker>().is_some();
        if let Err(error) = self.check_older_caller(key, is_plaintext) {
            return reject_older_caller(&error, is_grpc);
        }
        if is_grpc {
            let connection = |extensions: &http::Extensions| {
                let source = extensions.get::<PeerAddress>().map(|peer| peer.0.to_canonical());
                (source, self.0.tls.is_some() && extensions.get::<PlaintextMarker>().is_none())
            };
            let (mut parts, body) = request.into_parts();
            if let Err(error) = self.0.gate.admit_call(&mut parts, connection).await {
                return reject_call(&error);
            }
            let mut routes = self.0.grpc.clone();
            let is_remote = parts.extensions.get::<PeerAddress>().is_some();
            let Some(budget) = self.0.call_memory.as_ref().filter(|_| is_remote) else {
                let Ok(response) = routes.call(Request::from_parts(parts, body)).await;
                return response.map(boxed);
            };
            let (body, permit) = match call_memory::reserve(budget, &parts, boxed(body)).await {
                Ok(reserved) => reserved,
                Err(error) => return reject_call(&error),
            };
            let Ok(response) = routes.call(Request::from_parts(parts, body)).await;
            return match permit {
                Some(permit) => response.map(|body| guarded_body(boxed(body), Arc::new(permit))),
                None => response.map(boxed),
            };
        }
        match &self.0.http {
            Some(handler) => {
                match self.0.gate.identify(request.headers()) {
                    Ok((caller, _)) => request.extensions_mut().insert(caller),
                    Err(error) => {
                        return text(StatusCode::UNAUTHORIZED, format!("{error}\n"));
                    }
                };
                handler.handle(request.map(boxed)).await
            }
            None => text(StatusCode::NOT_FOUND, "this server does not store chunks\n"),
        }
    }

    /// Rejects a request without TLS or with only the former key, unless older callers are admitted.
    fn check_older_caller(&self, key: Option<DaemonKey>, is_plaintext: bool) -> Result<(), Error> {
        match (key, is_plaintext) {
            (None | Some(DaemonKey::Current), false) => Ok(()),
            (Some(DaemonKey::Current), true) => OlderCallers::refused().check(is_plaintext),
            (Some(DaemonKey::Former), _) | (None, true) => self.0.older_callers.check(is_plaintext),
        }
    }

    /// Handles a request. If it has a trace ID, all its log lines include that ID.
    pub(crate) async fn handle_traced<B>(self, request: Request<B>) -> Response<Body>
    where
        B: hyper::body::Body<Data = Bytes> + Send + 'static,
        B::Error: std::error::Error + Send + Sync + 'static,
    {
        let Some(trace) = trace::from_headers(request.headers()) else {
            return self.handle(request).await;
        };
        // At error level, the span is enabled for every line that passes the log filter.
        let span = tracing::error_span!("request", %trace);
        let (method, uri) = (request.method().clone(), request.uri().clone());
        let handling = async {
            let response = self.handle(request).await;
            let grpc_code =
                || response.headers().get("grpc-status").and_then(|code| code.to_str().ok());
            let status = response.status().as_u16();
            tracing::debug!(%method, path = uri.path(), status, grpc_status = grpc_code(), "handled a request");
            response
        };
        handling.instrument(span).await
    }
}

/// The response to an older caller that is not admitted.
fn reject_older_caller(error: &Error, is_grpc: bool) -> Response<Body> {
    match (is_grpc, error.kind == ErrorKind::Unavailable) {
        (true, true) => reject_call(error),
        // With Cairn's own headers, release 0.5 would replace the message, and blame an older metadata node.
        (true, false) => {
            let status = tonic::Status::unauthenticated(error.message.clone());
            let response: Response<tonic::body::Body> = status.into_http();
            response.map(boxed)
        }
        (false, true) => text(StatusCode::SERVICE_UNAVAILABLE, format!("{error}\n")),
        (false, false) => text(StatusCode::UNAUTHORIZED, format!("{error}\n")),
    }
}

/// The gRPC response that rejects a call.
fn reject_call(error: &Error) -> Response<Body> {
    let response: Response<tonic::body::Body> = proto::to_status(error).into_http();
    response.map(boxed)
}
