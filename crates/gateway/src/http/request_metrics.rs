//! The metrics of requests.

use http::{Method, StatusCode};
use metrics::{Counter, Histogram, Label};
use parking_lot::Mutex;
use std::{collections::VecDeque, sync::Arc, time::Duration};

/// The kinds of requests whose metrics a connection remembers.
const MOST_KINDS: usize = 8;

/// The labels of a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Kind {
    status: StatusCode,
    method: &'static str,
    operation: Option<&'static str>,
}

impl Kind {
    /// Only requests of S3 have an `operation`.
    pub fn new(method: &Method, operation: Option<&'static str>, status: StatusCode) -> Self {
        // Unknown methods are counted as one: clients do not name our metrics.
        let known = ["GET", "HEAD", "PUT", "POST", "DELETE", "COPY", "OPTIONS"];
        let method = known.into_iter().find(|known| method == *known).unwrap_or("other");
        Self { status, method, operation }
    }

    fn look_up(self) -> Series {
        let mut labels = vec![Label::new("method", self.method)];
        if let Some(operation) = self.operation {
            labels.extend([Label::new("protocol", "s3"), Label::new("operation", operation)]);
        }
        let seconds = metrics::histogram!("cairn_gateway_request_seconds", labels.clone());
        labels.push(Label::new("status", self.status.as_str().to_owned()));
        let requests = metrics::counter!("cairn_gateway_requests_total", labels);
        let sent = metrics::counter!("cairn_gateway_sent_bytes_total");
        Series { kind: self, seconds, requests, sent }
    }
}

struct Series {
    kind: Kind,
    seconds: Histogram,
    requests: Counter,
    sent: Counter,
}

/// The metrics that the latest requests of a connection used. Looking them up by their labels costs
/// more than counting. Cheap to clone.
#[derive(Clone, Default)]
pub struct Meters(Arc<Mutex<VecDeque<Series>>>);

impl Meters {
    /// Counts a request that took `time` and whose answer had so many `bytes`.
    pub fn count(&self, kind: Kind, time: Duration, bytes: u64) {
        let mut known = self.0.lock();
        let at = known.iter().position(|series| series.kind == kind).unwrap_or_else(|| {
            known.truncate(MOST_KINDS - 1);
            known.push_front(kind.look_up());
            0
        });
        known[at].seconds.record(time);
        known[at].requests.increment(1);
        known[at].sent.increment(bytes);
    }
}
