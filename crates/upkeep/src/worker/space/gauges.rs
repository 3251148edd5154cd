//! The gauges of the largest accounts and buckets. They are rendered as text, because the metrics recorder would keep
//! the series of a deleted bucket forever. The same count finds those that are near their quotas.

use super::usage::usage_report;
use meta::Node;
use model::{Sizes, UsageReport};
use std::time::Duration;
use tokio::time::Instant;

/// How many of the largest accounts, and of the largest buckets, get gauges. That gives at most 1,203 series.
const ROWS: u32 = 100;

/// Interval between checks whether this node has become the leader.
const LEADER_INTERVAL: Duration = Duration::from_secs(2);

const MIN_INTERVAL: Duration = Duration::from_secs(15);
const MAX_INTERVAL: Duration = Duration::from_secs(600);

/// The next update waits this multiple of the last update's duration, within the two limits above.
const DELAY_FACTOR: u32 = 200;

pub async fn run(node: Node) {
    let mut rendered_indexes = None;
    let mut interval = LEADER_INTERVAL;
    loop {
        node.pause(interval).await;
        if !node.directory().is_leader() {
            node.usage.gauges.lock().clear();
            *node.usage.near_quota.lock() = UsageReport::default();
            rendered_indexes = None;
            interval = LEADER_INTERVAL;
            continue;
        }
        let began = Instant::now();
        let applied = sum_of_applied_indexes(&node);
        // The local indexes do not show the changes in other sets.
        if rendered_indexes != Some(applied) || node.has_sets() {
            match usage_report(&node, None, ROWS).await {
                Ok(rows) => {
                    *node.usage.gauges.lock() = render(&rows.largest);
                    *node.usage.near_quota.lock() = rows.near_quota;
                    rendered_indexes = Some(applied);
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot update the metrics of usage");
                    node.usage.gauges.lock().clear();
                }
            }
        }
        interval = (began.elapsed() * DELAY_FACTOR).clamp(MIN_INTERVAL, MAX_INTERVAL);
    }
}

fn sum_of_applied_indexes(node: &Node) -> u64 {
    node.data_partitions().map(|partition| *partition.watch_applied().borrow()).sum()
}

struct Series {
    labels: String,
    value: u64,
}

/// The series of all accounts, or of all buckets.
#[derive(Default)]
struct Families {
    bytes: Vec<Series>,
    objects: Vec<Series>,
    quotas: Vec<Series>,
}

impl Families {
    fn add(&mut self, labels: String, sizes: Sizes, quota: Option<u64>) {
        let comma = if labels.is_empty() { "" } else { "," };
        let series =
            |kind: &str, value| Series { labels: format!("{labels}{comma}kind=\"{kind}\""), value };
        self.bytes.push(series("current", sizes.current_bytes));
        self.bytes.push(series("old", sizes.old_bytes));
        self.bytes.push(series("uploads", sizes.upload_bytes));
        self.objects.push(series("current", sizes.current_objects));
        self.objects.push(series("old", sizes.old_versions));
        if let Some(value) = quota {
            self.quotas.push(Series { labels, value });
        }
    }
}

fn render(report: &UsageReport) -> String {
    let mut all = Families::default();
    all.add(String::new(), report.total, None);
    let mut accounts = Families::default();
    for row in &report.accounts {
        accounts.add(label("account", row.account.as_str()), row.sizes, row.quota_bytes);
    }
    let mut buckets = Families::default();
    for row in &report.buckets {
        let labels = [label("account", row.account.as_str()), label("bucket", row.bucket.as_str())];
        buckets.add(labels.join(","), row.sizes, row.quota_bytes);
    }
    [
        gauge("cairn_stored_bytes", "Bytes in all buckets", &all.bytes),
        gauge("cairn_account_bytes", "Bytes in an account", &accounts.bytes),
        gauge("cairn_account_objects", "Versions in an account", &accounts.objects),
        gauge("cairn_account_quota_bytes", "Quota of an account", &accounts.quotas),
        gauge("cairn_bucket_bytes", "Bytes in a bucket", &buckets.bytes),
        gauge("cairn_bucket_objects", "Versions in a bucket", &buckets.objects),
        gauge("cairn_bucket_quota_bytes", "Quota of a bucket", &buckets.quotas),
    ]
    .concat()
}

fn label(name: &str, value: &str) -> String {
    let escaped = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    format!("{name}=\"{escaped}\"")
}

fn gauge(name: &str, help: &str, rows: &[Series]) -> String {
    let mut text = format!("# HELP {name} {help}\n# TYPE {name} gauge\n");
    for Series { labels, value } in rows {
        text += &format!("{name}{{{labels}}} {value}\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_end_its_label() {
        assert_eq!(label("bucket", "a\\\"} 1\nb"), r#"bucket="a\\\"} 1\nb""#);
    }
}
