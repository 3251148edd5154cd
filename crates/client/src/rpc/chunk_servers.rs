//! HTTP requests to chunk servers, each for a single chunk.

use crate::rpc::{
    body_queue::QueuedBody, capabilities::CapabilitySet, links::LinkTracker,
    volume_health::VolumeTracker,
};
use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use model::{
    AccountName, BlobId, ChunkName, ContainerName, ErrorKind, Hash, ObjectName, PolicyName,
    TraceId, VolumeId,
};
use serde::{Deserialize, Serialize};
use std::{error::Error as _, io, iter, ops::Range, sync::Arc, time::Duration};
use stripe::read::{ChunkLoss, ConnectionFault};
use stripe::{MAX_FOOTER_BYTES, StoredFooter};
use tokio::time::timeout;
use transport::{
    ACCOUNT_HEADER, AccountTag, CAPABILITY, DESTINATION_CAPABILITY, ERROR_KIND, HttpPool,
    PoolError, SHORT_READ,
};

/// For how long a transfer keeps asking a server whose transfer memory is used up, and at which interval.
pub(crate) const MEMORY_TIMEOUT: Duration = Duration::from_secs(20);
pub(crate) const MEMORY_RETRY_DELAY: Duration = Duration::from_millis(250);

/// A volume's address and state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct VolumeRef {
    /// The volume.
    pub id: VolumeId,
    /// The address (`host:port`) of the volume's chunk server.
    pub address: String,
    /// Whether the cluster map lists the volume as up.
    pub up: bool,
    /// The volume's score, from 0 (poor) to 100.
    pub score: u32,
    /// Whether this is a remote volume, whose chunks are at a cloud provider.
    #[serde(skip)]
    pub(crate) remote: bool,
    /// Whether the volume's disk may have to spin up before it responds.
    #[serde(skip)]
    pub(crate) may_sleep: bool,
    /// The capabilities to present to the chunk server.
    #[serde(skip)]
    pub(crate) capabilities: CapabilitySet,
}

impl VolumeRef {
    /// A timeout for this volume: the usual one, and the time that its disk may need to spin up.
    pub(crate) fn timeout(&self, usual: Duration) -> Duration {
        if self.may_sleep { usual + model::SPIN_UP_TIME } else { usual }
    }

    /// A placeholder for a volume that a response does not describe.
    pub(crate) fn unknown(id: VolumeId) -> Self {
        Self {
            id,
            address: String::new(),
            up: false,
            score: 0,
            remote: false,
            may_sleep: false,
            capabilities: CapabilitySet::default(),
        }
    }
}

impl From<proto::v1::VolumeRef> for VolumeRef {
    fn from(message: proto::v1::VolumeRef) -> Self {
        let (id, capabilities) = (VolumeId(message.id), CapabilitySet::default());
        Self {
            id,
            address: message.address,
            up: message.up,
            score: message.score,
            remote: message.remote,
            may_sleep: message.may_sleep,
            capabilities,
        }
    }
}

/// The state of a chunk, as its chunk server reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "lowercase")]
pub enum ChunkState {
    /// The server has the chunk.
    Present {
        /// The chunk's size in bytes, including its footer. For a pack's chunk, only the blocks are counted.
        bytes: u64,
        /// The chunk's footer, if it was read.
        #[serde(flatten, skip_serializing_if = "Option::is_none")]
        footer: Option<Box<ChunkFooter>>,
    },
    /// The server does not have the chunk.
    Missing,
    /// The chunk exists, but is corrupt or has no valid footer.
    Damaged {
        /// The defect.
        reason: String,
    },
    /// The server did not report a state.
    Unknown {
        /// The reason, such as a timeout.
        reason: String,
    },
}

