//! Runs the import of MinIO's drives during a start, and reports on it in the status.
//!
//! The public ports answer 503 meanwhile. The import writes through a second gateway on a loopback port.

use crate::{
    command::import::{Printer, drives_config},
    daemon::{declared::store_report, gateway_tasks::handlers},
    failure::chain,
    minio::takeover::{ChangeFinder, MinioSource, Record, Records, Takeover, as_words},
};
use anyhow::Result;
use client::Client;
use diagnosis::{
    declarations::REPORT_LIFETIME,
    takeover::{REPORT_KEY, changed_lines, files_lines, unfinished_lines},
};
use gateway::{Gateway, ListenerKind};
use model::{DEFAULT_ACCOUNT, ErrorKind};
use std::{cell::RefCell, net::Ipv4Addr, time::Duration};
use tokio::{
    net::TcpListener,
    task::spawn_blocking,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

/// How often the record and MinIO's files are looked at.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a comparison of MinIO's files, as a multiple of its duration.
const PAUSE_FACTOR: u32 = 10;

/// With more differences than this, the advice accepts them all at once.
const MAX_NAMED_IDS: usize = 20;

/// Returns when the takeover is finished, by this start or by an operator's `cairn import`.
pub async fn run(
    records: &Records,
    source: &MinioSource,
    client: &Client,
    gateway: Gateway,
    has_external_secret: bool,
) -> Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let url = format!("http://{}", listener.local_addr()?);
    let stop = CancellationToken::new();
    let stopped = Box::pin(stop.clone().cancelled_owned());
    let _stop_at_the_end = stop.drop_guard();
    let api = ListenerKind::S3;
    tokio::spawn(gateway::serve_tcp(
        gateway,
        api,
        handlers(api),
        listener,
        stopped,
        Duration::ZERO,
    ));
    let root = source.root.as_ref().map(|key| key.key_id.clone());
    records.write(&Record::Unfinished { gateway: Some(url.clone()), root })?;

    tracing::warn!(
        "taking over MinIO's data: clients get 503 until all is copied, and MinIO's files stay as they are"
    );
    Box::pin(copy(records, source, client, url, has_external_secret)).await?;
    while !matches!(records.read()?, Some(Record::Finished(_))) {
        sleep(POLL_INTERVAL).await;
    }
    tracing::warn!(
        "the takeover is finished. Going back to MinIO would lose all writes, deletions and revoked keys from now on"
    );
    Ok(())
}

/// Finishes the takeover, or logs what the operator must do.
async fn copy(
    records: &Records,
    source: &MinioSource,
    client: &Client,
    gateway: String,
    has_external_secret: bool,
) -> Result<()> {
    let drives = &source.drives;
    for cause in &drives.left_out {
        tracing::warn!("a drive of MinIO is left out: {cause}");
    }
    let config = drives_config(source, gateway, DEFAULT_ACCOUNT.parse()?);
    let printer = RefCell::new(Printer::for_log(&config, &records.directories));
    let result = import::run(client, &config, &|event| printer.borrow_mut().print(event)).await;
    let mut printer = printer.into_inner();
    printer.finish(result.is_ok());
    let command = format!("cairn import {} --users --finish", as_words(&records.directories));
    let (cause, command) = match (result, &printer.estimate) {
        (Ok(()), Some(estimate)) if !printer.differs => {
            if !has_external_secret && estimate.buckets.iter().any(|it| it.survey.has_encrypted) {
                tracing::warn!(
                    "MinIO's key was outside the disks, but Cairn's secret is on them: to keep it elsewhere, write it \
                     to a file with `cairn secret export DIR/_cairn/secret --out FILE`, and name that file in \
                     CAIRN_SECRET_FILE"
                );
            }
            return records.finish(estimate, &printer.incomplete);
        }
        (Err(error), Some(estimate)) if error.kind == ErrorKind::Exhausted && !estimate.fits() => {
            tracing::error!("the takeover waits: {error}. Follow the steps above");
            return Ok(());
        }
        // A bucket that Cairn refuses, such as one with a reserved name, is a difference.
        (Err(error), _)
            if error.kind != ErrorKind::Invalid || printer.unaccepted_ids.is_empty() =>
        {
            (format!("{error}. Remove the cause, and restart the server or run"), command)
        }
        _ => {
            let acceptance = match &printer.unaccepted_ids {
                ids if ids.len() > MAX_NAMED_IDS => "--accept-differences".to_owned(),
                ids => format!("--accept {}", ids.join(",")),
            };
            let cause = "the copy has the differences above. Remove their causes and restart the \
                         server, or accept them with";
            (cause.to_owned(), format!("{command} {acceptance}"))
        }
    };
    tracing::error!("the takeover waits: {cause} `{command}`");
    Ok(())
}

/// Watches MinIO's files and reports on them, until they are gone. Never returns.
pub async fn report(takeover: Option<&Takeover>, client: &Client) -> anyhow::Error {
    if let Some(Takeover { records, changes, .. }) = takeover {
        let change = RefCell::new(None);
        tokio::select! {
            () = watch(changes.clone(), &change) => {}
            () = publish(records, &change, client) => {}
        }
    }
    std::future::pending().await
}

/// Keeps in `change` what a MinIO that still runs has changed.
async fn watch(mut finder: ChangeFinder, change: &RefCell<Option<String>>) {
    loop {
        let began = Instant::now();
        let found;
        (found, finder) = match spawn_blocking(move || (finder.find(), finder)).await {
            Ok(outcome) => outcome,
            Err(_) => return,
        };
        match found {
            Ok(found) if found == *change.borrow() => {}
            Ok(found) => {
                if let Some(found) = &found {
                    tracing::error!(
                        "MinIO has run since the takeover, and {found}: stop MinIO, and see `cairn status`"
                    );
                }
                change.replace(found);
            }
            Err(error) => tracing::debug!(error = chain(&error), "cannot watch MinIO's files"),
        }
        sleep(POLL_INTERVAL.max(began.elapsed() * PAUSE_FACTOR)).await;
    }
}

/// Keeps the report for `cairn status` current, and returns when there is nothing more to report.
async fn publish(records: &Records, change: &RefCell<Option<String>>, client: &Client) {
    let mut published: Option<(Vec<String>, Instant)> = None;
    while published.as_ref().is_none_or(|(lines, _)| !lines.is_empty()) {
        let change = change.borrow().clone();
        let lines = match records.read() {
            _ if let Some(change) = change => Some(changed_lines(&change)),
            Ok(Some(Record::Finished(finished))) => {
                let files = records.remaining_files(&finished);
                files.map(|(bytes, script)| files_lines(bytes, &script.to_string_lossy()))
            }
            Ok(Some(Record::Unfinished { .. })) => Some(unfinished_lines()),
            Ok(None) | Err(_) => None,
        };
        let lines = lines.unwrap_or_default();
        let is_current = |(old, at): &(Vec<String>, Instant)| {
            *old == lines && at.elapsed() < REPORT_LIFETIME / 3
        };
        if !published.as_ref().is_some_and(is_current) {
            match Box::pin(store_report(client, REPORT_KEY.to_owned(), &lines)).await {
                Ok(()) => published = Some((lines, Instant::now())),
                Err(error) => {
                    tracing::debug!(error = chain(&error), "cannot report on the takeover")
                }
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}
