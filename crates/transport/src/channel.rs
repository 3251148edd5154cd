//! gRPC connections: one HTTP/2 connection per server, shared by all calls.
//!
//! tonic's channel passes every call through a queue and an extra task, which was a third of the sender's cost of a
//! small call. Here calls go directly to the connection. Calls to a server in the same process need no connection.

use crate::{Connect, in_own_task, local};
use futures::future::BoxFuture;
use http::{
    HeaderMap, Request, Response, Uri,
    uri::{Authority, PathAndQuery, Scheme},
};
use hyper::{
    body::Incoming,
    client::conn::http2::{Builder, SendRequest},
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
    time::Duration,
};
use tokio::time::Instant;
use tonic::{ConnectError, Status, body::Body};
use tower_service::Service;

/// The keep-alive interval and timeout, which detect a dead peer within seconds.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// How long a connection to a host name is used before the name is resolved again. Containers swap IP addresses when
/// they restart, so an outdated DNS response can lead to another server of the same cluster.
const RENEW_INTERVAL: Duration = Duration::from_secs(30);

/// The maximum HTTP/2 frame size.
const FRAME_BYTES: u32 = 256 * 1024;

/// The unread bytes of one response.
const STREAM_WINDOW_BYTES: u32 = 1 << 20;

/// The most that HTTP/2 allows. With a smaller window, a few responses that nobody reads would stop all other calls.
const CONNECTION_WINDOW_BYTES: u32 = (1 << 31) - 1;

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// A gRPC channel that connects on first use, and reconnects after a failure. Cheap to clone.
#[derive(Clone)]
pub struct Channel(Arc<ChannelState>);

struct ChannelState {
    connector: Arc<dyn Connect>,
    authority: Authority,
    deadline: Duration,
    connection: Mutex<Option<SendRequest<Body>>>,
    /// When the connection is replaced; `None` for an IP address.
    renew_at: Mutex<Option<Instant>>,
    /// Held while connecting, so that concurrent calls share one new connection.
    connecting: tokio::sync::Mutex<()>,
    /// Whether a call was handed directly to a server in this process.
    called_locally: AtomicBool,
}

impl Channel {
    /// Creates a channel to a server. `deadline` limits each call that sets no timeout of its own.
    pub(crate) fn new(
        connector: Arc<dyn Connect>,
        authority: Authority,
        deadline: Duration,
    ) -> Self {
        let (connection, renew_at, connecting, called_locally) = Default::default();
        Self(Arc::new(ChannelState {
            connector,
            authority,
            deadline,
            connection,
            renew_at,
            connecting,
            called_locally,
        }))
    }

    /// Replaces the connection in the background. Running calls finish on the old one, which stays in use if the new
    /// one fails.
    fn renew_if_due(&self) {
        let mut renew_at = self.0.renew_at.lock();
        if renew_at.is_some_and(|at| at <= Instant::now()) {
            *renew_at = Some(Instant::now() + RENEW_INTERVAL);
            let state = self.0.clone();
            if state.open_connection().is_some() {
                tokio::spawn(async move { drop(state.renew().await) });
            }
        }
    }

    /// Whether the server has ever been reached. If not, it cannot have received a call.
    pub fn has_connected(&self) -> bool {
        self.0.called_locally.load(Ordering::SeqCst) || self.0.connection.lock().is_some()
    }
}

impl Service<Request<Body>> for Channel {
    type Response = Response<Body>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Response<Body>, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        self.renew_if_due();
        let inner = self.0.clone();
        Box::pin(async move {
            let deadline = requested_timeout(request.headers()).unwrap_or(inner.deadline);
            match tokio::time::timeout(deadline, inner.dispatch(request)).await {
                Ok(result) => result,
                Err(_) => Err(Status::cancelled("the request timed out").into()),
            }
        })
    }
}

impl ChannelState {
    async fn dispatch(
        self: &Arc<Self>,
        request: Request<Body>,
    ) -> Result<Response<Body>, BoxError> {
        let Some(app) = self.connector.local(self.authority.as_str()) else {
            return Ok(Box::pin(self.send(request)).await?.map(Body::new));
        };
        self.called_locally.store(true, Ordering::SeqCst);
        match local::call_in_process(app, request).await {
            Some(response) => Ok(response.map(Body::new)),
            None => Err(Status::cancelled("the server aborted the request").into()),
        }
    }