/// A chunk's footer. It describes the object that the data was first written for; links do not change it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ChunkFooter {
    /// The blob that the data was first written for.
    pub origin: BlobId,
    /// The account of the original object.
    pub account: AccountName,
    /// The container of the original object.
    pub container: ContainerName,
    /// The name of the original object.
    pub object: ObjectName,
    /// The storage policy that the data was written with.
    pub policy: PolicyName,
    /// The erasure code, or the number of copies.
    pub method: model::Method,
    /// Bytes of object data in the metachunk.
    pub metachunk_length: u64,
    /// The BLAKE3 of the metachunk's stripe checksums, which is the same in all its chunks.
    pub metachunk_hash: Hash,
}

impl From<StoredFooter> for ChunkFooter {
    fn from(footer: StoredFooter) -> Self {
        Self {
            metachunk_length: footer.plain_length(),
            origin: footer.origin,
            account: footer.account,
            container: footer.container,
            object: footer.object,
            policy: footer.policy,
            method: footer.method,
            metachunk_hash: footer.stripes_hash,
        }
    }
}

/// The header with the blob that a chunk's data was first written for.
const ORIGIN_HEADER: &str = "x-cairn-origin";

/// Timeout of a request that transfers no bulk data.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum number of bytes read from an error response.
const MAX_ERROR_BODY_BYTES: usize = 4096;

/// Timeout of a chunk copy. A volume without hard links must copy the data.
const COPY_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a chunk was not copied.
#[derive(Debug)]
pub(crate) enum ChunkCopyError {
    /// The volume has no such chunk.
    Missing,
    /// The server rejected the request, or did not respond.
    Failed(ChunkPutError),
}

/// Why a chunk was not stored.
#[derive(Debug)]
pub(crate) struct ChunkPutError {
    /// A human-readable reason.
    pub(crate) reason: String,
    /// Whether the volume is full.
    pub(crate) full: bool,
    /// Whether the transfer memory of the server is used up.
    pub(crate) lacks_memory: bool,
    /// Set if the request got no response.
    pub(crate) fault: Option<ConnectionFault>,
}

impl ChunkPutError {
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), full: false, lacks_memory: false, fault: None }
    }

    fn no_response(error: &PoolError) -> Self {
        Self { fault: Some(connection_fault(error)), ..Self::new(error_chain(error)) }
    }

    async fn refused(response: Response<impl http_body::Body<Data = Bytes> + Unpin>) -> Self {
        let full = response.status() == StatusCode::INSUFFICIENT_STORAGE;
        let error = response_error(response).await;
        Self {
            full,
            lacks_memory: error.is(model::ErrorCause::TooManyTransfers),
            ..Self::new(error.message)
        }
    }
}

/// The client for all chunk servers of a cluster, shared by all operations.
#[derive(Clone)]
pub(crate) struct ChunkClient {
    pool: HttpPool,
    pub(crate) health: Arc<VolumeTracker>,
    pub(crate) links: Arc<LinkTracker>,
    /// The trace ID sent with all requests, if set.
    pub(crate) trace: Option<TraceId>,
    /// The account that reads and writes are charged to. Chunk servers share their memory among accounts.
    account: AccountTag,
}

fn request(method: Method, volume: &VolumeRef, chunk: &ChunkName) -> http::request::Builder {
    let uri = format!("/v1/volumes/{}/chunks/{chunk}", volume.id);
    let request = Request::builder().method(method).uri(uri);
    match volume.capabilities.header(&chunk.blob, volume.id) {
        Some(capability) => request.header(CAPABILITY, capability),
        None => request,
    }
}

fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(": ");
        text.push_str(&error.to_string());
        cause = error.source();
    }
    text
}

fn connection_fault(error: &PoolError) -> ConnectionFault {
    /// The same number on every Unix. `io::ErrorKind` has no name for it.
    const EMFILE: i32 = 24;
    let causes = iter::successors(error.source(), |&cause| cause.source());
    let code = causes.filter_map(|it| it.downcast_ref::<io::Error>()?.raw_os_error()).last();
    if code == Some(EMFILE) { ConnectionFault::TooManyOpenFiles } else { ConnectionFault::Remote }
}

