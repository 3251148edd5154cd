//! Recursive transfers: `cairn object put -r` and `cairn object save -r`.
//!
//! Source and destination are compared in one pass in name order (`plan`), and the differences are transferred
//! concurrently (`run_tree`). Running the command again resumes the transfer: nothing is kept between runs except the
//! objects and the files themselves.

mod download;
mod hash;
mod markers;
mod mtime;
mod object_list;
mod stored_object;
mod target;
mod upload;
mod walk;

pub use download::run as down;
pub use upload::run as up;

use crate::{
    command::common::input,
    failure,
    output::{BatchProgress, Output, printable, words},
};
use anyhow::Context;
use futures::future::BoxFuture;
use model::{AccountName, ContainerName, ErrorKind};
use serde::Serialize;
use std::{
    ffi::OsStr,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{sync::mpsc, task::JoinSet};
use tokio_util::task::AbortOnDropHandle;

/// How many files are compared ahead of the transfers. This bounds the progress bar's lookahead.
const PLANNED_AHEAD: usize = 4096;

/// The default number of concurrent transfers. Small files spend most of their time waiting for disk syncs, which
/// concurrent transfers share.
const DEFAULT_JOBS: u16 = 8;

/// The interval between plain progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The maximum number of failures that are listed again at the end.
const MAX_LISTED_FAILURES: usize = 100;

/// The number of consecutive errors from the cluster after which the command aborts.
const MAX_CONSECUTIVE_ERRORS: u32 = 16;

/// The direction of the transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TransferDirection {
    Upload,
    Download,
}

/// The parameters of a recursive transfer.
struct TreeTransfer<'a> {
    direction: TransferDirection,
    account: &'a AccountName,
    container: &'a ContainerName,
    directory: &'a Path,
    jobs: u16,
    output: Output,
    transfers: BatchProgress,
}

/// The plan for one file.
enum PlannedFile {
    /// No transfer: the result is already known.
    Decided(FileReport),
    /// A transfer. It is skipped if the destination turns out to have the same data.
    Transfer(BoxFuture<'static, FileReport>),
}

/// The result for one file.
struct FileReport {
    object: Option<String>,
    file: Option<PathBuf>,
    outcome: FileOutcome,
}

enum FileOutcome {
    /// This many bytes were transferred.
    Transferred(u64),
    /// The destination already had the same data, of this size.
    Unchanged(u64),
    /// Skipped as not transferable, with the reason.
    Skipped(&'static str),
    Failed(anyhow::Error),
}

/// The result for one file, for `--json`.
#[derive(Serialize)]
struct FileReportView<'a> {
    object: Option<&'a str>,
    file: Option<String>,
    /// `transferred`, `skipped` or `failed`.
    outcome: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

/// The totals of a run.
#[derive(Serialize)]
struct TreeSummary<'a> {
    account: &'a str,
    container: &'a str,
    directory: String,
    transferred: u64,
    transferred_bytes: u64,
    unchanged: u64,
    unchanged_bytes: u64,
    skipped: u64,
    failed: u64,
}

/// Collects the results during a run.
struct ResultCollector<'a> {
    tree: &'a TreeTransfer<'a>,
    summary: TreeSummary<'a>,
    failures: Vec<String>,
    /// Errors from the cluster since the last successful transfer.
    consecutive_errors: u32,
}

/// Runs the transfers from `plan` concurrently and reports the results.
async fn run_tree<F>(
    tree: &TreeTransfer<'_>,
    plan: impl FnOnce(mpsc::Sender<PlannedFile>) -> F,
) -> anyhow::Result<()>
where
    F: Future<Output = anyhow::Result<()>> + Send + 'static,
{
    let (sender, mut planned) = mpsc::channel(PLANNED_AHEAD);
    let mut planning = AbortOnDropHandle::new(tokio::spawn(plan(sender)));
    let mut running = JoinSet::new();
    let mut collector = ResultCollector::new(tree);
    let mut progress_timer = tokio::time::interval(PROGRESS_INTERVAL);
    progress_timer.tick().await;
    let mut all_planned = false;
    let outcome = loop {
        let has_slot = !all_planned && running.len() < usize::from(tree.jobs);
        let recorded = tokio::select! {
            next = planned.recv(), if has_slot => match next {
                Some(PlannedFile::Decided(report)) => collector.record(report),
                Some(PlannedFile::Transfer(work)) => {
                    running.spawn(work);
                    Ok(())
                }
                None => {
                    all_planned = true;
                    (&mut planning).await.context("the task that compares files and objects failed").flatten()
                }
            },
            Some(joined) = running.join_next() => match joined {
                Ok(report) => collector.record(report),
                Err(error) => Err(anyhow::Error::new(error).context("a transfer task failed")),
            },
            _ = progress_timer.tick() => {
                tree.transfers.print_line();
                Ok(())
            }
        };
        if recorded.is_err() {
            break recorded;
        }
        if all_planned && running.is_empty() {
            break Ok(());
        }
    };
    // Cancel the running transfers before printing the summary.
    running.shutdown().await;
    collector.close(outcome)
}

impl<'a> ResultCollector<'a> {
    fn new(tree: &'a TreeTransfer<'a>) -> Self {
        let summary = TreeSummary {
            account: tree.account.as_str(),
            container: tree.container.as_str(),
            directory: tree.directory.display().to_string(),
            transferred: 0,
            transferred_bytes: 0,
            unchanged: 0,
            unchanged_bytes: 0,
            skipped: 0,
            failed: 0,
        };
        Self { tree, summary, failures: Vec::new(), consecutive_errors: 0 }
    }