    async fn send(
        self: &Arc<Self>,
        request: Request<Body>,
    ) -> Result<Response<Incoming>, BoxError> {
        let mut request = self.with_authority(request)?;
        // A connection may close before it sends a call. Such a call is retried on a new connection, a limited
        // number of times.
        for _ in 0..MAX_CONNECT_ATTEMPTS {
            let mut connection = self.connection().await?;
            let mut failed = match connection.try_send_request(request).await {
                Ok(response) => return Ok(response),
                Err(failed) => failed,
            };
            match failed.take_message() {
                Some(unsent) => request = unsent,
                None => return Err(failed.into_error().into()),
            }
        }
        Err(Status::unavailable("the server closes each connection as soon as it is established")
            .into())
    }

    /// Adds the server's address to the request's URI, as HTTP/2 requires.
    fn with_authority(&self, request: Request<Body>) -> Result<Request<Body>, http::Error> {
        let (mut head, body) = request.into_parts();
        let path = head.uri.path_and_query().cloned();
        head.uri = Uri::builder()
            .scheme(Scheme::HTTP)
            .authority(self.authority.clone())
            .path_and_query(path.unwrap_or(PathAndQuery::from_static("/")))
            .build()?;
        Ok(Request::from_parts(head, body))
    }

    /// The connection, if it is open.
    fn open_connection(&self) -> Option<SendRequest<Body>> {
        self.connection.lock().as_ref().filter(|connection| !connection.is_closed()).cloned()
    }

    async fn connection(self: &Arc<Self>) -> Result<SendRequest<Body>, ConnectError> {
        if let Some(connection) = self.open_connection() {
            return Ok(connection);
        }
        in_own_task(self.clone().connect_unless_open()).await
    }

    async fn connect_unless_open(self: Arc<Self>) -> Result<SendRequest<Body>, ConnectError> {
        let _connecting = self.connecting.lock().await;
        if let Some(connection) = self.open_connection() {
            return Ok(connection);
        }
        let connection = self.connect().await?;
        *self.connection.lock() = Some(connection.clone());
        Ok(connection)
    }

    async fn renew(&self) -> Result<(), BoxError> {
        let mut connection = self.connect().await?;
        // The handshake awaits no response, and an overloaded server closes new connections.
        let probe = self.with_authority(Request::get("/health/live").body(Body::empty())?)?;
        tokio::time::timeout(KEEP_ALIVE, connection.send_request(probe)).await??;
        *self.connection.lock() = Some(connection);
        Ok(())
    }

    async fn connect(&self) -> Result<SendRequest<Body>, ConnectError> {
        let io = self.connector.connect(self.authority.as_str()).await;
        let io = io.map_err(|error| ConnectError(error.into()))?;
        let (connection, driver) = Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_frame_size(FRAME_BYTES)
            .handshake(TokioIo::new(io))
            .await
            .map_err(|error| ConnectError(error.into()))?;
        tokio::spawn(async move {
            if let Err(error) = driver.await {
                // Calls on the connection fail and report it themselves.
                tracing::debug!(%error, "a connection to a server closed with an error");
            }
        });
        let is_name = self.authority.as_str().parse::<SocketAddr>().is_err();
        *self.renew_at.lock() = is_name.then(|| Instant::now() + RENEW_INTERVAL);
        Ok(connection)
    }
}

/// Maximum connections on which an unsent call is attempted.
const MAX_CONNECT_ATTEMPTS: usize = 3;