fn unanswered_read(error: PoolError) -> ChunkLoss {
    ChunkLoss::NoResponse(connection_fault(&error), error_chain(&error))
}

/// The JSON body of a chunk server's error response. Its error kind is not needed here.
#[derive(Deserialize)]
struct ChunkErrorBody {
    message: String,
    cause: Option<String>,
}

/// Returns the message and the cause of an error response, or else its status and raw body.
async fn response_error(
    response: Response<impl http_body::Body<Data = Bytes> + Unpin>,
) -> model::Error {
    let (status, mut frames, mut body) = (response.status(), response.into_body(), Vec::new());
    let read = async {
        while body.len() < MAX_ERROR_BODY_BYTES
            && let Some(Ok(frame)) = frames.frame().await
        {
            body.extend(frame.into_data().unwrap_or_default().iter().take(MAX_ERROR_BODY_BYTES));
        }
    };
    if timeout(REQUEST_TIMEOUT, read).await.is_err() || body.trim_ascii().is_empty() {
        return model::Error::unavailable(status.to_string());
    }
    let Ok(ChunkErrorBody { message, cause }) = serde_json::from_slice(&body) else {
        let text = String::from_utf8_lossy(body.trim_ascii());
        return model::Error::unavailable(format!("{status}: {text}"));
    };
    model::Error::unavailable(message).with_encoded_cause(cause.as_deref().map(str::as_bytes))
}

/// Classifies the error response to a read. A chunk that the server's disk cannot read is corrupt.
async fn read_failure(response: Response<impl http_body::Body<Data = Bytes> + Unpin>) -> ChunkLoss {
    let kind = response.headers().get(ERROR_KIND);
    let is_corrupt = kind.is_some_and(|kind| kind == ErrorKind::Corrupt.as_str());
    let error = response_error(response).await;
    match error.cause {
        Some(model::ErrorCause::TooManyTransfers) => ChunkLoss::TooManyTransfers,
        _ if is_corrupt => ChunkLoss::Corrupt(error.message),
        _ => ChunkLoss::Unreachable(error.message),
    }
}

impl ChunkClient {
    pub(crate) fn new(pool: HttpPool) -> Self {
        let health = Arc::new(VolumeTracker::default());
        let links = Arc::new(LinkTracker::new(pool.clone(), health.clone()));
        Self { pool, health, links, trace: None, account: AccountTag::default() }
    }

    /// Returns a handle that sends this trace ID with all requests.
    pub(crate) fn traced(&self, trace: &TraceId) -> Self {
        Self { pool: self.pool.traced(trace), trace: Some(trace.clone()), ..self.clone() }
    }

    /// Returns a handle for the transfers of one account.
    pub(crate) fn for_account(&self, account: &AccountName) -> Arc<Self> {
        Arc::new(Self { account: AccountTag::of(account.as_str()), ..self.clone() })
    }

    /// Whether the client has the cluster secret. Other clients present only capabilities.
    pub(super) fn is_daemon(&self) -> bool {
        self.pool.has_bearer()
    }

    /// Whether a volume is a disk of this daemon.
    pub(crate) fn is_local(&self, volume: &VolumeRef) -> bool {
        self.is_daemon() && !volume.remote && self.pool.is_local(&volume.address)
    }

    /// Whether reads should use a volume only if they must: it is down, has just failed, or has a poor link.
    pub(crate) fn is_degraded(&self, volume: &VolumeRef) -> bool {
        !volume.up || self.health.failed_recently(volume.id) || self.links.is_poor(&volume.address)
    }

    /// Whether a timeout at this volume is due to load.
    pub(crate) fn is_overloaded(&self, volume: &VolumeRef) -> bool {
        self.health.has_long_queue(volume.id) && !self.links.seems_unreachable(&volume.address)
    }

