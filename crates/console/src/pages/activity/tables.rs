//! The busiest keys, buckets and addresses, and the longest requests.

use crate::format::{format_bytes, format_latency, format_number};
use diagnosis::across_accounts;
use model::activity::{Activity, Counts, RequestRecord, Row, Waits};
use operate::view::{Table, Target, Value, View};
use std::cmp::Reverse;

const MAX_LOAD_ROWS: usize = 10;
const MAX_REQUEST_ROWS: usize = 5;

const LOAD_HEADINGS: &[&str] =
    &["Name", ">Requests", ">Received", ">Sent", ">Errors", ">99 % within", ">Waits for"];
const REQUEST_HEADINGS: &[&str] = &["Request", ">Time", ">Transferred", ">Status", ">Waits for"];

/// All tables of the page.
pub fn of(activity: &Activity) -> View {
    let tables = &activity.tables;
    let mut view = View::default();
    view.section("Users and keys").add(load_table(
        activity,
        &across_accounts(&tables.callers),
        caller_label,
    ));
    view.section("Buckets").add(load_table(activity, &tables.buckets, bucket_label));
    view.section("Addresses").add(load_table(
        activity,
        &across_accounts(&tables.addresses),
        address_label,
    ));
    view.section("Longest requests in flight").add(request_table(&activity.in_flight));
    view.section("Slowest finished requests").add(request_table(&tables.slowest));
    view
}

fn caller_label(row: &Row) -> Value {
    if row.name.is_empty() {
        return Value::from("anonymous");
    }
    Value::name(&row.name).with_detail(&row.key)
}

fn bucket_label(row: &Row) -> Value {
    let target = Target::Bucket { account: row.account.clone(), bucket: row.name.clone() };
    Value::name(&row.name).with_target(target).with_detail(&row.account)
}

fn address_label(row: &Row) -> Value {
    let address = if row.name.is_empty() { "unknown" } else { row.name.as_str() };
    Value::name(address)
}

fn load_table(activity: &Activity, rows: &[Row], label: fn(&Row) -> Value) -> Table {
    let mut rows = rows.to_vec();
    rows.sort_by_key(|row| Reverse(largest_share(&row.counts, &activity.tables.total)));
    rows.truncate(MAX_LOAD_ROWS);
    let mut table = Table::new(LOAD_HEADINGS);
    for row in &rows {
        table.named_row(label(row), load_figures(activity, &row.counts));
    }
    let others = activity.tables.others(&rows);
    if others.requests > 0 || others.bytes() > 0 {
        table.named_row(Value::from("others"), load_figures(activity, &others));
    }
    table
}

/// The largest share of the requests, the bytes or the time, in millionths. Any kind of load thus leads a table.
fn largest_share(counts: &Counts, total: &Counts) -> u128 {
    let share = |part: u64, whole: u64| u128::from(part) * 1_000_000 / u128::from(whole.max(1));
    share(counts.requests, total.requests)
        .max(share(counts.bytes(), total.bytes()))
        .max(share(counts.waits.total(), total.waits.total()))
}

fn load_figures(activity: &Activity, counts: &Counts) -> Vec<String> {
    let byte_rate = |bytes: u64| format!("{}/s", format_bytes(activity.per_second(bytes) as u64));
    vec![
        format!("{:.1}/s", activity.per_second(counts.requests)),
        byte_rate(counts.received_bytes),
        byte_rate(counts.sent_bytes),
        errors_text(counts),
        counts.quantile_micros(99).map(format_latency).unwrap_or_default(),
        longest_wait(&counts.waits),
    ]
}

/// The number of errors, and their commonest kind.
fn errors_text(counts: &Counts) -> String {
    let errors = format_number(counts.errors());
    match counts.errors_by_kind()[..] {
        [] => errors,
        [(_, kind)] => format!("{errors} {kind}"),
        [(_, kind), ..] => format!("{errors}, mostly {kind}"),
    }
}

fn request_table(records: &[RequestRecord]) -> Table {
    let mut table = Table::new(REQUEST_HEADINGS);
    for record in records.iter().take(MAX_REQUEST_ROWS) {
        let target = join_present(&[&record.bucket, &record.object], "/");
        let request = join_present(&[&record.operation, &target], " ");
        let sender = join_present(&[&record.user, &record.key, &record.address], ", ");
        let figures = vec![
            format_latency(record.waits.total()),
            format_bytes(record.received_bytes.saturating_add(record.sent_bytes)),
            if record.status == 0 { "running".to_owned() } else { record.status.to_string() },
            longest_wait(&record.waits),
        ];
        table.named_row(Value::name(&request).with_detail(&sender), figures);
    }
    table
}

fn join_present(parts: &[&str], separator: &str) -> String {
    let present: Vec<&str> = parts.iter().copied().filter(|part| !part.is_empty()).collect();
    present.join(separator)
}

fn longest_wait(waits: &Waits) -> String {
    let kinds = [
        (waits.limit_micros, "a limit"),
        (waits.client_micros, "the client"),
        (waits.metadata_micros, "metadata"),
        (waits.data_micros, "data"),
    ];
    match kinds.into_iter().max() {
        Some((micros, kind)) if micros > 0 => kind.to_owned(),
        _ => String::new(),
    }
}
