//! `metrics.md` holds the descriptions of the metrics. Its names and types must match the sources.

use super::{files, read, repository};
use std::collections::BTreeSet;

/// The functions and macros that record metrics, and the types that Prometheus sees.
const TYPES: [(&str, &str); 3] =
    [("counter", "counter"), ("gauge", "gauge"), ("histogram", "summary")];

/// The type of the metric whose name is the string literal that follows `before` in `source`.
fn type_of(source: &str, before: &str) -> Option<&'static str> {
    let before = before.trim_end();
    let constant = before.strip_suffix(": &str =").and_then(|text| text.split(' ').next_back());
    let metric_type = TYPES.into_iter().find(|(call, _)| match constant {
        Some(name) => source.contains(&format!("{call}!({name}")),
        None => before.trim_end_matches(['!', '(']).ends_with(*call),
    });
    metric_type.map(|(_, kind)| kind)
}

#[test]
fn the_page_of_metrics_is_complete() {
    let mut recorded = BTreeSet::new();
    for path in files(&repository().join("crates"), "rs") {
        let source = read(&path);
        for (offset, _) in source.match_indices("\"cairn_") {
            let name = source[offset + 1..].split('"').next().unwrap();
            if let Some(kind) = type_of(&source, &source[..offset]) {
                let has_buckets = kind == "summary" && name.ends_with("_duration_seconds");
                let kind = if has_buckets { "histogram" } else { kind };
                recorded.insert(format!("{name} ({kind})"));
            }
        }
    }
    let page = read(&repository().join("deploy/docs/reference/metrics.md"));
    let mut described = BTreeSet::new();
    for row in page.lines().filter(|line| line.starts_with("| `cairn_")) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        described.insert(format!("{} ({})", cells[1].trim_matches('`'), cells[2]));
    }
    let missing: Vec<_> = recorded.difference(&described).collect();
    let stale: Vec<_> = described.difference(&recorded).collect();
    assert!(recorded == described, "edit metrics.md: add {missing:?}, remove {stale:?}");
}