    /// Records that a request has been waiting for a volume.
    pub(crate) fn record_wait(&self, volume: &VolumeRef, time: Duration) {
        if volume.remote {
            self.health.record_wait_for_provider();
        } else {
            self.health.record_wait(volume.id, time);
        }
    }

    async fn send(
        &self,
        volume: &VolumeRef,
        request: Result<Request<transport::Body>, http::Error>,
    ) -> Result<Response<Incoming>, String> {
        let request = request.map_err(|error| error.to_string())?;
        self.pool
            .send(&volume.address, request)
            .await
            .map_err(|error: PoolError| error_chain(&error))
    }

    /// Writes a chunk. Calls `on_ready` when the server requests the body, which it does once the volume has created
    /// the file. Until then a spare can replace the volume.
    pub(crate) async fn put(
        &self,
        volume: &VolumeRef,
        chunk: &ChunkName,
        origin: BlobId,
        body: QueuedBody,
        on_ready: impl Fn() + Send + Sync + 'static,
    ) -> Result<(), ChunkPutError> {
        let request = request(Method::PUT, volume, chunk)
            .header(ORIGIN_HEADER, origin.to_string())
            .header(ACCOUNT_HEADER, HeaderValue::from(self.account))
            .body(body.boxed_unsync());
        let request = request.map_err(|error| ChunkPutError::new(error.to_string()))?;
        let sent = tokio::select! {
            biased;
            sent = self.pool.upload(&volume.address, request, Box::new(on_ready)) => sent,
            () = self.until_unresponsive(volume), if volume.remote => {
                return Err(ChunkPutError::new("its chunk server stopped responding"));
            }
        };
        let response = sent.map_err(|error| ChunkPutError::no_response(&error))?;
        match response.status() {
            StatusCode::CREATED => {
                self.health.record_stored(volume.id);
                self.links.record_stored(&volume.address);
                Ok(())
            }
            _ => Err(ChunkPutError::refused(response).await),
        }
    }

    /// Returns when a server has missed two consecutive health checks. An upload to a remote volume may take minutes,
    /// during which nothing else shows that its server is alive.
    async fn until_unresponsive(&self, volume: &VolumeRef) {
        let mut missed = 0;
        while missed < 2 {
            tokio::time::sleep(REQUEST_TIMEOUT * 2).await;
            let check = Request::get("/health/live").body(transport::full_body(Bytes::new()));
            let response = timeout(REQUEST_TIMEOUT, self.send(volume, check)).await;
            missed = if matches!(response, Ok(Ok(_))) { 0 } else { missed + 1 };
        }
    }

    /// Streams a byte range of a chunk.
    pub(crate) async fn get(
        &self,
        volume: &VolumeRef,
        chunk: &ChunkName,
        range: &Range<u64>,
    ) -> Result<transport::Body, ChunkLoss> {
        let last = range.end.saturating_sub(1);
        let request = request(Method::GET, volume, chunk)
            .header(header::RANGE, format!("bytes={}-{last}", range.start))
            .header(ACCOUNT_HEADER, HeaderValue::from(self.account))
            .body(())
            .map_err(|error| ChunkLoss::Unreachable(error_chain(&error)))?;
        let relays = self.links.relays_to(&volume.address);
        if !relays.is_empty() {
            let servers = relays.iter().chain([&volume.address]);
            let attempts: Vec<_> = servers
                .map(|server| Box::pin(self.get_through(server, volume, request.clone())))
                .collect();
            return Ok(futures::future::select_ok(attempts).await?.0);
        }
        let sent = self.pool.fetch(&volume.address, request).await;
        let response = sent.map_err(unanswered_read)?;
        match response.status() {
            StatusCode::PARTIAL_CONTENT => Ok(response.into_body()),
            StatusCode::OK if range.start == 0 => Ok(response.into_body()),
            StatusCode::NOT_FOUND | StatusCode::GONE => Err(ChunkLoss::Missing),
            StatusCode::RANGE_NOT_SATISFIABLE => {
                Err(ChunkLoss::Corrupt("the chunk is truncated".to_owned()))
            }
            _ => Err(read_failure(response).await),
        }
    }

