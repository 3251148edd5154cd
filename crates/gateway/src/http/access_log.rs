//! The line of every request in the access log, and its place in the metrics.

use crate::http::{
    front::Front,
    linger::RequestBody,
    meters::{Kind, Meters},
};
use bytes::Bytes;
use client::{AccessKeyId, AccountName, ContainerName};
use http::{Method, Request, Response, StatusCode};
use http_body::{Body as HttpBody, Frame, SizeHint};
use http_body_util::BodyExt;
use std::{
    net::IpAddr,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::time::Instant;
use transport::{Body, BoxError};

/// More about a request of S3, for the log and the metrics. Its answer carries it as an extension.
#[derive(Debug, Clone, Default)]
pub struct Details {
    /// The operation, if the request names one.
    pub operation: Option<&'static str>,
    /// The bucket.
    pub bucket: Option<ContainerName>,
    /// The account of the bucket.
    pub account: Option<AccountName>,
    /// The key that signed it.
    pub key: Option<AccessKeyId>,
    /// The code of its refusal.
    pub error: Option<&'static str>,
}

/// Answers a request by `answer`, and takes note of it.
pub async fn noted<F>(
    meters: Meters,
    front: Front,
    request: Request<RequestBody>,
    answer: impl FnOnce(Front, Request<RequestBody>) -> F,
) -> Response<Body>
where
    F: Future<Output = Response<Body>>,
{
    let mut note = Note {
        meters,
        method: request.method().clone(),
        path: request.uri().path().to_owned(),
        remote: front.remote,
        transaction: front.transaction.clone(),
        status: StatusCode::OK,
        started: Instant::now(),
        first: None,
        bytes: 0,
        whole: false,
        details: None,
    };
    let (mut parts, body) = answer(front, request).await.into_parts();
    // Nobody asks for a body that is not to be sent.
    note.whole = body.is_end_stream() || note.method == Method::HEAD;
    note.details = parts.extensions.remove();
    note.status = parts.status;
    Response::from_parts(parts, Noted { body, note }.boxed_unsync())
}

/// The record of a request, logged when the last byte of its answer has gone or cannot go any more.
struct Note {
    meters: Meters,
    method: Method,
    path: String,
    remote: IpAddr,
    transaction: String,
    status: StatusCode,
    started: Instant,
    first: Option<Instant>,
    bytes: u64,
    whole: bool,
    details: Option<Details>,
}

impl Drop for Note {
    fn drop(&mut self) {
        let total = self.started.elapsed();
        let first = self.first.map_or(total, |first| first - self.started);
        let operation = self.details.as_ref().map(|details| details.operation.unwrap_or("other"));
        self.meters.count(Kind::new(&self.method, operation, self.status), total, self.bytes);
        let details = self.details.take().unwrap_or_default();
        tracing::info!(
            target: "access",
            transaction = %self.transaction,
            remote = %self.remote,
            method = %self.method,
            path = %self.path,
            status = self.status.as_u16(),
            bytes = self.bytes,
            first_us = first.as_micros() as u64,
            total_us = total.as_micros() as u64,
            whole = self.whole,
            operation = details.operation,
            bucket = details.bucket.as_ref().map(ContainerName::as_str),
            account = details.account.as_ref().map(AccountName::as_str),
            key = details.key.as_ref().map(AccessKeyId::as_str),
            error = details.error,
        );
    }
}

/// A body that is taken note of.
struct Noted {
    body: Body,
    note: Note,
}

impl HttpBody for Noted {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        match &frame {
            Some(Ok(frame)) => {
                self.note.first.get_or_insert_with(Instant::now);
                self.note.bytes += frame.data_ref().map_or(0, |data| data.len() as u64);
                self.note.whole = self.body.is_end_stream();
            }
            Some(Err(_)) => {}
            None => self.note.whole = true,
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
