//! The fields of a request as text. The output escapes them.

use crate::output::time::format_duration;
use model::activity::{RequestRecord, Waits};

pub fn duration(micros: u64) -> String {
    match micros {
        0..10_000 => format!("{:.1}ms", micros as f64 / 1e3),
        10_000..1_000_000 => format!("{}ms", micros / 1000),
        1_000_000..60_000_000 => format!("{:.1}s", micros as f64 / 1e6),
        _ => format_duration(micros / 1_000_000),
    }
}

pub fn scope(account: &str) -> String {
    if account.is_empty() { "the cluster".to_owned() } else { format!("account {account}") }
}

pub fn caller(user: &str, key: &str) -> String {
    match (user, key) {
        ("", _) => "(anonymous)".to_owned(),
        (_, "") => user.to_owned(),
        _ => format!("{user} {key}"),
    }
}

pub fn or_dash(text: &str) -> String {
    if text.is_empty() { "-" } else { text }.to_owned()
}

pub fn resource(record: &RequestRecord) -> String {
    if record.object.is_empty() {
        return or_dash(&record.bucket);
    }
    format!("{}/{}", record.bucket, record.object)
}

pub fn longest_wait(waits: &Waits) -> &'static str {
    let named = [
        ("limit", waits.limit_micros),
        ("client", waits.client_micros),
        ("metadata", waits.metadata_micros),
        ("data", waits.data_micros),
    ];
    match named.into_iter().max_by_key(|(_, micros)| *micros) {
        Some((name, 1..)) => name,
        _ => "-",
    }
}
