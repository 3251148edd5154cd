//! The dashboards and alert rules in `deploy` use only metrics and labels that a server exports.
//!
//! Expressions and `/metrics` are both reduced to *terms*: `name`, `name{label}` and `name{label=value}`.

use crate::harness::{
    Scene, Store, empty_volume, eventually, get, seeded_bytes, server_arguments, volumes_of,
};
use diagnosis::{Kind, Severity};
use serde_json::Value;
use std::{collections::BTreeSet, time::Duration};

const DEPLOY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../deploy");

const TIMEOUT: Duration = Duration::from_secs(60);

/// Labels that Prometheus adds when it scrapes.
const TARGET_LABELS: [&str; 2] = ["job", "instance"];

/// The queries of all panels.
fn dashboard_expressions() -> Vec<String> {
    let mut expressions = Vec::new();
    for entry in std::fs::read_dir(format!("{DEPLOY}/grafana")).unwrap() {
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
        let dashboard: Value = serde_json::from_str(&text).unwrap();
        for panel in dashboard["panels"].as_array().unwrap() {
            for target in panel["targets"].as_array().unwrap() {
                expressions.push(target["expr"].as_str().unwrap().to_owned());
            }
        }
    }
    assert!(!expressions.is_empty());
    expressions
}

/// The expressions of all rules. Each must fit on one line.
fn alert_expressions() -> Vec<String> {
    let text = std::fs::read_to_string(format!("{DEPLOY}/alerts.yml")).unwrap();
    let lines = text.lines().filter_map(|line| line.trim().strip_prefix("expr:"));
    let expressions: Vec<String> = lines.map(str::to_owned).collect();
    assert_eq!(expressions.len(), text.matches("- alert:").count());
    expressions
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// The terms of the sample or selector at the start of a text, its metric's name first.
fn series_terms(text: &str) -> Vec<String> {
    let (name, rest) =
        text.split_at(text.find(|letter: char| !is_in_name(letter)).unwrap_or(text.len()));
    let matchers = rest.strip_prefix('{').map_or("", |rest| rest.split_once('}').unwrap().0);
    let mut terms = vec![name.to_owned()];
    let mut parts = matchers.split('"');
    while let (Some(matcher), Some(values)) = (parts.next(), parts.next()) {
        let label = matcher.trim_matches(|letter: char| !is_in_name(letter));
        terms.push(format!("{name}{{{label}}}"));
        // Of a regular expression, only the alternatives that are plain words can be looked up.
        let is_plain = |value: &&str| !matcher.contains('~') || value.chars().all(is_in_name);
        for value in values.split('|').filter(is_plain) {
            terms.push(format!("{name}{{{label}={value}}}"));
        }
    }
    terms
}

/// The terms that an expression needs. Each of its metrics must have the labels that it groups by.
fn expression_terms(expression: &str) -> Vec<String> {
    let groups = [" by (", " on ("].into_iter().flat_map(|word| expression.split(word).skip(1));
    let labels = groups.flat_map(|rest| rest.split_once(')').unwrap().0.split(',')).map(str::trim);
    let labels: Vec<&str> = labels.filter(|label| !TARGET_LABELS.contains(label)).collect();
    let mut terms = Vec::new();
    for (at, _) in expression.match_indices("cairn_") {
        let selector = series_terms(&expression[at..]);
        terms.extend(labels.iter().map(|label| format!("{}{{{label}}}", selector[0])));
        terms.extend(selector);
    }
    assert!(!terms.is_empty(), "no metric in {expression}");
    terms
}

/// Causes the events that some metrics need before they are exported.
fn exercise(scene: &Scene, ready: &Value) {
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    store.wait_until_healthy();
    // Too large for a pack, so the upload writes a chunk to each volume.
    let file = scene.file("file", &seeded_bytes(1, 300_000));
    store.cli(&["container", "create", "c"]).ok();
    store.cli(&["container", "set", "c", "--quota", "1GiB"]).ok();
    store.cli(&["account", "set", "default", "--quota", "1GiB"]).ok();
    store.cli(&["object", "put", "c", "o", file.to_str().unwrap()]).ok();
    store.cli(&["object", "get", "c", "o", "-"]).ok();

    for (protocol, path, status) in [("s3", "/", 403), ("swift", "/info", 200)] {
        let address = ready[protocol].as_str().unwrap().strip_prefix("http://").unwrap();
        assert_eq!(get(address, path).0, status, "{protocol}");
    }

    let volumes = volumes_of(ready);
    assert_eq!(empty_volume(&volumes[0]), 1);
    store.cli(&["object", "repair", "c", "o"]).ok();
    // The command starts a census, which creates the gauges of the policy.
    store.cli(&["cluster", "health"]).ok();
    std::fs::rename(&volumes[0], scene.path("unplugged")).unwrap();
}

#[test]
fn an_expression_needs_its_metrics_labels_and_plain_values() {
    let expression = r#"sum by (job, a) (cairn_x{b="0.5", c!~"d|5.."}) / cairn_y"#;
    let terms = "cairn_x{a} cairn_x cairn_x{b} cairn_x{b=0.5} cairn_x{c} cairn_x{c=d} \
                 cairn_y{a} cairn_y";
    assert_eq!(expression_terms(expression).join(" "), terms);
}

#[test]
fn server_exports_every_metric_that_dashboards_and_alerts_use() {
    let expressions = [dashboard_expressions(), alert_expressions()].concat();
    let mut missing: BTreeSet<String> =
        expressions.iter().flat_map(|expression| expression_terms(expression)).collect();

    let scene = Scene::new();
    let mut arguments = server_arguments(&scene, &scene.path("data"));
    arguments.push("--metrics-by-bucket".to_owned());
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    exercise(&scene, &ready);

    let mut printed_count = 0;
    eventually("/metrics has the terms that were last printed as missing", TIMEOUT, || {
        let metrics = get(ready["address"].as_str().unwrap(), "/metrics").1;
        for term in metrics.lines().flat_map(series_terms) {
            missing.remove(&term);
        }
        if missing.len() != printed_count {
            printed_count = missing.len();
            eprintln!("missing: {missing:?}");
        }
        missing.is_empty().then_some(())
    });
}

/// The kinds that the only expression with `cairn_findings` leaves out.
fn excluded_findings(expressions: &[String]) -> BTreeSet<&str> {
    let mut selectors =
        expressions.iter().filter_map(|it| it.split_once("cairn_findings{kind!~\""));
    let (_, rest) = selectors.next().unwrap();
    assert!(selectors.next().is_none());
    rest.split_once('"').unwrap().0.split('|').collect()
}

#[test]
fn alerts_and_dashboards_leave_out_only_notes_and_planned_work() {
    let is_harmless = |kind: &&Kind| kind.has_series() && kind.severity() < Severity::Warning;
    let mut kinds = BTreeSet::from_iter(Kind::ALL.iter().filter(is_harmless).map(|it| it.name()));
    assert_eq!(excluded_findings(&dashboard_expressions()), kinds);
    // These have rules of their own.
    kinds.extend(["problem", "replication_behind"]);
    assert_eq!(excluded_findings(&alert_expressions()), kinds);
}

/// The reported tolerance is a lower bound, which dips for a moment after any loss. Alerts must not fire on that dip.
#[test]
fn alerts_on_the_tolerance_have_a_delay() {
    let text = std::fs::read_to_string(format!("{DEPLOY}/alerts.yml")).unwrap();
    for name in ["CairnCritical", "CairnNoToleranceLeft", "CairnLessThanWhole"] {
        let rule = text.split("- alert: ").find(|rule| rule.starts_with(name)).unwrap();
        assert!(rule.contains(" for: "), "{rule}");
    }
}
