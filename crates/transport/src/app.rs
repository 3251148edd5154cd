//! All services of a process, behind one listener.

use crate::{Gate, Io, Secret, greeting::Greeting, tls::Accepted, trace};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use hyper::body::Incoming;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::{conn::auto, graceful::Watcher},
};
use metrics_exporter_prometheus::PrometheusHandle;
use model::{Error, ErrorKind, Subject};
use std::{
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio_rustls::TlsAcceptor;
use tower_service::Service;
use tracing::Instrument;

/// Any error of a body.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// The body of an HTTP answer.
pub type Body = UnsyncBoxBody<Bytes, BoxError>;

/// A body that is there already.
pub fn full_body(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never: Infallible| match never {}).boxed_unsync()
}

/// Any body as a [`Body`].
pub(crate) fn boxed<B>(body: B) -> Body
where
    B: hyper::body::Body<Data = Bytes> + Send + 'static,
    B::Error: std::error::Error + Send + Sync + 'static,
{
    body.map_err(Into::into).boxed_unsync()
}

/// Serves plain HTTP requests. The sender of a request is among its extensions, as a
/// [`Caller`](crate::Caller); the handler decides about its rights.
pub trait HttpHandler: Send + Sync + 'static {
    /// Answers a request.
    fn handle(&self, request: Request<Body>) -> BoxFuture<'_, Response<Body>>;
}

/// Whether a daemon can do its work: `Err` says why not.
pub type Health = Arc<dyn Fn() -> Result<(), String> + Send + Sync>;

/// Faults that an operator should mend although the daemon can do its work: a sentence each.
pub type Warnings = Arc<dyn Fn() -> Vec<String> + Send + Sync>;

/// Everything a process serves on one listener. Cheap to clone.
#[derive(Clone)]
pub struct App(Arc<Inner>);

struct Inner {
    gate: Gate,
    grpc: tonic::service::Routes,
    http: Option<Arc<dyn HttpHandler>>,
    health: Health,
    warnings: Option<Warnings>,
    metrics: Option<PrometheusHandle>,
    tls: Option<TlsAcceptor>,
    requires_tls: bool,
}

/// The extension of a request that could have come through TLS, and did not.
#[derive(Debug, Clone, Copy)]
pub struct Plain;

const TLS_REQUIRED: &str = "this cluster requires TLS: daemons and commands with its secret need \
    `--cluster-tls required`, and credentials the line with its public key that `cairn secret status` prints";

/// Bytes a connection reads at once. A slice of a buffer keeps the whole buffer in memory, filled
/// or not: with larger ones, small slices would soon take several times their own size.
const BUFFER_BYTES: usize = 64 * 1024;

/// How long a client may take for its request's head, from the end of the request before it: idle
/// connections are closed after this too.
pub(crate) const HEAD_TIMEOUT: Duration = Duration::from_secs(30);

impl App {
    /// An app whose services are behind `gate`; health and metrics are open.
    pub fn new(
        gate: impl Into<Gate>,
        grpc: tonic::service::Routes,
        http: Option<Arc<dyn HttpHandler>>,
        health: Health,
        metrics: Option<PrometheusHandle>,
    ) -> Self {
        let (gate, grpc, warnings) = (gate.into(), grpc.prepare(), None);
        Self(Arc::new(Inner {
            gate,
            grpc,
            http,
            health,
            warnings,
            metrics,
            tls: None,
            requires_tls: false,
        }))
    }

    /// Takes TLS on its listener too. Where that is `required`, plain connections get health and metrics
    /// alone. Before the app is cloned.
    pub fn with_tls(mut self, secret: &Secret, required: bool) -> Result<Self, Error> {
        let inner =
            Arc::get_mut(&mut self.0).ok_or_else(|| Error::internal("the app is in use"))?;
        let acceptor =
            secret.acceptor().map_err(|error| Error::internal(format!("TLS: {error}")))?;
        (inner.tls, inner.requires_tls) = (Some(acceptor), required);
        Ok(self)
    }

    /// Names warnings with the answer that the daemon is ready. Before the app is cloned.
    pub fn with_warnings(mut self, warnings: Warnings) -> Self {
        if let Some(inner) = Arc::get_mut(&mut self.0) {
            inner.warnings = Some(warnings);
        }
        self
    }

    /// Serves one connection until it ends.
    pub async fn serve_connection(self, io: impl Io) {
        self.speak(io, None, None).await;
    }

    /// Serves a connection of the listener.
    pub(crate) async fn connection(self, io: impl Io, watcher: Option<Watcher>) {
        let is_secured = Arc::<AtomicBool>::default();
        let (io, is_secured): (crate::BoxIo, _) = match self.0.tls.clone() {
            Some(tls) => (Box::new(Accepted::new(io, tls, is_secured.clone())), Some(is_secured)),
            None => (Box::new(io), None),
        };
        self.speak(io, watcher, is_secured).await;
    }

