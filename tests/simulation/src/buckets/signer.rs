//! A client that signs requests by AWS's signature version 4, without the gateway's code for that.

use crate::{
    exchange::{Failure, exchange, failure},
    machine::{EPOCH_SECONDS, Site},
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

/// The secret of all access keys. The id of a key is the name of its account.
pub const SECRET: &str = "the-secret-of-all-keys";

/// A request before it is signed.
#[derive(Clone)]
pub struct Draft {
    method: Method,
    target: String,
    headers: BTreeMap<&'static str, String>,
    body: Bytes,
}

impl Draft {
    /// `target` is path and query in canonical form: the parameters in order, each with `=`.
    pub fn new(method: Method, target: String) -> Self {
        Self { method, target, headers: BTreeMap::new(), body: Bytes::new() }
    }

    /// With a header, if there is a value.
    pub fn header(mut self, name: &'static str, value: Option<impl ToString>) -> Self {
        self.headers.extend(value.map(|value| (name, value.to_string())));
        self
    }

    /// With a body.
    pub fn body(self, body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..self }
    }

    /// Adds the headers of a signature that is made at a time in seconds since 1970.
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
    let mac = Hmac::<Sha256>::new_from_slice(&key).expect("HMAC takes any key");
    mac.chain_update(text).finalize().into_bytes().to_vec()
}

/// Whether an answer is the error with this code.
pub fn is_error(response: &Response<Bytes>, code: &str) -> bool {
    String::from_utf8_lossy(response.body()).contains(&format!("<Code>{code}</Code>"))
}

/// The client.
pub struct Signer {
    site: Site,
    connector: SimConnect,
    rng: Mutex<Rng>,
}

impl Signer {
    /// A client of a cluster's gateways.
    pub fn new(site: &Site, rng: Rng) -> Self {
        let connector = SimConnect::flaky(site.flakiness.clone(), rng.fork("http"));
        Self { site: site.clone(), connector, rng: Mutex::new(rng) }
    }

    /// A number from 0 to `bound` - 1.
    pub fn below(&self, bound: u64) -> u64 {
        self.rng.lock().below(bound)
    }

    /// Sends a request of an account to some gateway. Errors of the server are failures.
    pub async fn send(&self, account: &str, mut draft: Draft) -> Result<Response<Bytes>, Failure> {
        let gateway = self.rng.lock().pick(&self.site.gateways).cloned().unwrap_or_default();
        let gateway = gateway.replace(&format!(":{PORT}"), &format!(":{S3_PORT}"));
        draft.sign(account, &gateway, EPOCH_SECONDS + self.site.observer.now() / 1_000_000);
        let head = http::Request::builder().method(draft.method).uri(draft.target);
        let head =
            draft.headers.into_iter().fold(head, |head, (name, value)| head.header(name, value));
        match exchange(&self.connector, &gateway, head, draft.body).await? {
            it if it.status().is_server_error() => Err(failure(Status::Unknown, &it)),
            // The answer to a full disk.
            it if is_error(&it, "QuotaExceeded") => Err(failure(Status::Refused, &it)),
            response => Ok(response),
        }
    }

    /// Sends a change as SDKs do: again if its outcome is unknown. It must take effect once at most.
    pub async fn invoke(&self, account: &str, draft: Draft) -> Result<Response<Bytes>, Failure> {
        let id = format!("00000000-0000-4000-8000-{:012x}", self.below(1 << 48));
        let draft = draft.header("amz-sdk-invocation-id", Some(id));
        let attempt =
            |n| draft.clone().header("amz-sdk-request", Some(format!("attempt={n}; max=2")));
        let unknown = match self.send(account, attempt(1)).await {
            Err(unknown @ (Status::Unknown, _)) => unknown,
            // Faults alone lose few answers.
            Ok(_) if self.below(8) == 0 => (Status::Unknown, "the answer was ignored".to_owned()),
            definite => return definite,
        };
        let second = self.send(account, attempt(2)).await;
        second.ok().filter(|response| response.status().is_success()).ok_or(unknown)
    }
}
