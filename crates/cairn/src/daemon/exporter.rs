//! What `/metrics` exports.

use crate::config::MetricsDetail;
use anyhow::anyhow;
use meta::Node;
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use metrics_exporter_prometheus::{
    Matcher, PrometheusBuilder, PrometheusHandle, PrometheusRecorder,
};
use model::activity::LATENCY_BOUNDS_MICROS;
use parking_lot::RwLock;
use std::{collections::BTreeSet, sync::Arc};
use transport::App;

/// The end of the names of histograms. Other distributions are summaries.
const HISTOGRAM_SUFFIX: &str = "_duration_seconds";

/// The names of the gauges that the metadata node has set.
static NODE_GAUGES: RwLock<BTreeSet<String>> = RwLock::new(BTreeSet::new());

/// Installs the recorder of this process.
pub fn install(detail: MetricsDetail) -> anyhow::Result<PrometheusHandle> {
    let bounds = LATENCY_BOUNDS_MICROS.map(|micros| micros as f64 / 1e6);
    let inner = PrometheusBuilder::new()
        .set_buckets_for_metric(Matcher::Suffix(HISTOGRAM_SUFFIX.to_owned()), &bounds)?
        .build_recorder();
    for (name, help) in help_texts() {
        // The exporter keeps help texts by name, whatever the type.
        inner.describe_gauge(name.into(), None, help.into());
    }
    let handle = inner.handle();
    metrics::set_global_recorder(FilteredRecorder { inner, detail })
        .map_err(|error| anyhow!("cannot install the metrics recorder: {error}"))?;
    Ok(handle)
}

/// The name and the meaning of each metric, from the manual's tables. A test holds those against the sources.
fn help_texts() -> impl Iterator<Item = (&'static str, String)> {
    let page = include_str!("../../../../deploy/docs/reference/metrics.md");
    page.lines().filter_map(|row| {
        let (name, cells) = row.strip_prefix("| `")?.split_once('`')?;
        let meaning = cells.trim_end_matches('|').rsplit('|').next()?;
        Some((name, meaning.trim().replace('`', "")))
    })
}

/// Exports the metrics of a process with a metadata node, with the sizes of accounts and buckets if metrics may name them.
/// A removed node knows only the past, so its gauges are left out.
pub fn with_node(app: App, metrics: PrometheusHandle, node: &Node, detail: MetricsDetail) -> App {
    let node = node.clone();
    app.with_metrics_text(Arc::new(move || {
        let mut text = metrics.render();
        if node.is_removed() {
            return without_node_gauges(&text);
        }
        if detail != MetricsDetail::Totals {
            text.push_str(&node.usage_metrics());
        }
        text
    }))
}

fn without_node_gauges(text: &str) -> String {
    let gauges = NODE_GAUGES.read();
    let is_kept =
        |line: &&str| line.split(['{', ' ']).next().is_none_or(|name| !gauges.contains(name));
    text.split_inclusive('\n').filter(is_kept).collect()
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
        let is_of_node =
            matches!(metadata.target().split("::").next(), Some("meta" | "meta_upkeep"));
        if is_of_node && !NODE_GAUGES.read().contains(key.name()) {
            NODE_GAUGES.write().insert(key.name().to_owned());
        }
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