    async fn speak(
        self,
        io: impl Io,
        watcher: Option<Watcher>,
        is_secured: Option<Arc<AtomicBool>>,
    ) {
        let mut builder = auto::Builder::new(TokioExecutor::new());
        builder
            .http1()
            .timer(TokioTimer::new())
            .header_read_timeout(HEAD_TIMEOUT)
            .max_buf_size(BUFFER_BYTES)
            .half_close(false);
        builder
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(Some(Duration::from_secs(20)))
            .initial_stream_window_size(1 << 20)
            .initial_connection_window_size(4 << 20)
            .max_frame_size(256 * 1024)
            .max_concurrent_streams(1024);
        let service = hyper::service::service_fn(move |mut request: Request<Incoming>| {
            if is_secured.as_ref().is_some_and(|it| !it.load(Ordering::Acquire)) {
                request.extensions_mut().insert(Plain);
            }
            let app = self.clone();
            async move { Ok::<_, Infallible>(app.answer_traced(request).await) }
        });
        let io = TokioIo::new(Greeting::new(io, HEAD_TIMEOUT));
        let connection = builder.serve_connection(io, service).into_owned();
        let ended = match watcher {
            Some(watcher) => watcher.watch(connection).await,
            None => connection.await,
        };
        if let Err(error) = ended {
            // A client that goes away is its own business.
            tracing::debug!(%error, "a connection ended early");
        }
    }

    fn ready(&self) -> String {
        let warnings = self.0.warnings.as_ref().map(|warnings| warnings()).unwrap_or_default();
        let lines = warnings.into_iter().map(|warning| format!("warning: {warning}\n"));
        std::iter::once("ready\n".to_owned()).chain(lines).collect()
    }

    async fn answer<B>(&self, mut request: Request<B>) -> Response<Body>
    where
        B: hyper::body::Body<Data = Bytes> + Send + 'static,
        B::Error: std::error::Error + Send + Sync + 'static,
    {
        match request.uri().path() {
            "/health/live" => return text(StatusCode::OK, "live\n"),
            "/health/ready" => {
                return match (self.0.health)() {
                    Ok(()) => text(StatusCode::OK, self.ready()),
                    Err(why) => text(StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")),
                };
            }
            "/metrics" => {
                let rendered = self.0.metrics.as_ref().map(PrometheusHandle::render);
                return text(StatusCode::OK, rendered.unwrap_or_default());
            }
            _ => {}
        }
        let is_grpc = request
            .headers()
            .get(header::CONTENT_TYPE)
            .is_some_and(|t| t.as_bytes().starts_with(b"application/grpc"));
        if self.0.requires_tls && request.extensions().get::<Plain>().is_some() {
            return match is_grpc {
                true => refuse_call(&Error::new(
                    ErrorKind::Unauthenticated,
                    Subject::Request,
                    TLS_REQUIRED,
                )),
                false => text(StatusCode::UNAUTHORIZED, format!("{TLS_REQUIRED}\n")),
            };
        }
        if is_grpc {
            match self.0.gate.admit_call(request.uri().path(), request.headers()) {
                Ok(admitted) => request.extensions_mut().insert(admitted),
                Err(error) => return refuse_call(&error),
            };
            let mut routes = self.0.grpc.clone();
            let Ok(response) = routes.call(request).await;
            return response.map(boxed);
        }
        match &self.0.http {
            Some(handler) => {
                match self.0.gate.caller(request.headers()) {
                    Ok(caller) => request.extensions_mut().insert(caller),
                    Err(error) => {
                        return text(StatusCode::UNAUTHORIZED, format!("{error}\n"));
                    }
                };
                handler.handle(request.map(boxed)).await
            }
            None => text(StatusCode::NOT_FOUND, "this server has no chunks\n"),
        }
    }

    /// Answers a request. If it shows a trace id, all that is logged meanwhile has it.
    pub(crate) async fn answer_traced<B>(self, request: Request<B>) -> Response<Body>
    where
        B: hyper::body::Body<Data = Bytes> + Send + 'static,
        B::Error: std::error::Error + Send + Sync + 'static,
    {
        let Some(trace) = trace::shown(request.headers()) else {
            return self.answer(request).await;
        };
        // Of this level, it is there for whatever line the log's filter lets through.
        let span = tracing::error_span!("request", %trace);
        let (method, uri) = (request.method().clone(), request.uri().clone());
        let answered = async {
            let response = self.answer(request).await;
            let refused =
                || response.headers().get("grpc-status").and_then(|code| code.to_str().ok());
            let status = response.status().as_u16();
            tracing::debug!(%method, path = uri.path(), status, grpc_status = refused(), "answered");
            response
        };
        answered.instrument(span).await
    }
}

/// Tells the caller of a method that it is not let in.
fn refuse_call(error: &Error) -> Response<Body> {
    let response: Response<tonic::body::Body> = proto::to_status(error).into_http();
    response.map(boxed)
}

pub(crate) fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Body> {
    let mut response = Response::new(full_body(body));
    *response.status_mut() = status;
    let plain = header::HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(header::CONTENT_TYPE, plain);
    response
}