    /// Sends a GET to the volume's server or a relay. No failure implies anything about the chunk, since it may be a relay's.
    async fn get_through(
        &self,
        server: &str,
        volume: &VolumeRef,
        mut request: Request<()>,
    ) -> Result<transport::Body, ChunkLoss> {
        let failed = |error: &dyn std::error::Error| ChunkLoss::Unreachable(error_chain(error));
        if server != volume.address {
            let path = transport::relay_path(&volume.address, request.uri().path());
            *request.uri_mut() =
                path.parse().map_err(|error: http::uri::InvalidUri| failed(&error))?;
        }
        let response = self.pool.fetch(server, request).await.map_err(unanswered_read)?;
        match response.status() {
            StatusCode::PARTIAL_CONTENT => Ok(response.into_body()),
            status => Err(ChunkLoss::Unreachable(format!("{server} returned {status}"))),
        }
    }

    /// Fetches a small range of a chunk without verifying it, as a [short read](SHORT_READ) if `is_short`.
    /// Every failure counts as transient.
    pub(crate) async fn fetch(
        &self,
        volume: &VolumeRef,
        chunk: &ChunkName,
        range: &Range<u64>,
        is_short: bool,
    ) -> Result<Bytes, ChunkLoss> {
        let failed = |error: &dyn std::error::Error| ChunkLoss::Unreachable(error_chain(error));
        let mut request = request(Method::GET, volume, chunk)
            .header(header::RANGE, format!("bytes={}-{}", range.start, range.end.saturating_sub(1)))
            .body(())
            .map_err(|error| failed(&error))?;
        if is_short {
            request.headers_mut().insert(SHORT_READ, HeaderValue::from_static("1"));
        }
        let response = self.pool.fetch(&volume.address, request).await.map_err(unanswered_read)?;
        if response.status() != StatusCode::PARTIAL_CONTENT {
            return Err(ChunkLoss::Unreachable(response.status().to_string()));
        }
        let (mut body, length) = (response.into_body(), (range.end - range.start) as usize);
        let mut bytes = Vec::new();
        while bytes.len() < length
            && let Some(frame) = body.frame().await
        {
            let frame = frame.map_err(|error| ChunkLoss::Unreachable(error.to_string()))?;
            match frame.into_data().unwrap_or_default() {
                total if total.len() == length => return Ok(total),
                piece => bytes.extend_from_slice(&piece),
            }
        }
        Ok(bytes.into())
    }

    /// The state of a chunk as its server reports it, with the chunk's footer.
    pub(crate) async fn inspect(&self, volume: &VolumeRef, chunk: &ChunkName) -> ChunkState {
        let unknown = |reason| ChunkState::Unknown { reason };
        let limit = volume.timeout(REQUEST_TIMEOUT);
        match timeout(limit, self.read_footer(volume, chunk)).await {
            Ok(Ok((bytes, tail))) => match StoredFooter::parse(&tail) {
                Ok((footer, _))
                    if (footer.metachunk, footer.position) == (chunk.metachunk, chunk.position) =>
                {
                    ChunkState::Present { bytes, footer: Some(Box::new(footer.into())) }
                }
                Ok((footer, _)) => ChunkState::Damaged {
                    reason: format!(
                        "its footer belongs to metachunk {}, position {}",
                        footer.metachunk, footer.position
                    ),
                },
                Err(error) => ChunkState::Damaged { reason: error.to_string() },
            },
            Ok(Err(ChunkLoss::Missing)) => ChunkState::Missing,
            Ok(Err(ChunkLoss::Corrupt(reason))) => ChunkState::Damaged { reason },
            Ok(Err(loss)) => unknown(loss.to_string()),
            Err(_) => unknown(format!("no response within {limit:?}")),
        }
    }

