//! Request metrics.

use http::{Method, StatusCode};
use metrics::{Counter, Histogram, Label};
use parking_lot::Mutex;
use std::{collections::VecDeque, sync::Arc, time::Duration};

/// The maximum number of label sets that a connection caches.
const MAX_LABEL_SETS: usize = 8;

/// The name of a method. Unknown methods share one name, so that clients cannot create new series.
pub fn method_label(method: &Method) -> &'static str {
    let known = ["GET", "HEAD", "PUT", "POST", "DELETE", "COPY", "OPTIONS"];
    known.into_iter().find(|known| method == *known).unwrap_or("other")
}

/// The labels of a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct RequestLabels {
    status: StatusCode,
    method: &'static str,
    operation: Option<&'static str>,
}

impl RequestLabels {
    /// Only S3 requests have an `operation`.
    pub fn new(method: &Method, operation: Option<&'static str>, status: StatusCode) -> Self {
        let method = method_label(method);
        Self { status, method, operation }
    }

    fn look_up(self) -> MetricHandles {
        let mut labels = vec![Label::new("method", self.method)];
        if let Some(operation) = self.operation {
            labels.extend([Label::new("protocol", "s3"), Label::new("operation", operation)]);
        }
        let summary = metrics::histogram!("cairn_gateway_request_seconds", labels.clone());
        let histogram =
            metrics::histogram!("cairn_gateway_request_duration_seconds", labels.clone());
        labels.push(Label::new("status", self.status.as_str().to_owned()));
        let requests = metrics::counter!("cairn_gateway_requests_total", labels);
        let sent = metrics::counter!("cairn_gateway_sent_bytes_total");
        let received = metrics::counter!("cairn_gateway_received_bytes_total");
        MetricHandles { labels: self, summary, histogram, requests, sent, received }
    }
}

struct MetricHandles {
    labels: RequestLabels,
    summary: Histogram,
    histogram: Histogram,
    requests: Counter,
    sent: Counter,
    received: Counter,
}

/// A connection's cache of metric handles: a look-up by labels costs more than the update. Cheap to clone.
#[derive(Clone, Default)]
pub struct RequestMetrics(Arc<Mutex<VecDeque<MetricHandles>>>);

impl RequestMetrics {
    /// Records a request's duration, and the bytes of both bodies.
    pub fn record(&self, labels: RequestLabels, duration: Duration, sent: u64, received: u64) {
        let mut cache = self.0.lock();
        let index = cache.iter().position(|series| series.labels == labels).unwrap_or_else(|| {
            cache.truncate(MAX_LABEL_SETS - 1);
            cache.push_front(labels.look_up());
            0
        });
        let handles = &cache[index];
        handles.summary.record(duration);
        handles.histogram.record(duration);
        handles.requests.increment(1);
        handles.sent.increment(sent);
        handles.received.increment(received);
    }
}
