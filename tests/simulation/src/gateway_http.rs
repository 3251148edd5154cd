//! HTTP requests to a gateway, each on a new connection.

use crate::{network::SimConnect, versions::request::Status};
use bytes::Bytes;
use http::{Response, request::Builder};
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use std::time::Duration;
use transport::Connect;

/// How long a client waits for a response. Gateways retry for longer, so requests can outlive their clients.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(6);

/// The status and the reason of a request whose result reveals nothing about its object.
pub type Failure = (Status, String);

/// The value of a header.
pub fn header<'a>(response: &'a Response<Bytes>, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

/// Builds a failure that quotes the response.
pub fn failure(status: Status, response: &Response<Bytes>) -> Failure {
    let text = String::from_utf8_lossy(response.body());
    (status, format!("the gateway returned {} {text:.300}", response.status()))
}

/// Sends a request and reads the whole response.
pub async fn exchange(
    connector: &SimConnect,
    gateway: &str,
    head: Builder,
    body: Bytes,
) -> Result<Response<Bytes>, Failure> {
    let failure = |status, reason: &dyn std::fmt::Display| (status, format!("{gateway}: {reason}"));
    let head = head.header("host", gateway).header("content-length", body.len());
    let request = head.body(Full::new(body)).map_err(|e| failure(Status::Unexpected, &e))?;
    let stream = connector.connect(gateway).await;
    let stream = TokioIo::new(stream.map_err(|e| failure(Status::Rejected, &e))?);
    let exchange = async {
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        let reply = async move {
            let (head, body) = sender.send_request(request).await?.into_parts();
            Ok::<_, hyper::Error>(Response::from_parts(head, body.collect().await?.to_bytes()))
        };
        // The connection closes when the sender is dropped. Its errors surface through the response.
        futures::future::join(reply, connection).await.0
    };
    let completed = tokio::time::timeout(RESPONSE_TIMEOUT, exchange).await;
    completed.map_err(|e| failure(Status::Unknown, &e))?.map_err(|e| failure(Status::Unknown, &e))
}
