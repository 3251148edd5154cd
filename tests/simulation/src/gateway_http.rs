//! HTTP to a gateway: each request goes over a connection of its own.

use crate::{network::SimConnect, versions::request::Status};
use bytes::Bytes;
use http::{Response, request::Builder};
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use std::time::Duration;
use transport::Connect;

/// How long an answer is waited for. A gateway tries longer, so requests outlive their clients.
const PATIENCE: Duration = Duration::from_secs(6);

/// How a request ended that tells nothing of its object, and why.
pub type Failure = (Status, String);

/// The value of a header.
pub fn header<'a>(response: &'a Response<Bytes>, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

/// A failure that quotes the answer.
pub fn failure(status: Status, response: &Response<Bytes>) -> Failure {
    let text = String::from_utf8_lossy(response.body());
    (status, format!("the gateway answers {} {text:.300}", response.status()))
}

/// Sends a request and reads its whole answer.
pub async fn exchange(
    connector: &SimConnect,
    gateway: &str,
    head: Builder,
    body: Bytes,
) -> Result<Response<Bytes>, Failure> {
    let failure = |status, why: &dyn std::fmt::Display| (status, format!("{gateway}: {why}"));
    let head = head.header("host", gateway).header("content-length", body.len());
    let request = head.body(Full::new(body)).map_err(|e| failure(Status::Nonsense, &e))?;
    let stream = connector.connect(gateway).await;
    let stream = TokioIo::new(stream.map_err(|e| failure(Status::Refused, &e))?);
    let exchange = async {
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        let answer = async move {
            let (head, body) = sender.send_request(request).await?.into_parts();
            Ok::<_, hyper::Error>(Response::from_parts(head, body.collect().await?.to_bytes()))
        };
        // The connection ends when the sender is dropped, and its errors reach the answer.
        futures::future::join(answer, connection).await.0
    };
    let answered = tokio::time::timeout(PATIENCE, exchange).await;
    answered.map_err(|e| failure(Status::Unknown, &e))?.map_err(|e| failure(Status::Unknown, &e))
}
