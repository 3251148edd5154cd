//! Keep-alive for responses that take longer than an SDK's read timeout.

use crate::{
    objects::audit_trail::{OutcomeInBody, event_on},
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Result},
        response,
    },
};
use audit::Outcome;
use bytes::Bytes;
use client::Which;
use futures::{StreamExt, TryFutureExt, future::BoxFuture, stream};
use http::HeaderMap;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use s3::xml::DECLARATION;
use std::time::Duration;
use tokio::time::timeout;
use transport::{BoxError, in_own_task};

/// The interval between keep-alive bytes. SDKs wait at least 30 seconds.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// Responds with `early_headers`, plus the headers and XML body that `work` returns.
///
/// If `work` is slow, the response starts with 200 and continues with spaces. It then lacks the headers of `work`, and
/// reports an error in the body, where SDKs check for one.
pub async fn respond(
    call: &S3Call,
    bucket: &S3Bucket,
    early_headers: HeaderMap,
    work: BoxFuture<'static, Result<(HeaderMap, String)>>,
) -> S3Result {
    let gateway = call.gateway.clone();
    let event =
        event_on(call.action(), Some(bucket.account()), Some(bucket.name()), Some(call.key()?));
    gateway.open_audit(event, Which::Current);
    let audited = async move {
        let done = work.await;
        match &done {
            Ok((headers, _)) => gateway.close_audit(Outcome::Ok, response::version(headers), None),
            Err(error) => gateway.close_audit(error.outcome(), None, Some(error.0.code.name())),
        }
        gateway.audit_written().await;
        done
    };
    let mut response =
        keep_alive(&call.info.transaction_id, early_headers, Box::pin(audited)).await?;
    response.extensions_mut().insert(OutcomeInBody);
    Ok(response)
}

async fn keep_alive(
    request_id: &str,
    early_headers: HeaderMap,
    mut work: BoxFuture<'static, Result<(HeaderMap, String)>>,
) -> S3Result {
    if let Ok(done) = timeout(KEEP_ALIVE_INTERVAL, &mut work).await {
        let (late_headers, document) = done?;
        return Ok(response::with_headers(
            response::with_headers(response::xml(document), early_headers),
            late_headers,
        ));
    }
    let request_id = request_id.to_owned();
    let document = work.map_ok_or_else(move |error| error.to_xml(&request_id), |done| done.1);
    // The body is not polled while the client does not read, and the work may hold shared locks.
    let document = Box::pin(in_own_task(document));
    let rest = stream::unfold(Some(document), |document| async move {
        let mut document = document?;
        Some(match timeout(KEEP_ALIVE_INTERVAL, &mut document).await {
            Ok(text) => (Bytes::from(text).slice(DECLARATION.len()..), None),
            Err(_) => (Bytes::from(" "), Some(document)),
        })
    });
    let bytes = stream::iter([Bytes::from(DECLARATION)]).chain(rest);
    let body = StreamBody::new(bytes.map(|bytes| Ok::<_, BoxError>(Frame::data(bytes))));
    Ok(response::with_headers(response::xml(String::new()), early_headers)
        .map(|_| body.boxed_unsync()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::error::S3Error;

    async fn respond_after(seconds: u64, outcome: Result<String>) -> Result<Bytes> {
        let work = async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            Ok((HeaderMap::new(), outcome?))
        };
        let response = keep_alive("id", HeaderMap::new(), Box::pin(work)).await?;
        Ok(response.into_body().collect().await.unwrap().to_bytes())
    }

    #[tokio::test(start_paused = true)]
    async fn slow_work_sends_spaces_after_the_xml_declaration() {
        let document = format!("{DECLARATION}<Done/>");
        assert_eq!(respond_after(9, Ok(document.clone())).await.unwrap(), document);
        assert_eq!(
            respond_after(35, Ok(document)).await.unwrap(),
            format!("{DECLARATION}  <Done/>")
        );
    }

    #[tokio::test(start_paused = true)]
    async fn work_goes_on_while_the_client_does_not_read() {
        let (finish, finished) = tokio::sync::oneshot::channel();
        let work = async move {
            tokio::time::sleep(KEEP_ALIVE_INTERVAL * 2).await;
            finish.send(()).unwrap();
            Err(S3Error::no_key())
        };
        let _unread = keep_alive("id", HeaderMap::new(), Box::pin(work)).await.unwrap();
        timeout(KEEP_ALIVE_INTERVAL * 2, finished).await.unwrap().unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn late_error_is_sent_in_the_body() {
        assert!(respond_after(9, Err(S3Error::no_key())).await.is_err());
        let late = respond_after(11, Err(S3Error::no_key())).await.unwrap();
        assert_eq!(late, S3Error::no_key().to_xml("id"));
    }
}
