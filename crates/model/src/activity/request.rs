//! Single requests, and the filters of traces.

use super::counts::Waits;
use serde::{Deserialize, Serialize};

/// One request. The record has no path, query, header or error message, because those can contain credentials.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RequestRecord {
    /// The transaction or trace ID, as in the logs.
    pub id: String,
    /// When the request arrived.
    pub started: u64,
    /// The gateway or metadata node that served the request.
    pub server: String,
    /// `s3`, `swift`, `console` or `native`.
    pub protocol: String,
    /// The name of the S3 operation, the RPC or the HTTP method.
    pub operation: String,
    /// The account that the request belongs to.
    pub account: String,
    /// The requested bucket, which may not exist.
    pub bucket: String,
    /// The requested object, which may not exist.
    pub object: String,
    /// The verified user.
    pub user: String,
    /// The ID of the verified access key, or of the key that requested the session.
    pub key: String,
    /// The client's IP address.
    pub address: String,
    /// The HTTP status; 0 in flight, and 499 if the client left first.
    pub status: u16,
    /// The code of the error.
    pub error: String,
    /// Bytes from the client.
    pub received_bytes: u64,
    /// Bytes to the client.
    pub sent_bytes: u64,
    /// The parts of the request's duration.
    pub waits: Waits,
}

/// The conditions that a traced request must meet. An empty string or 0 sets no condition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TraceFilter {
    /// The account that the request belongs to.
    pub account: String,
    /// The bucket's name.
    pub bucket: String,
    /// The start of the object's name.
    pub prefix: String,
    /// The user's full name.
    pub user: String,
    /// The access key's ID.
    pub key: String,
    /// The client's IP address.
    pub address: String,
    /// The lowest status.
    pub min_status: u16,
    /// The highest status.
    pub max_status: u16,
    /// The shortest duration.
    pub min_micros: u64,
}

impl TraceFilter {
    /// Whether a request meets all conditions.
    pub fn matches(&self, record: &RequestRecord) -> bool {
        let accepts = |wanted: &str, actual: &str| wanted.is_empty() || wanted == actual;
        accepts(&self.account, &record.account)
            && accepts(&self.bucket, &record.bucket)
            && record.object.starts_with(&self.prefix)
            && accepts(&self.user, &record.user)
            && accepts(&self.key, &record.key)
            && accepts(&self.address, &record.address)
            && record.status >= self.min_status
            && (self.max_status == 0 || record.status <= self.max_status)
            && record.waits.total() >= self.min_micros
    }
}

/// A running trace.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Watch {
    /// A random number, chosen by the trace's reader.
    pub id: u64,
    /// The requests that the reader wants.
    pub filter: TraceFilter,
}

/// The next requests of a trace.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TraceBatch {
    /// Finished requests, in the order of their ends.
    pub requests: Vec<RequestRecord>,
    /// The number of requests that a full queue left out.
    pub dropped: u64,
    /// The addresses of the metadata nodes whose requests may be missing.
    pub missing_nodes: Vec<String>,
}
