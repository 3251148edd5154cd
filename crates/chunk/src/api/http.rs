//! The HTTP/1.1 API for chunk data.
//!
//! | request | response |
//! |---|---|
//! | `PUT /v1/volumes/{id}/chunks/{name}` | 201, `x-cairn-bytes` |
//! | `GET` (one `Range: bytes=a-b`) | 200 or 206, the stored bytes |
//! | the same with `x-cairn-short` | the same, as a [short read](transport::SHORT_READ) |
//! | `HEAD` | 200, `content-length` |
//! | `DELETE` | 204, or 404 |
//! | `COPY` with `destination: {name}` | 201, `x-cairn-bytes` |
//!
//! PUT accepts blocks and footer in their stored form, with `x-cairn-origin` if the origin is not the blob
//! in the name. Errors have the header `x-cairn-kind` and a body `{"kind", "message", "cause"}`.
//!
//! Daemons may do everything. Other callers send a capability for the method in `x-cairn-capability`; GET
//! and HEAD share one. COPY needs a read capability there, and one to create the copy in
//! `x-cairn-destination-capability`. A DELETE with a capability also needs the consent of the blob's partition, which
//! aborts an open upload and protects committed chunks. PUT and GET count against the memory share of the account in
//! `x-cairn-account`; beyond that share the response is 503.

mod authorization;
mod batches;
mod get;
mod memory;
mod put;
mod response;
mod target;

pub(crate) use authorization::SharedDirectory;
pub use response::{BYTES, KIND, ORIGIN};

use crate::volume::{Volume, set::VolumeSet};
use authorization::CapabilityChecker;
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use http::{Method, Request, Response, StatusCode, header};
use http_body::Body as HttpBody;
use model::ChunkName;
use response::{ChunkHttpError, empty};
use std::{pin::Pin, sync::Arc};
use target::ChunkTarget;
use transport::{
    AccountTag, Body, Budget, CapabilityKey, HttpHandler, InProcessMarker, VolumeQueue,
};

/// Serves the chunks of a server's volumes.
#[derive(Clone)]
pub struct ChunkHandler {
    volumes: Arc<VolumeSet>,
    authorizer: CapabilityChecker,
    memory: Budget,
}

impl HttpHandler for ChunkHandler {
    fn handle(&self, request: Request<Body>) -> BoxFuture<'_, Response<Body>> {
        self.respond(request).boxed()
    }

    fn queues(&self) -> Vec<VolumeQueue> {
        let queue_of = |volume: Arc<Volume>| Some(volume.health().calls().queue_of(volume.id()?));
        self.volumes.all().into_iter().filter_map(queue_of).collect()
    }
}

impl ChunkHandler {
    /// Creates a handler that admits daemons, and clients with capabilities signed by `key`. `now` returns
    /// milliseconds since 1970.
    pub(crate) fn new(
        volumes: Arc<VolumeSet>,
        key: CapabilityKey,
        now: Arc<dyn Fn() -> u64 + Send + Sync>,
        directory: SharedDirectory,
    ) -> Self {
        let memory = Budget::new(memory::DEFAULT_BYTES);
        Self { volumes, authorizer: CapabilityChecker::new(key, now, directory), memory }
    }

    /// Sets the budget from which reads and writes reserve their memory.
    pub fn with_memory(self, memory: Budget) -> Self {
        Self { memory, ..self }
    }

    /// Handles a request with any body type.
    pub async fn respond<B>(&self, request: Request<B>) -> Response<Body>
    where
        B: HttpBody<Data = Bytes> + Send + 'static,
        B::Error: std::fmt::Display + Send,
    {
        let method = request.method().clone();
        let (parts, body) = request.into_parts();
        let mut body = Box::pin(body);
        match self.serve(&parts, &mut body).await {
            Ok(response) => response,
            Err(error) => {
                if parts.extensions.get::<InProcessMarker>().is_none() {
                    put::drain(body);
                }
                tracing::debug!(%method, error = %error.error, "a chunk request failed");
                let kind = error.error.kind.as_str();
                metrics::counter!("cairn_chunk_refusals_total", "kind" => kind).increment(1);
                let mut response = error.into_response(method == Method::HEAD);
                if method == Method::PUT {
                    // The connection ends if the rest of the body is not read. A client must not send another chunk on it.
                    let close = http::HeaderValue::from_static("close");
                    response.headers_mut().insert(header::CONNECTION, close);
                }
                response
            }
        }
    }