/// Parses a call's own timeout (`Request::set_timeout`), which gRPC sends as up to eight digits and a unit.
fn requested_timeout(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get("grpc-timeout")?.to_str().ok()?;
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let number: u64 = digits.parse().ok()?;
    Some(match unit {
        "H" => Duration::from_secs(number.checked_mul(3600)?),
        "M" => Duration::from_secs(number.checked_mul(60)?),
        "S" => Duration::from_secs(number),
        "m" => Duration::from_millis(number),
        "u" => Duration::from_micros(number),
        "n" => Duration::from_nanos(number),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BoxIo;
    use futures::FutureExt;
    use http_body_util::BodyExt;
    use hyper::{server::conn::http2, service::service_fn};
    use std::io;
    use tokio::time::{sleep, timeout};

    /// A name that leads to the server with the given HTTP status, or nowhere. A call takes a second. With the
    /// status 0, the server fails every request.
    struct MovingName(Mutex<Option<u16>>);

    impl Connect for MovingName {
        fn connect(&self, _: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
            let status = *self.0.lock();
            Box::pin(async move {
                let status = status.ok_or(io::ErrorKind::NotFound)?;
                let (near, far) = tokio::io::duplex(4096);
                let respond = service_fn(move |request: Request<Incoming>| async move {
                    sleep(Duration::from_secs((request.uri().path() == "/").into())).await;
                    Response::builder().status(status).body(String::new())
                });
                let server = http2::Builder::new(TokioExecutor::new());
                tokio::spawn(server.serve_connection(TokioIo::new(far), respond));
                Ok(Box::new(near) as BoxIo)
            })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_channel_follows_its_host_name_and_outlasts_a_dns_outage() {
        for (address, expected) in [("node:1", 202), ("127.0.0.1:1", 201)] {
            let name = Arc::new(MovingName(Mutex::new(None)));
            let mut channel = Channel::new(name.clone(), address.parse().unwrap(), RENEW_INTERVAL);
            for (server, expected) in
                [(Some(201), 201), (None, 201), (Some(0), 201), (Some(202), expected)]
            {
                *name.0.lock() = server;
                sleep(RENEW_INTERVAL).await;
                let mut status =
                    async || channel.call(Request::new(Body::empty())).await.unwrap().status();
                assert_eq!([status().await, status().await], [201, expected]);
            }
        }
    }

    /// A server that takes a second to connect to, and whose responses fill their window.
    struct DistantServer;

    impl Connect for DistantServer {
        fn connect(&self, _: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
            Box::pin(async {
                sleep(Duration::from_secs(1)).await;
                let (near, far) = tokio::io::duplex(64 * 1024);
                let respond = service_fn(|_: Request<Incoming>| async {
                    Response::builder().body("x".repeat(STREAM_WINDOW_BYTES as usize))
                });
                let server = http2::Builder::new(TokioExecutor::new());
                tokio::spawn(server.serve_connection(TokioIo::new(far), respond));
                Ok(Box::new(near) as BoxIo)
            })
        }
    }

    fn distant_channel() -> Channel {
        Channel::new(Arc::new(DistantServer), "127.0.0.1:1".parse().unwrap(), RENEW_INTERVAL)
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_that_is_not_polled_while_it_connects_holds_up_no_other() {
        let mut channel = distant_channel();
        let mut paused = channel.call(Request::new(Body::empty()));
        assert!((&mut paused).now_or_never().is_none());
        channel.call(Request::new(Body::empty())).await.unwrap();
        paused.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn unread_responses_hold_up_no_other() {
        let mut channel = distant_channel();
        let mut responses = Vec::new();
        for _ in 0..16 {
            responses.push(channel.call(Request::new(Body::empty())).await.unwrap());
        }
        let last = responses.pop().unwrap().into_body().collect();
        timeout(RENEW_INTERVAL, last).await.unwrap().unwrap();
    }

    #[test]
    fn a_call_may_set_its_own_deadline() {
        let parse = |text: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-timeout", http::HeaderValue::from_static(text));
            requested_timeout(&headers)
        };
        assert_eq!(parse("2H"), Some(Duration::from_secs(7200)));
        assert_eq!(parse("3M"), Some(Duration::from_secs(180)));
        assert_eq!(parse("4S"), Some(Duration::from_secs(4)));
        assert_eq!(parse("300m"), Some(Duration::from_millis(300)));
        assert_eq!(parse("99999999u"), Some(Duration::from_micros(99_999_999)));
        assert_eq!(parse("5n"), Some(Duration::from_nanos(5)));
        for invalid in ["", "S", "5", "5s", "-1S", "18446744073709551615H"] {
            assert_eq!(parse(invalid), None, "{invalid}");
        }
        let mut request = tonic::Request::new(());
        request.set_timeout(Duration::from_millis(1500));
        let set = request.metadata().clone().into_headers();
        assert_eq!(requested_timeout(&set), Some(Duration::from_millis(1500)));
    }
}
