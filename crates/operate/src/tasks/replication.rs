//! The state of the buckets that are replicated, and of their replicas.

use crate::{
    apply::replication::describe_selection,
    view::{Facts, Table, Value, View},
};
use diagnosis::{
    ReplicationReport,
    words::{format_count, format_duration, format_number},
};
use model::{Comparison, ReplicaStatus, ReplicationMode, ReplicationStatus};

pub fn source_view(status: &ReplicationStatus) -> View {
    let report = ReplicationReport::new(status);
    let rule = Some(&status.rule).filter(|rule| !rule.document.is_empty());
    let selection =
        rule.map(|rule| describe_selection(rule, "(deletions too)", "(but no deletions)"));
    let mut facts = Facts::default();
    facts
        .add("source", Value::name(format!("{}/{}", status.account, status.container)))
        .add("target", target(status, &report))
        .add("replicates", selection.map(Value::name))
        .add("state", report.state)
        .add("complete up to", time_or_unknown(status.complete_up_to))
        .add("lag", format_duration(report.lag_seconds))
        .add("queued", format_count(status.queued, "object"))
        .add("failed", format_count(status.failed, "object"))
        .add("last contact", status.connected_date.map(Value::time))
        .add("comparing", status.comparison.as_ref().map(|it| comparison_text(it, status)))
        .add("compared", status.compared.as_ref().map(|it| comparison_text(it, status)));
    let mut view = View::of(facts);
    view.section("").add(report.notes);
    view
}

pub fn replica_view(status: &ReplicaStatus) -> View {
    let mut facts = Facts::default();
    facts
        .add("replica", Value::name(format!("{}/{}", status.account, status.container)))
        .add("written by", Value::name(&status.user))
        .add("state", replica_state(status))
        .add("complete up to", time_or_unknown(status.complete_up_to))
        .add("last contact", status.contact.map(Value::time))
        .add("read-only", "until `cairn replication promote BUCKET -a ACCOUNT`");
    View::of(facts)
}

pub fn replica_state(status: &ReplicaStatus) -> &'static str {
    if status.contact.is_some() { "receiving" } else { "waiting" }
}

/// A row for each source and replica.
pub fn table(sources: &[ReplicationStatus], replicas: &[ReplicaStatus]) -> Table {
    let mut table =
        Table::new(&["Bucket", "Target", "State", "Complete up to", ">Lag", ">Queued", ">Failed"]);
    for status in sources {
        let report = ReplicationReport::new(status);
        table.row([
            Value::name(&status.container).with_parent(status.account.as_str()),
            target(status, &report),
            Value::from(report.state).alert_if(!report.notes.is_empty()),
            time_or_unknown(status.complete_up_to),
            format_duration(report.lag_seconds).into(),
            format_number(status.queued).into(),
            format_number(status.failed).into(),
        ]);
    }
    for status in replicas {
        table.row([
            Value::name(&status.container).with_parent(status.account.as_str()),
            "(is a replica)".into(),
            replica_state(status).into(),
            time_or_unknown(status.complete_up_to),
        ]);
    }
    table
}

/// The table, and what to do about the sources that need attention.
pub fn list_view(sources: &[ReplicationStatus], replicas: &[ReplicaStatus]) -> View {
    if sources.is_empty() && replicas.is_empty() {
        return View::of("no bucket has a replication rule, or is a replica");
    }
    let notes = sources.iter().flat_map(|status| ReplicationReport::new(status).notes);
    let mut view = View::of(table(sources, replicas));
    view.section("").add(Vec::from_iter(notes));
    view
}

fn target(status: &ReplicationStatus, report: &ReplicationReport) -> Value {
    let mode = match status.mode {
        Some(ReplicationMode::Mirror) => " (mirror)",
        Some(ReplicationMode::Copy) => " (copy)",
        _ => "",
    };
    Value::name(format!("{}{mode}", report.target))
}

fn time_or_unknown(micros: Option<u64>) -> Value {
    micros.map_or("unknown".into(), Value::exact_time)
}

fn comparison_text(comparison: &Comparison, status: &ReplicationStatus) -> String {
    let age = |now: u64, then: u64| format_duration(now.saturating_sub(then) / 1_000_000);
    let time = match (comparison.ended, status.compared_date) {
        (Some(_), Some(date)) => format!("{} ago", age(status.date, date)),
        (Some(_), None) => "before the clock was set back".to_owned(),
        (None, _) => format!("for {}", age(status.time, comparison.started)),
    };
    let result = if comparison.initial {
        format!("{} queued for the first copy", format_count(comparison.differing, "object"))
    } else {
        format_count(comparison.differing, "difference")
    };
    format!("{time}: {}, {result}", format_count(comparison.versions, "version"))
}