    /// Records one file's result. Returns an error if continuing is pointless.
    fn record(&mut self, report: FileReport) -> anyhow::Result<()> {
        let name = report.name(self.tree.direction);
        let line = |outcome, bytes, reason| FileReportView {
            object: report.object.as_deref(),
            file: report.file.as_ref().map(|file| file.display().to_string()),
            outcome,
            bytes,
            reason,
        };
        let summary = &mut self.summary;
        match &report.outcome {
            FileOutcome::Transferred(bytes) => {
                summary.transferred += 1;
                summary.transferred_bytes += bytes;
                self.consecutive_errors = 0;
                self.print_json(&line("transferred", Some(*bytes), None))
            }
            FileOutcome::Unchanged(bytes) => {
                summary.unchanged += 1;
                summary.unchanged_bytes += bytes;
                Ok(())
            }
            FileOutcome::Skipped(why) => {
                summary.skipped += 1;
                self.tree.transfers.note(&format!("skipped {name}: {why}"));
                self.print_json(&line("skipped", None, Some((*why).to_owned())))
            }
            FileOutcome::Failed(error) => {
                summary.failed += 1;
                let why = failure::chain(error);
                self.tree.transfers.note(&format!("failed {name}: {why}"));
                if self.failures.len() < MAX_LISTED_FAILURES {
                    self.failures.push(format!("{name}: {why}"));
                }
                self.print_json(&line("failed", None, Some(why)))?;
                match report.outcome {
                    FileOutcome::Failed(error) => self.check_abort(error),
                    _ => Ok(()),
                }
            }
        }
    }

    /// Prints a line if `--json` is set.
    fn print_json(&self, line: &FileReportView<'_>) -> anyhow::Result<()> {
        if self.tree.output.json {
            self.tree.output.show(line, |_| String::new())?;
        }
        Ok(())
    }

    /// Decides after a failure whether to continue with the next file.
    fn check_abort(&mut self, error: anyhow::Error) -> anyhow::Result<()> {
        let Some(client_error) = error.downcast_ref::<client::Error>() else { return Ok(()) };
        match client_error.kind() {
            ErrorKind::Denied | ErrorKind::Unauthenticated => return Err(error),
            _ if matches!(client_error, client::Error::NoSuchContainer(_)) => return Err(error),
            ErrorKind::Unavailable | ErrorKind::Indeterminate | ErrorKind::Exhausted => {}
            _ => return Ok(()),
        }
        self.consecutive_errors += 1;
        if self.consecutive_errors < MAX_CONSECUTIVE_ERRORS {
            return Ok(());
        }
        Err(error.context("giving up after repeated errors; run the same command again to resume"))
    }

    /// Prints the summary.
    fn close(self, outcome: anyhow::Result<()>) -> anyhow::Result<()> {
        let Self { tree, summary, failures, .. } = self;
        tree.transfers.finish();
        tree.output.show(&summary, |summary| summary.text(tree.direction))?;
        outcome?;
        if summary.failed == 0 {
            return Ok(());
        }
        let total = summary.transferred + summary.unchanged + summary.failed;
        let more = match summary.failed.saturating_sub(failures.len() as u64) {
            0 => String::new(),
            more => format!("\n  and {more} more"),
        };
        let verb = match tree.direction {
            TransferDirection::Upload => "stored",
            TransferDirection::Download => "saved",
        };
        let failures: Vec<_> = failures.iter().map(|failure| printable(failure)).collect();
        anyhow::bail!(failure::BatchError(format!(
            "{} of {} not {verb}:\n  {}{more}",
            summary.failed,
            words::format_count(total, "file"),
            failures.join("\n  "),
        )))
    }
}

impl FileReport {
    /// The name to display: that of the source.
    fn name(&self, direction: TransferDirection) -> String {
        let file = || self.file.as_ref().map(|file| file.display().to_string());
        let object = || self.object.clone();
        let name = match direction {
            TransferDirection::Upload => file().or_else(object),
            TransferDirection::Download => object().or_else(file),
        };
        printable(&name.unwrap_or_default())
    }
}

impl TreeSummary<'_> {
    fn text(&self, direction: TransferDirection) -> String {
        let files_and_bytes = |files, bytes| {
            format!("{} ({})", words::format_count(files, "file"), words::format_bytes(bytes))
        };
        let transferred_text = files_and_bytes(self.transferred, self.transferred_bytes);
        let container = printable(self.container);
        let mut text = match direction {
            TransferDirection::Upload => format!("stored {transferred_text} in {container}"),
            TransferDirection::Download => {
                format!("saved {transferred_text} into {}", printable(&self.directory))
            }
        };
        if self.unchanged > 0 {
            let bytes = words::format_bytes(self.unchanged_bytes);
            text.push_str(&format!("; {} unchanged ({bytes})", self.unchanged));
        }
        for (number, verb) in [(self.skipped, "skipped"), (self.failed, "failed")] {
            if number > 0 {
                text.push_str(&format!("; {number} {verb}"));
            }
        }
        text
    }
}

/// The prefix of all object names of a tree: empty, or ending in a slash.
fn prefix(argument: Option<&OsStr>) -> anyhow::Result<String> {
    let prefix =
        argument.map(|argument| input::text(argument, "the prefix")).transpose()?.unwrap_or("");
    Ok(if prefix.is_empty() || prefix.ends_with('/') {
        prefix.to_owned()
    } else {
        format!("{prefix}/")
    })
}

/// Runs blocking disk I/O on the blocking thread pool.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> anyhow::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    tokio::task::spawn_blocking(work).await.context("a file I/O task failed")?
}
