//! The access log and per-request metrics.

use crate::http::{
    linger::RequestBody,
    request_info::RequestInfo,
    request_metrics::{RequestLabels, RequestMetrics},
};
use bytes::Bytes;
use client::{AccessKeyId, AccountName, ContainerName};
use http::{Method, Request, Response, StatusCode, header::CONTENT_LENGTH};
use http_body::{Body as HttpBody, Frame, SizeHint};
use http_body_util::BodyExt;
use percent_encoding::{CONTROLS, utf8_percent_encode};
use std::{
    net::IpAddr,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::time::Instant;
use transport::{
    Body, BoxError,
    activity::{ActiveRequest, Wait, WaitGuard},
};

/// Details of an S3 request for the log and the metrics, carried as an extension of its response.
#[derive(Debug, Clone, Default)]
pub struct LogDetails {
    /// The operation, if the request was routed to one.
    pub operation: Option<&'static str>,
    pub bucket: Option<ContainerName>,
    /// The account of the bucket.
    pub account: Option<AccountName>,
    /// The access key that signed the request.
    pub key: Option<AccessKeyId>,
    /// The S3 error code.
    pub error: Option<&'static str>,
}

/// Calls `handler`, and records the request in the access log and the metrics.
pub async fn with_access_log<F>(
    metrics: RequestMetrics,
    is_logged: bool,
    activity: ActiveRequest,
    info: RequestInfo,
    request: Request<RequestBody>,
    handler: impl FnOnce(RequestInfo, Request<RequestBody>) -> F,
) -> Response<Body>
where
    F: Future<Output = Response<Body>>,
{
    let mut record = AccessLogRecord {
        metrics,
        is_logged,
        method: request.method().clone(),
        path: request.uri().path().to_owned(),
        remote: info.remote,
        status: StatusCode::OK,
        activity,
        first_byte: None,
        bytes: 0,
        complete: false,
        details: None,
    };
    if !record.method.is_safe() && record.method != Method::DELETE {
        record.activity.progress.set_write();
    }
    let (mut parts, body) = handler(info, request).await.into_parts();
    // Hyper never polls an empty body, or that of a HEAD response.
    record.complete = body.is_end_stream() || record.method == Method::HEAD;
    record.details = parts.extensions.remove();
    record.status = parts.status;
    let length =
        parts.headers.get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
    if record.complete || length == Some(0) {
        record.activity.status = parts.status.as_u16();
    }
    Response::from_parts(
        parts,
        LoggedBody { body, length, client_wait: None, record }.boxed_unsync(),
    )
}

/// A request's log record, written when the response is fully sent or aborted.
struct AccessLogRecord {
    is_logged: bool,
    metrics: RequestMetrics,
    method: Method,
    path: String,
    remote: IpAddr,
    status: StatusCode,
    activity: ActiveRequest,
    first_byte: Option<Instant>,
    bytes: u64,
    complete: bool,
    details: Option<LogDetails>,
}

impl Drop for AccessLogRecord {
    fn drop(&mut self) {
        let started = self.activity.progress.started();
        let total = started.elapsed();
        let first = self.first_byte.map_or(total, |first| first - started);
        let operation = self.details.as_ref().map(|details| details.operation.unwrap_or("other"));
        let received = self.activity.progress.received();
        let labels = RequestLabels::new(&self.method, operation, self.status);
        self.metrics.record(labels, total, self.bytes, received);
        let details = self.details.take().unwrap_or_default();
        self.activity.error = details.error;
        if !self.is_logged {
            return;
        }
        tracing::info!(
            target: "access",
            transaction = %self.activity.progress.id(),
            remote = %self.remote,
            method = %self.method,
            // Clients can send unescaped non-ASCII characters, including terminal control codes.
            path = %utf8_percent_encode(&self.path, CONTROLS),
            status = self.status.as_u16(),
            bytes = self.bytes,
            first_us = first.as_micros() as u64,
            total_us = total.as_micros() as u64,
            whole = self.complete,
            operation = details.operation,
            bucket = details.bucket.as_ref().map(ContainerName::as_str),
            account = details.account.as_ref().map(AccountName::as_str),
            key = details.key.as_ref().map(AccessKeyId::as_str),
            error = details.error,
            received,
            user = self.activity.progress.user().map(|user| user.to_string()),
        );
    }
}

/// A response body that counts its bytes for the log.
struct LoggedBody {
    body: Body,
    /// The declared length. Hyper stops polling a body after this many bytes.
    length: Option<u64>,
    /// Open between a frame and the next poll, which hyper delays while the client does not read.
    client_wait: Option<WaitGuard>,
    record: AccessLogRecord,
}

impl HttpBody for LoggedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        self.client_wait = None;
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        match &frame {
            Some(Ok(frame)) => {
                self.record.first_byte.get_or_insert_with(Instant::now);
                let bytes = frame.data_ref().map_or(0, |data| data.len() as u64);
                self.record.bytes += bytes;
                self.record.activity.progress.add_sent(bytes);
                self.record.complete =
                    self.body.is_end_stream() || self.length == Some(self.record.bytes);
                if !self.record.complete {
                    self.client_wait = Some(self.record.activity.progress.wait(Wait::Client));
                }
            }
            Some(Err(_)) => {
                self.record.activity.status = StatusCode::INTERNAL_SERVER_ERROR.as_u16()
            }
            None => self.record.complete = true,
        }
        if self.record.complete {
            self.record.activity.status = self.record.status.as_u16();
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
