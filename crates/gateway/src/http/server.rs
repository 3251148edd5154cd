//! Accepting connections until told to stop.

use crate::{
    http::{
        access_log,
        front::Front,
        linger::{self, RequestBody, Unread},
        meters::Meters,
        tls::Tls,
    },
    seams::Seams,
};
use futures::FutureExt;
use http::{Request, Response};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    server::graceful::Watcher,
};
use std::{future::Future, io, net::IpAddr, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};
use tokio_util::task::TaskTracker;
use transport::{Body, Io, Listener};

/// The connection of a client.
pub trait Connection: Io {
    /// Where it comes from.
    ///
    /// # Errors
    /// It is gone already.
    fn remote(&self) -> io::Result<IpAddr>;

    /// Breaks it when the client takes nothing of an answer for so long.
    ///
    /// # Errors
    /// It is gone already.
    fn limit_silence(&self, most: Duration) -> io::Result<()>;
}

impl Connection for TcpStream {
    fn remote(&self) -> io::Result<IpAddr> {
        Ok(self.peer_addr()?.ip())
    }

    /// This is the kernel's to say: it knows what the client took, where we only see whether there is
    /// room to write more, which a client that reads slowly makes once in a megabyte. It watches what
    /// is left of a connection that we have closed, too.
    fn limit_silence(&self, most: Duration) -> io::Result<()> {
        // Zero is what the system thinks is long enough.
        let millis = u32::try_from(most.as_millis()).unwrap_or(u32::MAX).max(1);
        Ok(rustix::net::sockopt::set_tcp_user_timeout(self, millis)?)
    }
}

/// How the connections of a listener are served.
pub struct Settings {
    /// The URL that clients are told to use; if there is none, the one that they used.
    pub public_url: Option<String>,
    /// Whether the names of headers are sent as `Content-Type`, not in small letters.
    pub title_case: bool,
    /// With what connections are secured, if they are.
    pub tls: Option<Tls>,
    /// How long a client may let us wait.
    pub idle_timeout: Duration,
    /// Clock and randomness.
    pub seams: Seams,
}

/// Bytes a connection reads at once.
const BUFFER_BYTES: usize = 256 * 1024;

/// Headers of one request. Swift's limit of metadata is 90 items, beside what else there is.
const MOST_HEADERS: usize = 256;

/// Has `answer` answer everyone who connects until `shutdown` is ready, as [`transport::accept`] does.
pub async fn serve<L, A, F>(
    settings: Settings,
    listener: L,
    answer: A,
    shutdown: impl Future<Output = ()>,
    drain: Duration,
) where
    L: Listener<Io: Connection>,
    A: Fn(Front, Request<RequestBody>) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let settings = Arc::new(settings);
    let serve =
        move |stream, watcher| connection(settings.clone(), stream, answer.clone(), watcher);
    transport::accept(transport::MAX_CONNECTIONS, listener, serve, shutdown, drain).await;
}

async fn connection<A, F>(
    settings: Arc<Settings>,
    stream: impl Connection,
    answer: A,
    watcher: Watcher,
) where
    A: Fn(Front, Request<RequestBody>) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let idle = settings.idle_timeout;
    let remote = match stream.limit_silence(idle).and_then(|()| stream.remote()) {
        Ok(remote) => remote,
        Err(error) => {
            tracing::debug!(%error, "a connection was gone before it began");
            return;
        }
    };
    let (stream, returned) = linger::lend(stream);
    let still_sends = match settings.tls.clone() {
        None => requests(settings, stream, remote, answer, watcher).await,
        Some(tls) => match tokio::time::timeout(idle, tls.0.accept(stream)).await {
            Ok(Ok(stream)) => requests(settings, stream, remote, answer, watcher).await,
            Ok(Err(error)) => {
                tracing::debug!(%error, "a client did not agree on TLS");
                false
            }
            Err(_) => {
                tracing::debug!("a client did not say what it wants of TLS in time");
                false
            }
        },
    };
    if still_sends && let Ok(stream) = returned.await {
        linger::close(stream, idle).await;
    }
}

/// Answers the requests of a connection, one after the other. A request that has to wait moves to a
/// task of its own and finishes even if the client disconnects, so that nothing is left half done.
/// Until then the connection counts against the limit. Returns whether the client may still be
/// sending a request that was answered.
async fn requests<S, A, F>(
    settings: Arc<Settings>,
    stream: S,
    remote: IpAddr,
    answer: A,
    watcher: Watcher,
) -> bool
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    A: Fn(Front, Request<RequestBody>) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let idle = settings.idle_timeout;
    let tasks = TaskTracker::new();
    let meters = Meters::default();
    let unread = Unread::default();
    let service = service_fn(|request: Request<Incoming>| {
        let url = (settings.public_url.as_deref(), settings.tls.is_some());
        let front = Front::of(request.headers(), remote, url, &settings.seams);
        let (answer, meters) = (answer.clone(), meters.clone());
        let serve = move |request| access_log::noted(meters, front, request, answer);
        let mut answering = Box::pin(linger::answer(request, unread.clone(), serve));
        let answered = answering.as_mut().now_or_never().ok_or_else(|| tasks.spawn(answering));
        async move {
            match answered {
                Ok(response) => Ok(response),
                Err(task) => task.await,
            }
        }
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(idle)
        .max_buf_size(BUFFER_BYTES)
        .max_headers(MOST_HEADERS)
        .title_case_headers(settings.title_case)
        // A client that has ended its own direction may still read the answer.
        .half_close(true)
        .serve_connection(TokioIo::new(stream), service);
    let still_sends = match watcher.watch(served).await {
        Ok(()) => unread.get(),
        Err(error) => {
            // A client that goes away is its own business.
            tracing::debug!(%error, "a connection ended early");
            // Hyper answers by itself where its parser refuses a request.
            error.is_parse()
        }
    };
    tasks.close();
    tasks.wait().await;
    still_sends
}
