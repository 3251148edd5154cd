//! The `[metrics]` section: what `/metrics` shows.

use super::section::{ArgExt, section};

section! {
    /// `[metrics]`
    pub struct MetricsSection {}

    /// The flags of `[metrics]`.
    pub struct MetricsFlags {
        /// Also export metrics by account and bucket; /metrics needs no login, so everybody who
        /// reaches its port sees those names
        #[arg(id = "metrics_by_bucket", long = "metrics-by-bucket", value_name = "BOOL",
              variable = "CAIRN_METRICS_BY_BUCKET", switch(),
              help_default = false)]
        by_bucket: Option<bool>,
    }
}

/// Whether metrics name accounts and buckets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricsDetail {
    Totals,
    ByBucket,
}

impl MetricsSection {
    pub fn detail(&self) -> MetricsDetail {
        if self.by_bucket == Some(true) { MetricsDetail::ByBucket } else { MetricsDetail::Totals }
    }
}
