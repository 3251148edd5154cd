//! A webhook that records the events it accepts in the ledger. It runs inside each gateway's process, because an extra
//! host would slow down every tick.

use super::signer::{Signer, UnsignedRequest};
use crate::{observer::Observer, random::Rng, workload::ACCOUNT};
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use http::{Method, Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt, Empty};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use std::{io, sync::Arc};
use transport::{BoxError, BoxIo, Connect};

const ALL_EVENTS: &str = "<NotificationConfiguration><QueueConfiguration><Id>all</Id>\
    <Queue>arn:cairn:sqs:::hook</Queue><Event>s3:ObjectCreated:*</Event>\
    <Event>s3:ObjectRemoved:*</Event><Event>s3:LifecycleExpiration:*</Event>\
    </QueueConfiguration></NotificationConfiguration>";

/// Subscribes the webhook to all events of a bucket. Returns whether that definitely succeeded.
pub async fn subscribe(signer: &Signer, bucket: &str) -> bool {
    let request =
        UnsignedRequest::new(Method::PUT, format!("/{bucket}?notification=")).body(ALL_EVENTS);
    signer.send(ACCOUNT, request).await.is_ok_and(|response| response.status().is_success())
}

/// The S3 settings of a gateway that delivers events to the webhook.
pub fn settings(observer: &Observer, rng: Rng) -> gateway::S3Config {
    let receiver = Receiver { observer: observer.clone(), rng: Arc::new(Mutex::new(rng)) };
    let webhook = gateway::WebhookConfig {
        name: "hook".to_owned(),
        url: Uri::from_static("http://webhook.invalid/"),
        secret: transport::Renewable::fixed("secret".to_owned()),
        accounts: Vec::from_iter(ACCOUNT.parse()),
    };
    let outbound = gateway::OutboundNetwork::new(Arc::new(receiver));
    gateway::S3Config { webhooks: vec![webhook], outbound, ..gateway::S3Config::default() }
}

#[derive(Clone)]
struct Receiver {
    observer: Observer,
    rng: Arc<Mutex<Rng>>,
}

impl Receiver {
    /// Handles a message. Occasionally rejects it, or closes the connection without a response.
    async fn reply(self, request: Request<Incoming>) -> Result<Response<Empty<Bytes>>, BoxError> {
        let body = request.into_body().collect().await?.to_bytes();
        let message: serde_json::Value = serde_json::from_slice(&body)?;
        let status = match self.rng.lock().below(32) {
            0 => return Err("the webhook closed the connection".into()),
            1 => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::OK,
        };
        let sequencer = message["Records"][0]["s3"]["object"]["sequencer"].as_str();
        self.observer.note(format_args!("the webhook returns {status} for {sequencer:?}"));
        if status.is_success() {
            self.observer.ledger().delivered.extend(sequencer.map(str::to_owned));
        }
        Ok(Response::builder().status(status).body(Empty::new())?)
    }
}

impl Connect for Receiver {
    fn connect(&self, _: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let (receiver, (near, far)) = (self.clone(), tokio::io::duplex(4096));
        let service = service_fn(move |request| receiver.clone().reply(request));
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(far), service));
        async { Ok(Box::new(near) as BoxIo) }.boxed()
    }
}
