//! Connects servers and clients through turmoil's network, and injects connection faults.

use crate::random::Rng;
use axum::{
    extract::Request,
    middleware::{Next, from_fn, map_response},
    response::Response,
};
use futures::{FutureExt, future::BoxFuture};
use http::{HeaderValue, header::DATE};
use parking_lot::Mutex;
use std::{
    io::{self, ErrorKind, IoSlice},
    net::IpAddr,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Instant, Sleep, sleep},
};
use tonic::service::Routes;
use transport::{BoxIo, Connect, Listener};
use turmoil::net::{TcpListener, TcpStream};

/// The port that every machine listens on.
pub const PORT: u16 = 7000;

/// The port on which gateways serve S3.
pub const S3_PORT: u16 = 9000;

/// The timeout for establishing a connection, as with real TCP.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Connection pools close their idle connections of at least this age, all at once and in hash table order.
const POOL_IDLE_TIME: Duration = Duration::from_secs(20);

/// A connection older than [`POOL_IDLE_TIME`] waits up to this many milliseconds before it closes. Its port determines
/// the delay, which makes the order deterministic.
const CLOSING_MILLIS: u16 = 1024;

/// The address of a machine.
pub fn address(machine: &str) -> String {
    format!("{machine}:{PORT}")
}

/// Gives all responses a fixed Date header. Hyper would add the real date, and HTTP/2 sends each new date in full.
/// Response lengths, and so the moment at which a flaky connection breaks, would then depend on real time.
pub fn with_fixed_date(routes: Routes) -> Routes {
    let date = |mut response: Response| async move {
        response
            .headers_mut()
            .insert(DATE, HeaderValue::from_static("Fri, 15 Jan 2027 08:00:00 GMT"));
        response
    };
    routes.into_axum_router().layer(map_response(date)).into()
}

/// Drops requests to the metadata nodes. (A flaky connection loses only responses.) Cheap to clone; clones share their
/// state.
#[derive(Clone, Default)]
pub struct RequestDropper {
    reports: Arc<Mutex<Option<Rng>>>,
    blocked: Arc<Mutex<Vec<&'static str>>>,
    without_entries: Arc<Mutex<Option<String>>>,
}

impl RequestDropper {
    /// Drops half of the requests for maintenance reports at random, or none with `None`.
    pub fn set(&self, rng: Option<Rng>) {
        *self.reports.lock() = rng;
    }

    /// Drops all further requests whose path contains `method`.
    pub fn block(&self, method: &'static str) {
        self.blocked.lock().push(method);
    }

    /// Drops the log entries and snapshots that are sent to one machine, or to none. All other requests arrive.
    pub fn withhold_entries(&self, machine: Option<&str>) {
        *self.without_entries.lock() = machine.map(str::to_owned);
    }

    /// Wraps the routes of a metadata node in the layer that drops requests.
    pub fn intercept(&self, machine: &str, routes: Routes) -> Routes {
        let drops = self.clone();
        let machine = machine.to_owned();
        let pass = move |request: Request, next: Next| {
            let path = request.uri().path();
            let carries_entries =
                path.ends_with("/AppendEntries") || path.ends_with("/InstallSnapshot");
            let is_withheld =
                carries_entries && drops.without_entries.lock().as_ref() == Some(&machine);
            let is_dropped = is_withheld
                || drops.blocked.lock().iter().any(|method| path.contains(method))
                || path.ends_with("/GetUpkeep")
                    && drops.reports.lock().as_mut().is_some_and(|rng| rng.one_in(2));
            async move {
                if is_dropped {
                    return tonic::Status::unavailable("the request was dropped").into_http();
                }
                next.run(request).await
            }
        };
        routes.into_axum_router().layer(from_fn(pass)).into()
    }
}

/// Accepts connections on a machine.
pub struct SimListener(TcpListener);

