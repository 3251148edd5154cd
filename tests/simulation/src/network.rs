//! The network: turmoil's, behind the seams of servers and clients.

use crate::random::Rng;
use axum::{middleware::map_response, response::Response};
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

/// The port at which gateways serve S3.
pub const S3_PORT: u16 = 9000;

/// How long a connection may take to come about, as over TCP.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Pools close idle connections of this age or more, all at once and in the order of a hash table.
const POOLED: Duration = Duration::from_secs(20);

/// Such a connection waits for up to so many milliseconds before it closes. Its port says for how
/// many, so the order follows from the seed.
const CLOSING_MILLIS: u16 = 1024;

/// The address of a machine.
pub fn address(machine: &str) -> String {
    format!("{machine}:{PORT}")
}

/// Routes whose answers have a fixed date. Hyper would add the real one, and HTTP/2 sends each new date in full:
/// the lengths of answers, and so the moment at which a flaky connection breaks, would depend on the real time.
pub fn with_fixed_date(routes: Routes) -> Routes {
    let date = |mut response: Response| async move {
        response
            .headers_mut()
            .insert(DATE, HeaderValue::from_static("Fri, 15 Jan 2027 08:00:00 GMT"));
        response
    };
    routes.into_axum_router().layer(map_response(date)).into()
}

/// Accepts connections on a machine.
pub struct SimListener(TcpListener);

impl SimListener {
    /// On the machine whose code runs.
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

impl gateway::Connection for SimStream {
    fn remote(&self) -> io::Result<IpAddr> {
        Ok(self.stream.peer_addr()?.ip())
    }

    /// Turmoil has no such option, and its buffers take every answer of a simulation whole.
    fn limit_silence(&self, _: Duration) -> io::Result<()> {
        Ok(())
    }
}

/// How soon connections break. Cheap to clone; clones are the same.
#[derive(Debug, Clone, Default)]
pub struct Flakiness(Arc<AtomicU64>);

impl Flakiness {
    /// Each connection breaks when it has received fewer pieces than this; 0: none breaks.
    pub fn set(&self, pieces: u64) {
        self.0.store(pieces, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Connects from the machine whose code runs.
#[derive(Clone, Default)]
pub struct SimConnect {
    flaky: Option<(Flakiness, Arc<Mutex<Rng>>)>,
}

impl SimConnect {
    /// Makes connections that break as often as they should.
    pub fn flaky(flakiness: Flakiness, rng: Rng) -> Self {
        Self { flaky: Some((flakiness, Arc::new(Mutex::new(rng)))) }
    }
}

impl Connect for SimConnect {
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
                (stream.pieces, stream.flakiness) = (rng.lock().below(flakiness.get()), flakiness);
            }
            Ok(Box::new(stream) as BoxIo)
        }
        .boxed()
    }
}

/// A connection. A flaky one breaks when an answer has come in, so that a request was done and its
/// client does not know.
pub struct SimStream {
    stream: TcpStream,
    /// What it receives before it breaks.
    pieces: u64,
    flakiness: Flakiness,
    broken: bool,
    /// When it was opened, if this is the client's end.
    opened: Option<Instant>,
    closing: Option<Pin<Box<Sleep>>>,
}

impl SimStream {
    fn new(stream: TcpStream) -> Self {
        let flakiness = Flakiness::default();
        Self { stream, pieces: 0, flakiness, broken: false, opened: None, closing: None }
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
            if self.pieces == 0 {
                buf.set_filled(before);
                self.broken = true;
                return Poll::Ready(self.check());
            }
            self.pieces -= 1;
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
        if self.opened.is_some_and(|opened| opened.elapsed() >= POOLED) {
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
