//! What `/metrics` exports.

use crate::config::MetricsDetail;
use anyhow::anyhow;
use meta::Node;
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use metrics_exporter_prometheus::{
    Matcher, PrometheusBuilder, PrometheusHandle, PrometheusRecorder,
};
use model::activity::LATENCY_BOUNDS_MICROS;
use std::sync::Arc;
use transport::App;

/// The end of the names of histograms. Other distributions are summaries.
const HISTOGRAM_SUFFIX: &str = "_duration_seconds";

/// Installs the recorder of this process.
pub fn install(detail: MetricsDetail) -> anyhow::Result<PrometheusHandle> {
    let bounds = LATENCY_BOUNDS_MICROS.map(|micros| micros as f64 / 1e6);
    let inner = PrometheusBuilder::new()
        .set_buckets_for_metric(Matcher::Suffix(HISTOGRAM_SUFFIX.to_owned()), &bounds)?
        .build_recorder();
    let handle = inner.handle();
    metrics::set_global_recorder(FilteredRecorder { inner, detail })
        .map_err(|error| anyhow!("cannot install the metrics recorder: {error}"))?;
    Ok(handle)
}

/// Adds the sizes of accounts and buckets, if metrics may name them.
pub fn with_usage(app: App, node: &Node, detail: MetricsDetail) -> App {
    if detail == MetricsDetail::Totals {
        return app;
    }
    let node = node.clone();
    app.with_metrics_text(Arc::new(move || node.usage_metrics()))
}

/// Discards the series that name an account or a bucket, unless the operator has asked for them.
struct FilteredRecorder {
    inner: PrometheusRecorder,
    detail: MetricsDetail,
}

impl FilteredRecorder {
    fn hides(&self, key: &Key) -> bool {
        self.detail == MetricsDetail::Totals
            && key.labels().any(|label| matches!(label.key(), "account" | "bucket"))
    }
}

impl Recorder for FilteredRecorder {
    fn describe_counter(&self, key: KeyName, unit: Option<Unit>, description: SharedString) {
        self.inner.describe_counter(key, unit, description);
    }

    fn describe_gauge(&self, key: KeyName, unit: Option<Unit>, description: SharedString) {
        self.inner.describe_gauge(key, unit, description);
    }

    fn describe_histogram(&self, key: KeyName, unit: Option<Unit>, description: SharedString) {
        self.inner.describe_histogram(key, unit, description);
    }

    fn register_counter(&self, key: &Key, metadata: &Metadata<'_>) -> Counter {
        if self.hides(key) { Counter::noop() } else { self.inner.register_counter(key, metadata) }
    }

    fn register_gauge(&self, key: &Key, metadata: &Metadata<'_>) -> Gauge {
        if self.hides(key) { Gauge::noop() } else { self.inner.register_gauge(key, metadata) }
    }

    fn register_histogram(&self, key: &Key, metadata: &Metadata<'_>) -> Histogram {
        if self.hides(key) {
            Histogram::noop()
        } else {
            self.inner.register_histogram(key, metadata)
        }
    }
}