impl SimListener {
    /// Listens on the current turmoil host.
    pub async fn bind(port: u16) -> io::Result<Self> {
        TcpListener::bind(("0.0.0.0", port)).await.map(Self)
    }
}

impl Listener for SimListener {
    type Io = SimStream;

    async fn accept(&mut self) -> io::Result<SimStream> {
        let (stream, _) = self.0.accept().await?;
        Ok(SimStream::new(stream))
    }
}

impl gateway::ClientConnection for SimStream {
    fn remote(&self) -> io::Result<IpAddr> {
        Ok(self.stream.peer_addr()?.ip())
    }

    /// Turmoil has no such socket option, and its buffers hold any simulated response in full.
    fn set_send_timeout(&self, _: Duration) -> io::Result<()> {
        Ok(())
    }
}

/// How soon connections break. Cheap to clone; clones share their state.
#[derive(Debug, Clone, Default)]
pub struct Flakiness(Arc<AtomicU64>);

impl Flakiness {
    /// Makes each connection break after a random number of reads below `max_reads`. With 0, none breaks.
    pub fn set(&self, max_reads: u64) {
        self.0.store(max_reads, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Connects from the current turmoil host.
#[derive(Clone, Default)]
pub struct SimConnect {
    flaky: Option<(Flakiness, Arc<Mutex<Rng>>)>,
}

impl SimConnect {
    /// Creates a connector whose connections break according to `flakiness`.
    pub fn flaky(flakiness: Flakiness, rng: Rng) -> Self {
        Self { flaky: Some((flakiness, Arc::new(Mutex::new(rng)))) }
    }
}

impl Connect for SimConnect {
    /// The simulation leaves TLS out, whose random numbers no seed controls.
    fn is_encrypted(&self) -> bool {
        true
    }

    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let (machine, port) = address.split_once(':').unwrap_or((address, ""));
        let target = (machine.to_owned(), port.parse().unwrap_or(PORT));
        let flaky = self.flaky.clone();
        async move {
            let connecting = TcpStream::connect(target);
            let stream = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
            let stream = stream.map_err(|_| io::Error::from(ErrorKind::TimedOut))??;
            let mut stream = SimStream { opened: Some(Instant::now()), ..SimStream::new(stream) };
            if let Some((flakiness, rng)) = flaky {
                (stream.reads_left, stream.flakiness) =
                    (rng.lock().below(flakiness.get()), flakiness);
            }
            Ok(Box::new(stream) as BoxIo)
        }
        .boxed()
    }
}

/// A connection. A flaky one breaks when a response arrives, so the request has taken effect without the client
/// knowing.
pub struct SimStream {
    stream: TcpStream,
    /// The number of reads left before the connection breaks.
    reads_left: u64,
    flakiness: Flakiness,
    broken: bool,
    /// When the connection was opened, if this is the client's end.
    opened: Option<Instant>,
    closing: Option<Pin<Box<Sleep>>>,
}

impl SimStream {
    fn new(stream: TcpStream) -> Self {
        let flakiness = Flakiness::default();
        Self { stream, reads_left: 0, flakiness, broken: false, opened: None, closing: None }
    }

    fn check(&self) -> io::Result<()> {
        if self.broken { Err(ErrorKind::ConnectionReset.into()) } else { Ok(()) }
    }
}

impl AsyncRead for SimStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check()?;
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
        if self.flakiness.get() > 0 {
            if self.reads_left == 0 {
                buf.set_filled(before);
                self.broken = true;
                return Poll::Ready(self.check());
            }
            self.reads_left -= 1;
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for SimStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.opened.is_some_and(|opened| opened.elapsed() >= POOL_IDLE_TIME) {
            let millis = 1 + self.stream.local_addr()?.port() % CLOSING_MILLIS;
            let wait = || Box::pin(sleep(Duration::from_millis(millis.into())));
            ready!(self.closing.get_or_insert_with(wait).poll_unpin(cx));
        }
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