    /// Returns a chunk's size and its last bytes, which contain the footer.
    async fn read_footer(
        &self,
        volume: &VolumeRef,
        chunk: &ChunkName,
    ) -> Result<(u64, Bytes), ChunkLoss> {
        let request = request(Method::GET, volume, chunk)
            .header(header::RANGE, format!("bytes=-{MAX_FOOTER_BYTES}"))
            .body(transport::full_body(Bytes::new()));
        let response = self.send(volume, request).await.map_err(ChunkLoss::Unreachable)?;
        match response.status() {
            StatusCode::PARTIAL_CONTENT => {}
            StatusCode::NOT_FOUND | StatusCode::GONE => return Err(ChunkLoss::Missing),
            StatusCode::RANGE_NOT_SATISFIABLE => {
                return Err(ChunkLoss::Corrupt("the chunk is empty".to_owned()));
            }
            _ => return Err(read_failure(response).await),
        }
        let total = response.headers().get(header::CONTENT_RANGE);
        let total = total.and_then(|r| r.to_str().ok()?.rsplit_once('/')?.1.parse().ok());
        let total = total.ok_or_else(|| {
            ChunkLoss::Unreachable("the response lacks the chunk's length".to_owned())
        })?;
        let tail = Limited::new(response.into_body(), MAX_FOOTER_BYTES).collect().await;
        let tail = tail.map_err(|error| ChunkLoss::Unreachable(error.to_string()))?.to_bytes();
        Ok((total, tail))
    }

    /// Durably gives a chunk a second name on its volume. The request is never retried: after a lost response, a retry
    /// could not tell whether the existing name is durable.
    pub(crate) async fn copy(
        &self,
        volume: &VolumeRef,
        from: &ChunkName,
        to: &ChunkName,
        capabilities: &CapabilitySet,
    ) -> Result<(), ChunkCopyError> {
        let failed = |reason: String| ChunkCopyError::Failed(ChunkPutError::new(reason));
        let copy = Method::from_bytes(b"COPY").map_err(|error| failed(error.to_string()))?;
        let mut request = request(copy, volume, from).header("destination", to.to_string());
        if let Some(capability) = capabilities.header(&to.blob, volume.id) {
            request = request.header(DESTINATION_CAPABILITY, capability);
        }
        let request = request.body(transport::full_body(Bytes::new()));
        let request = request.map_err(|error| failed(error.to_string()))?;
        let response = timeout(COPY_TIMEOUT, self.pool.send(&volume.address, request))
            .await
            .map_err(|_| failed(format!("no response within {COPY_TIMEOUT:?}")))?
            .map_err(|error| ChunkCopyError::Failed(ChunkPutError::no_response(&error)))?;
        match response.status() {
            StatusCode::CREATED => Ok(()),
            StatusCode::NOT_FOUND | StatusCode::GONE => Err(ChunkCopyError::Missing),
            _ => Err(ChunkCopyError::Failed(ChunkPutError::refused(response).await)),
        }
    }

    /// Deletes a chunk, and returns whether it existed.
    pub(crate) async fn delete(
        &self,
        volume: &VolumeRef,
        chunk: &ChunkName,
    ) -> Result<bool, String> {
        let request =
            request(Method::DELETE, volume, chunk).body(transport::full_body(Bytes::new()));
        let response = timeout(REQUEST_TIMEOUT, self.send(volume, request))
            .await
            .map_err(|_| format!("no response within {REQUEST_TIMEOUT:?}"))??;
        match response.status() {
            status if status.is_success() => Ok(true),
            StatusCode::NOT_FOUND | StatusCode::GONE => Ok(false),
            _ => Err(response_error(response).await.message),
        }
    }
}
