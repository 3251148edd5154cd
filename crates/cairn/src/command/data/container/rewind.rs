//! `cairn bucket rewind`.

use crate::{
    arguments::RewindArgs,
    command::common::{input, missing, timestamp::parse_past},
    daemon::shell_quote,
    failure::Exit,
    identity::now_micros,
    output::{Output, Render, printable, words},
};
use client::{Client, Error};
use jiff::Timestamp;
use model::{AccountName, Subject};
use operate::tasks::rewind;
use operator::{ClientExt, RewindReport};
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
    if let Some(key) = &args.key {
        rewind = rewind.key(key.clone());
        command += &format!(" --key {}", quote(key.as_str()));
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
            if let Some(end) = rewind::gap_end(&lost, to, args.key.is_some()) {
                refusal.message += &format!(". The gap in its history ends at {}", exact(end));
            }
            let began = began.map(|began| format!(" --began {}", exact(began))).unwrap_or_default();
            refusal.message +=
                &format!(". To rewind the rest: {command} --to {}{began} --accept-loss", exact(to));
            return Err(Error::Conflict(refusal).into());
        }
        Err(error) => {
            let (error, name) = (error.into(), &args.container);
            return Err(missing::name_container(error, client, account, name).await);
        }
    };
    output.show(&report, |report| text(report, &command, began.is_some()))?;
    let has_failed = report.has_unresolved() || report.is_key_unused();
    Ok(if report.applied && has_failed { Exit::Failure } else { Exit::Ok })
}

/// Prints how to continue before the first write, because the process may be killed.
fn progress(command: String, output: Output) -> impl Fn(&RewindReport) + Send + Sync {
    let printed = Mutex::new(Instant::now());
    move |report| {
        let mut printed = printed.lock();
        if report.applied && report.scanned == 0 {
            let to = exact(report.to);
            let began = match report.key {
                Some(_) => String::new(),
                None => format!(" --began {}", exact(report.began)),
            };
            output.note(&format!(
                "If interrupted, continue with: {command} --to {to}{began} --apply"
            ));
        } else if printed.elapsed() >= PROGRESS_INTERVAL {
            *printed = Instant::now();
            output.note(&format!("examined {}", words::format_count(report.scanned, "object")));
        }
    }
}

fn text(report: &RewindReport, command: &str, is_continued: bool) -> String {
    let title = match report.applied {
        true if report.key.is_some() && report.has_unresolved() => "Partly rewound to",
        true => "Rewound to",
        false => "Plan for a rewind to",
    };
    let limit = if report.incomplete { ", without the permanently deleted versions" } else { "" };
    let scope = match &report.key {
        Some(key) => format!(", only the changes of key {}", key.as_str()),
        None => String::new(),
    };
    let mut text = match &report.key {
        Some(key) if report.is_key_unused() => format!(
            "The key changed no object here since {}, so there is nothing to rewind. Check its ID: {}\n",
            exact(report.to),
            printable(key.as_str())
        ),
        _ => format!(
            "{title} {}{scope}{limit}:\n{}",
            exact(report.to),
            rewind::counts(report).render()
        ),
    };
    let lists = rewind::lists(report, usize::MAX).render();
    if !lists.is_empty() {
        text += &format!("\n{lists}\n");
    }
    text.extend(report.warnings.iter().map(|warning| format!("note: {warning}\n")));
    if report.restored + report.marked == 0 {
        return text + "No object changes.";
    }
    let (to, began) = (exact(report.to), exact(report.began));
    match report.applied {
        // A rewind to `began` would revert everybody's later writes too.
        true if report.key.is_some() => text.trim_end().to_owned(),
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
