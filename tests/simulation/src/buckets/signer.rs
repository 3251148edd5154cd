//! An S3 client that signs requests with AWS Signature Version 4, independently of the gateway's code.

use crate::{
    gateway_http::{Failure, exchange, failure},
    machine::{ClusterContext, EPOCH_SECONDS},
    network::{PORT, S3_PORT, SimConnect},
    random::Rng,
    versions::request::Status,
};
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use http::{Method, Response};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;

/// The secret key of all access keys. An access key ID is the name of its account.
pub const SECRET: &str = "the-secret-of-all-keys";

/// A request before it is signed.
#[derive(Clone)]
pub struct UnsignedRequest {
    method: Method,
    target: String,
    headers: BTreeMap<&'static str, String>,
    body: Bytes,
}

impl UnsignedRequest {
    /// `target` is the path and query in canonical form: parameters sorted, each with `=`.
    pub fn new(method: Method, target: String) -> Self {
        Self { method, target, headers: BTreeMap::new(), body: Bytes::new() }
    }

    /// Adds a header, if there is a value.
    pub fn header(mut self, name: &'static str, value: Option<impl ToString>) -> Self {
        self.headers.extend(value.map(|value| (name, value.to_string())));
        self
    }

    /// Sets the body.
    pub fn body(self, body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..self }
    }

    /// Adds the signature headers. `now` is in Unix seconds.
    fn sign(&mut self, key: &str, host: &str, now: u64) {
        let time = format!("{}Z", s3::time::iso(now)[..19].replace(['-', ':'], ""));
        let (scope, hash) =
            (format!("{}/us-east-1/s3/aws4_request", &time[..8]), sha256(&self.body));
        self.headers.extend([("x-amz-date", time.clone()), ("x-amz-content-sha256", hash.clone())]);
        let mut signed = self.headers.clone();
        signed.insert("host", host.to_owned());
        let lines: String =
            signed.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
        let names = Vec::from_iter(signed.into_keys()).join(";");
        let (path, query) = self.target.split_once('?').unwrap_or((&self.target, ""));
        let canonical = [self.method.as_str(), path, query, &lines, &names, &hash].join("\n");
        let text = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", sha256(canonical.as_bytes()));
        let signature =
            scope.split('/').chain([text.as_str()]).fold(format!("AWS4{SECRET}").into(), hmac);
        let signature = hex::encode(signature);
        let value = format!(
            "AWS4-HMAC-SHA256 Credential={key}/{scope}, SignedHeaders={names}, Signature={signature}"
        );
        self.headers.insert("authorization", value);
    }
}

fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

fn hmac(key: Vec<u8>, text: &str) -> Vec<u8> {
    let mac = Hmac::<Sha256>::new_from_slice(&key).expect("HMAC accepts any key");
    mac.chain_update(text).finalize().into_bytes().to_vec()
}

/// Whether a response is an S3 error with this code.
pub fn is_error(response: &Response<Bytes>, code: &str) -> bool {
    String::from_utf8_lossy(response.body()).contains(&format!("<Code>{code}</Code>"))
}

/// An S3 client that signs its requests.
pub struct Signer {
    context: ClusterContext,
    connector: SimConnect,
    rng: Mutex<Rng>,
}

impl Signer {
    /// Creates a client for the cluster's gateways.
    pub fn new(context: &ClusterContext, rng: Rng) -> Self {
        let connector = SimConnect::flaky(context.flakiness.clone(), rng.fork("http"));
        Self { context: context.clone(), connector, rng: Mutex::new(rng) }
    }

    /// Returns a random number in `0..bound`.
    pub fn below(&self, bound: u64) -> u64 {
        self.rng.lock().below(bound)
    }

    /// Sends an account's request to a random gateway. Server errors are returned as failures.
    pub async fn send(
        &self,
        account: &str,
        mut request: UnsignedRequest,
    ) -> Result<Response<Bytes>, Failure> {
        let gateway = self.rng.lock().pick(&self.context.gateways).cloned().unwrap_or_default();
        let gateway = gateway.replace(&format!(":{PORT}"), &format!(":{S3_PORT}"));
        request.sign(account, &gateway, EPOCH_SECONDS + self.context.observer.now() / 1_000_000);
        let head = http::Request::builder().method(request.method).uri(request.target);
        let head =
            request.headers.into_iter().fold(head, |head, (name, value)| head.header(name, value));
        match exchange(&self.connector, &gateway, head, request.body).await? {
            response if is_error(&response, "InsufficientCapacity") => {
                Err(failure(Status::Rejected, &response))
            }
            response if response.status().is_server_error() => {
                Err(failure(Status::Unknown, &response))
            }
            response if is_error(&response, "QuotaExceeded") => {
                Err(failure(Status::Rejected, &response))
            }
            response => Ok(response),
        }
    }

    /// Sends a write as SDKs do, with a retry if the outcome is unknown. The write must take effect at most once.
    pub async fn invoke(
        &self,
        account: &str,
        request: UnsignedRequest,
    ) -> Result<Response<Bytes>, Failure> {
        let id = format!("00000000-0000-4000-8000-{:012x}", self.below(1 << 48));
        let request = request.header("amz-sdk-invocation-id", Some(id));
        let attempt =
            |n| request.clone().header("amz-sdk-request", Some(format!("attempt={n}; max=2")));
        let unknown_outcome = match self.send(account, attempt(1)).await {
            Err(unknown_outcome @ (Status::Unknown, _)) => unknown_outcome,
            // Injected faults lose only a few responses, so ignore one in eight of the others too.
            Ok(_) if self.below(8) == 0 => (Status::Unknown, "the response was ignored".to_owned()),
            definite => return definite,
        };
        let second = self.send(account, attempt(2)).await;
        second.ok().filter(|response| response.status().is_success()).ok_or(unknown_outcome)
    }
}
