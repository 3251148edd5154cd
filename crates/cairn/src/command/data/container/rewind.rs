//! `cairn bucket rewind`.

use crate::{
    arguments::RewindArgs,
    command::common::{input, session, timestamp::parse_past},
    daemon::shell_quote,
    failure::Exit,
    identity::now_micros,
    output::{Output, printable, words},
};
use client::{Client, Error, RewindReport};
use jiff::Timestamp;
use model::{AccountName, Subject};
use parking_lot::Mutex;
use std::time::{Duration, Instant};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

pub async fn run(
    client: &Client,
    account: &AccountName,
    args: RewindArgs,
    output: Output,
) -> anyhow::Result<Exit> {
    let (container, now) = (input::container(&args.container)?, now_micros(client));
    let to = parse_past(&args.to, now, output)?;
    let mut rewind = client.rewind_container(account, &container, to);
    let quote = |text: &str| printable(&shell_quote(text.as_ref()));
    let mut command =
        format!("cairn bucket rewind {} -a {}", quote(container.as_str()), quote(account.as_str()));
    if let Some(prefix) = &args.prefix {
        rewind = rewind.prefix(prefix);
        command += &format!(" --prefix {}", quote(prefix));
    }
    let began = args.began.as_ref().map(|began| parse_past(began, now, output)).transpose()?;
    if let Some(began) = began {
        rewind = rewind.began(began);
    }
    if args.accept_loss {
        rewind = rewind.accept_loss();
        command += " --accept-loss";
    }
    if args.apply {
        rewind = rewind.apply();
    }
    let report = match rewind.on_progress(progress(command.clone(), output)).await {
        Ok(report) => report,
        Err(Error::Conflict(mut refusal)) if refusal.subject == Subject::Object => {
            let lost = client.lost_history(account, &container).await.unwrap_or_default();
            if let Some(period) = lost.iter().find(|period| period.contains(&to)) {
                refusal.message +=
                    &format!(". The gap in its history ends at {}", exact(period.end));
            }
            let began = began.map(|began| format!(" --began {}", exact(began))).unwrap_or_default();
            refusal.message +=
                &format!(". To rewind the rest: {command} --to {}{began} --accept-loss", exact(to));
            return Err(Error::Conflict(refusal).into());
        }
        Err(error) => {
            let (error, name) = (error.into(), &args.container);
            return Err(session::name_missing_container(error, client, account, name).await);
        }
    };
    output.show(&report, |report| text(report, &command, began.is_some()))?;
    Ok(if report.applied && report.failed > 0 { Exit::Failure } else { Exit::Ok })
}

/// Prints how to continue before the first write, because the process may be killed.
fn progress(command: String, output: Output) -> impl Fn(&RewindReport) + Send + Sync {
    let printed = Mutex::new(Instant::now());
    move |report| {
        let mut printed = printed.lock();
        if report.applied && report.scanned == 0 {
            let (to, began) = (exact(report.to), exact(report.began));
            output.note(&format!(
                "If interrupted, continue with: {command} --to {to} --began {began} --apply"
            ));
        } else if printed.elapsed() >= PROGRESS_INTERVAL {
            *printed = Instant::now();
            output.note(&format!("examined {}", words::format_count(report.scanned, "object")));
        }
    }
}

fn text(report: &RewindReport, command: &str, is_continued: bool) -> String {
    let title = if report.applied { "Rewound to" } else { "Plan for a rewind to" };
    let limit = if report.incomplete { ", without the permanently deleted versions" } else { "" };
    let mut text = format!("{title} {}{limit}:\n", exact(report.to));
    let bytes = format!(", {}", words::format_bytes(report.restored_bytes));
    let rows = [
        ("earlier version", report.restored, bytes.as_str()),
        ("delete marker", report.marked, ""),
        ("unchanged", report.unchanged, ""),
        ("skipped", report.skipped, ", written after the rewind began"),
        ("cannot be rewound", report.failed, ""),
    ];
    for (label, count, detail) in rows.into_iter().filter(|row| row.1 > 0) {
        text += &format!("  {label:19}{}{detail}\n", words::format_count(count, "object"));
    }
    for failure in &report.failures {
        let (object, reason) = (printable(failure.object.as_str()), printable(&failure.reason));
        text += &format!("    {object}: {reason}\n");
    }
    text.extend(report.warnings.iter().map(|warning| format!("note: {warning}\n")));
    if report.restored + report.marked == 0 {
        return text + "No object changes.";
    }
    let (to, began) = (exact(report.to), exact(report.began));
    match report.applied {
        true => format!("{text}Undo: {command} --to {began} --apply"),
        false if is_continued => {
            format!("{text}Apply: {command} --to {to} --began {began} --apply")
        }
        false => format!("{text}Apply: {command} --to {to} --apply"),
    }
}

/// A time with its fraction of a second.
fn exact(micros: u64) -> Timestamp {
    Timestamp::from_microsecond(micros as i64).unwrap_or(Timestamp::MAX)
}
