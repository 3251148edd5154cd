//! The busiest keys, buckets and addresses, and the longest requests.

use crate::view::{Table, Target, Value, View};
use diagnosis::words::{format_bytes, format_count, format_duration, format_number};
use model::activity::{Activity, Counts, RequestRecord, Row, Waits};
use std::cmp::Reverse;

/// The figure by which the busiest rows are chosen.
#[derive(Debug, Clone, Copy)]
pub enum Order {
    Bytes,
    Requests,
    Errors,
    Time,
    /// The largest share of the requests, the bytes or the time. Any kind of load thus leads a table.
    AnyLoad,
}

#[derive(Debug, Clone, Copy)]
pub struct Layout {
    pub order: Order,
    /// The most rows in a table.
    pub rows: usize,
}

/// The span and the totals of the tables, as a sentence.
pub fn totals(activity: &Activity) -> String {
    let total = &activity.tables.total;
    let errors = total.errors_by_kind().into_iter();
    let mut outcomes =
        Vec::from_iter(errors.map(|(count, kind)| format!("{} {kind}", format_number(count))));
    if outcomes.is_empty() {
        outcomes.push("no errors".to_owned());
    }
    if total.misses > 0 {
        outcomes.push(format!("{} not found", format_number(total.misses)));
    }
    format!(
        "Last {}s of {}{}: {} ({}), {} in, {} out",
        activity.millis.div_ceil(1000),
        scope(&activity.account),
        if activity.is_complete() { "" } else { " (incomplete)" },
        format_count(total.requests, "request"),
        outcomes.join(", "),
        format_bytes(total.received_bytes),
        format_bytes(total.sent_bytes),
    )
}

/// The tables that have rows.
pub fn tables(activity: &Activity, layout: Layout) -> View {
    let tables = &activity.tables;
    let load = |heading, rows, name| load_table(activity, layout, heading, rows, name);
    let requests = |heading, records| request_table(heading, records, layout.rows);
    let mut view = View::default();
    for (title, table) in [
        ("Users and keys", load("User and key", &tables.callers, caller_name)),
        ("Buckets", load("Bucket", &tables.buckets, bucket_name)),
        ("Addresses", load("Address", &tables.addresses, address_name)),
        ("Longest requests in flight", requests("In flight|Request", &activity.in_flight)),
        ("Slowest finished requests", requests("Slowest|Request", &tables.slowest)),
    ] {
        if !table.rows.is_empty() {
            view.section(title).add(table);
        }
    }
    view
}

fn caller(user: &str, key: &str) -> Value {
    if user.is_empty() { "(anonymous)".into() } else { Value::name(user).with_detail(key) }
}

fn caller_name(row: &Row) -> Value {
    caller(&row.name, &row.key)
}

fn bucket_name(row: &Row) -> Value {
    let target = Target::Bucket { account: row.account.clone(), bucket: row.name.clone() };
    Value::name(&row.name).with_target(target)
}

fn address_name(row: &Row) -> Value {
    if row.name.is_empty() { "(unknown)".into() } else { Value::name(&row.name) }
}

fn load_table(
    activity: &Activity,
    layout: Layout,
    heading: &'static str,
    rows: &[Row],
    name: fn(&Row) -> Value,
) -> Table {
    let mut table = Table::new(&[
        heading,
        "Account",
        ">Req/s|Requests/s",
        ">In/s|Received/s",
        ">Out/s|Sent/s",
        ">Errors",
        "Mostly",
        ">P50|Half within",
        ">P99|99 % within",
        "Waits for",
    ]);
    let mut rows = rows.to_vec();
    rows.sort_by_key(|row| Reverse(weight(&row.counts, &activity.tables.total, layout.order)));
    rows.truncate(layout.rows);
    for row in &rows {
        table.named_row(name(row), load_cells(activity, &row.account, &row.counts));
    }
    let others = activity.tables.others(&rows);
    if !rows.is_empty() && (others.requests > 0 || others.bytes() > 0) {
        table.named_row("(others)".into(), load_cells(activity, "", &others));
    }
    table
}

fn weight(counts: &Counts, total: &Counts, order: Order) -> u128 {
    let millionths = |part: u64, all: u64| u128::from(part) * 1_000_000 / u128::from(all.max(1));
    match order {
        Order::Bytes => counts.bytes().into(),
        Order::Requests => counts.requests.into(),
        Order::Errors => counts.errors().into(),
        Order::Time => counts.waits.total().into(),
        Order::AnyLoad => millionths(counts.requests, total.requests)
            .max(millionths(counts.bytes(), total.bytes()))
            .max(millionths(counts.waits.total(), total.waits.total())),
    }
}

fn load_cells(activity: &Activity, account: &str, counts: &Counts) -> [Value; 9] {
    let byte_rate = |bytes| format_bytes(activity.per_second(bytes) as u64);
    [
        Value::optional_name(account),
        format!("{:.2}", activity.per_second(counts.requests)).into(),
        byte_rate(counts.received_bytes).into(),
        byte_rate(counts.sent_bytes).into(),
        format_number(counts.errors()).into(),
        counts.commonest_error().into(),
        counts.quantile_micros(50).map(duration).into(),
        counts.quantile_micros(99).map(duration).into(),
        longest_wait(&counts.waits).into(),
    ]
}

fn request_table(heading: &'static str, records: &[RequestRecord], rows: usize) -> Table {
    let headings = ["Object", heading, ">Time", "Waits for", ">Bytes", "User", "Address"];
    let mut table = Table::new(&headings).with_long_names();
    for record in records.iter().take(rows) {
        let operation = match record.status {
            0 => record.operation.clone(),
            status => format!("{} {status}", record.operation),
        };
        table.row([
            Value::optional_name(&resource(record)),
            Value::name(operation),
            duration(record.waits.total()).into(),
            longest_wait(&record.waits).into(),
            format_bytes(record.received_bytes.saturating_add(record.sent_bytes)).into(),
            caller(&record.user, &record.key),
            Value::optional_name(&record.address),
        ]);
    }
    table
}

/// The duration of a request as one word.
pub fn duration(micros: u64) -> String {
    match micros {
        0..10_000 => format!("{:.1}ms", micros as f64 / 1e3),
        10_000..1_000_000 => format!("{}ms", micros / 1000),
        1_000_000..60_000_000 => format!("{:.1}s", micros as f64 / 1e6),
        _ => format_duration(micros / 1_000_000),
    }
}

/// Names what a report covers. An empty account stands for the cluster.
pub fn scope(account: &str) -> String {
    if account.is_empty() { "the cluster".to_owned() } else { format!("account {account}") }
}

/// The bucket and the object of a request, as far as it has them.
pub fn resource(record: &RequestRecord) -> String {
    if record.object.is_empty() {
        return record.bucket.clone();
    }
    format!("{}/{}", record.bucket, record.object)
}

pub fn longest_wait(waits: &Waits) -> Option<&'static str> {
    let named = [
        ("limit", waits.limit_micros),
        ("client", waits.client_micros),
        ("metadata", waits.metadata_micros),
        ("data", waits.data_micros),
    ];
    let (name, micros) = named.into_iter().max_by_key(|(_, micros)| *micros)?;
    (micros > 0).then_some(name)
}
