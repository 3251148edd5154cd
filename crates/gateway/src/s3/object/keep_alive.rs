//! Answers that take longer than SDKs wait for a byte.

use crate::s3::{
    refusal::{Outcome, Result},
    reply,
};
use bytes::Bytes;
use futures::{StreamExt, TryFutureExt, future::BoxFuture, stream};
use http::HeaderMap;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use s3::xml::DECLARATION;
use std::time::Duration;
use tokio::time::timeout;
use transport::BoxError;

/// The time between signs of life. SDKs wait for 30 seconds at least.
const SIGN_OF_LIFE: Duration = Duration::from_secs(10);

/// Answers with the headers that are `known`, and the headers and the document that `work` gives.
///
/// If that takes long, the answer begins with 200 and goes on with blanks. It then lacks the work's
/// headers, and has a refusal as its document, where SDKs look for one.
pub async fn answer(
    request_id: &str,
    known: HeaderMap,
    mut work: BoxFuture<'static, Result<(HeaderMap, String)>>,
) -> Outcome {
    if let Ok(done) = timeout(SIGN_OF_LIFE, &mut work).await {
        let (more, document) = done?;
        return Ok(reply::with(reply::with(reply::xml(document), known), more));
    }
    let request_id = request_id.to_owned();
    let document = work.map_ok_or_else(move |refusal| refusal.document(&request_id), |done| done.1);
    let rest = stream::unfold(Some(document), |document| async move {
        let mut document = document?;
        Some(match timeout(SIGN_OF_LIFE, &mut document).await {
            Ok(text) => (Bytes::from(text).slice(DECLARATION.len()..), None),
            Err(_) => (Bytes::from(" "), Some(document)),
        })
    });
    let bytes = stream::iter([Bytes::from(DECLARATION)]).chain(rest);
    let body = StreamBody::new(bytes.map(|bytes| Ok::<_, BoxError>(Frame::data(bytes))));
    Ok(reply::with(reply::xml(String::new()), known).map(|_| body.boxed_unsync()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::refusal::Refusal;

    async fn after(seconds: u64, outcome: Result<String>) -> Result<Bytes> {
        let work = async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            Ok((HeaderMap::new(), outcome?))
        };
        let response = answer("id", HeaderMap::new(), Box::pin(work)).await?;
        Ok(response.into_body().collect().await.unwrap().to_bytes())
    }

    #[tokio::test(start_paused = true)]
    async fn slow_work_sends_blanks_behind_the_declaration() {
        let document = format!("{DECLARATION}<Done/>");
        assert_eq!(after(9, Ok(document.clone())).await.unwrap(), document);
        assert_eq!(after(35, Ok(document)).await.unwrap(), format!("{DECLARATION}  <Done/>"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_refusal_is_the_document() {
        assert!(after(9, Err(Refusal::no_key())).await.is_err());
        let late = after(11, Err(Refusal::no_key())).await.unwrap();
        assert_eq!(late, Refusal::no_key().document("id"));
    }
}
