//! `cairn trace`.

use super::selected_account;
use crate::{
    arguments::{StatusRange, TraceCommand},
    command::common::session,
    output::{
        Output, printable,
        time::rfc3339_micros,
        words::{format_bytes, format_count},
    },
};
use model::{
    AccountName,
    activity::{RequestRecord, TraceBatch, TraceFilter},
};
use operate::tasks::activity;
use operator::ClientExt;
use serde_json::{Value, json};
use std::{io, num::NonZeroUsize};

pub async fn run(command: TraceCommand, output: Output) -> anyhow::Result<()> {
    let client = session::open(&command.scope.access, output).await?;
    let filter = filter(&command, selected_account(&command.scope, &client).await?);
    let start = format!("tracing {}; press Ctrl-C to stop", activity::scope(&filter.account));
    let mut trace = client.cluster().trace(filter);
    let mut batch = trace.next_batch().await?;
    notify(output, &json!({"started": true}), &start)?;

    let mut remaining = command.count.map_or(usize::MAX, NonZeroUsize::get);
    let mut missing_nodes = Vec::new();
    loop {
        report_gaps(output, &batch, &missing_nodes)?;
        batch.requests.truncate(remaining);
        match output.stream(&batch.requests, line).await {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(()),
            result => result?,
        }
        remaining -= batch.requests.len();
        if remaining == 0 {
            return Ok(());
        }
        missing_nodes = batch.missing_nodes;
        batch = trace.next_batch().await?;
    }
}

fn filter(command: &TraceCommand, account: Option<AccountName>) -> TraceFilter {
    fn text(value: Option<impl ToString>) -> String {
        value.map(|value| value.to_string()).unwrap_or_default()
    }
    let status = if command.errors { Some(StatusRange::ERRORS) } else { command.status };
    let min_micros = command.slower_than.map_or(0, |time| time.0.as_micros());
    TraceFilter {
        account: text(account),
        bucket: text(command.bucket.as_ref()),
        prefix: text(command.prefix.as_ref()),
        user: text(command.user.as_ref()),
        key: text(command.key.as_ref()),
        address: text(command.address.map(|address| address.to_canonical())),
        min_status: status.map_or(0, |status| status.min),
        max_status: status.map_or(0, |status| status.max),
        min_micros: min_micros.try_into().unwrap_or(u64::MAX),
    }
}

fn report_gaps(output: Output, batch: &TraceBatch, missing_before: &[String]) -> io::Result<()> {
    if batch.dropped > 0 {
        let requests = format_count(batch.dropped, "request");
        let text = format!("the trace fell behind and dropped {requests}: add a filter");
        notify(output, &json!({"dropped": batch.dropped}), &text)?;
    }
    if batch.missing_nodes != missing_before {
        let text = match batch.missing_nodes.join(", ").as_str() {
            "" => "the trace covers all metadata nodes again".to_owned(),
            nodes => format!("the trace may lack the requests that are reported to {nodes}"),
        };
        notify(output, &json!({"missing_nodes": batch.missing_nodes}), &text)?;
    }
    Ok(())
}

/// Unlike a note, also prints with `--json`: a script must learn of gaps too.
fn notify(output: Output, json: &Value, text: &str) -> io::Result<()> {
    if output.json {
        return output.show_on_stderr(json);
    }
    output.note(&printable(text));
    Ok(())
}

/// The object's name comes last, so that it cannot pass for another field.
fn line(record: &RequestRecord) -> String {
    let outcome = format!("{} {}", record.status, record.error);
    format!(
        "{}  {}  {:>6} {:<8}  in {:>8}  out {:>8}  {}  {}  {} {}  {}",
        rfc3339_micros(record.started),
        outcome.trim_end(),
        activity::duration(record.waits.total()),
        activity::longest_wait(&record.waits).unwrap_or("-"),
        format_bytes(record.received_bytes),
        format_bytes(record.sent_bytes),
        or_dash(&record.address),
        caller(&record.user, &record.key),
        record.protocol,
        record.operation,
        or_dash(&activity::resource(record)),
    )
}

fn caller(user: &str, key: &str) -> String {
    match (user, key) {
        ("", _) => "(anonymous)".to_owned(),
        (_, "") => user.to_owned(),
        _ => format!("{user} {key}"),
    }
}

fn or_dash(text: &str) -> &str {
    if text.is_empty() { "-" } else { text }
}