    async fn serve<B>(
        &self,
        parts: &http::request::Parts,
        body: &mut Pin<Box<B>>,
    ) -> Result<Response<Body>, ChunkHttpError>
    where
        B: HttpBody<Data = Bytes> + Send + 'static,
        B::Error: std::fmt::Display + Send,
    {
        let target = ChunkTarget::parse(&parts.uri)?;
        // Authorize before any lookup, so that a rejection does not reveal what exists.
        self.authorizer.check(parts, &target).await?;
        let volume = self.volumes.get(target.volume).map_err(|no_volume| {
            // The volume may be one that failed to open. Its chunks are then unavailable, not lost.
            match self.volumes.unserved().is_empty() {
                true => ChunkHttpError::from(no_volume),
                false => model::Error::unavailable(format!(
                    "{no_volume}; some of its volumes could not be opened"
                ))
                .into(),
            }
        })?;
        let name = target.chunk;
        let permit = memory::reserve(&self.memory, parts)?;
        let result = match parts.method.as_str() {
            "PUT" => {
                let _upload = volume.admit_upload(AccountTag::of_request(&parts.headers))?;
                put::put(&volume, name, parts, body).await
            }
            "GET" => get::get(&volume, name, parts).await.map(|result| {
                result.map(|body| match permit {
                    Some(permit) => transport::guarded_body(body, Arc::new(permit)),
                    None => body,
                })
            }),
            "HEAD" => head(&volume, name).await,
            "DELETE" => delete(&volume, name).await,
            "COPY" => copy(&volume, name, &parts.headers).await,
            _ => Err(ChunkHttpError::method_not_allowed()),
        };
        let is_lost = |failure: &ChunkHttpError| {
            matches!(failure.error.kind, model::ErrorKind::NotFound | model::ErrorKind::Corrupt)
        };
        let is_read = matches!(parts.method.as_str(), "GET" | "HEAD" | "COPY");
        if is_read && result.as_ref().is_err_and(is_lost) {
            volume.report_lost(name);
        }
        result
    }
}

async fn head(volume: &Volume, name: ChunkName) -> Result<Response<Body>, ChunkHttpError> {
    let _in_flight = volume.health().admit()?;
    let bytes = volume.engine()?.stat(&name).await?;
    let mut response = empty(StatusCode::OK);
    response.headers_mut().insert(header::CONTENT_LENGTH, bytes.into());
    response.headers_mut().insert(header::ACCEPT_RANGES, response::BYTES_UNIT);
    Ok(response)
}

async fn delete(volume: &Volume, name: ChunkName) -> Result<Response<Body>, ChunkHttpError> {
    let _in_flight = volume.health().admit_change()?;
    match volume.engine()?.delete(vec![name]).await.pop() {
        Some(Ok(true)) => {
            metrics::counter!("cairn_chunk_deletes_total").increment(1);
            Ok(empty(StatusCode::NO_CONTENT))
        }
        Some(Err(error)) => Err(error.into()),
        Some(Ok(false)) | None => Err(crate::VolumeError::NotFound(name).into()),
    }
}

async fn copy(
    volume: &Volume,
    from: ChunkName,
    headers: &http::HeaderMap,
) -> Result<Response<Body>, ChunkHttpError> {
    let to = target::destination(headers)?;
    let _in_flight = volume.health().admit_change()?;
    let bytes = volume.engine()?.clone_chunk(&from, &to).await?;
    metrics::counter!("cairn_chunk_copies_total").increment(1);
    Ok(response::created(bytes))
}
