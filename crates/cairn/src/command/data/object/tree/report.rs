//! The results of a recursive transfer: what is printed, when the run gives up, and its exit code.

use super::{TransferDirection, Tree};
use crate::{
    failure::{self, BatchError, RefusalError},
    output::{printable, words},
};
use model::ErrorKind;
use parking_lot::Mutex;
use serde::Serialize;
use std::{collections::BTreeMap, path::PathBuf};

/// The maximum number of files left out that are listed again at the end.
const MAX_LISTED_FAILURES: usize = 100;

/// The number of consecutive errors from the cluster after which the command aborts.
const MAX_CONSECUTIVE_ERRORS: u32 = 16;

/// The result for one file.
pub struct FileReport {
    pub object: Option<String>,
    pub file: Option<PathBuf>,
    pub outcome: FileOutcome,
}

pub enum FileOutcome {
    /// This many bytes were transferred.
    Transferred(u64),
    /// The destination already had the same data, of this size.
    Unchanged(u64),
    /// Deleted at the destination.
    Deleted,
    /// Not transferable, with the reason.
    Skipped(&'static str),
    Failed(anyhow::Error),
}

/// What files lost although their data arrived: for each warning, the first name and the number of others.
#[derive(Default)]
pub struct Caveats(Mutex<BTreeMap<&'static str, (String, u64)>>);

impl Caveats {
    pub fn add(&self, caveat: &'static str, name: &str) {
        let mut caveats = self.0.lock();
        let entry = caveats.entry(caveat).and_modify(|(_, others)| *others += 1);
        entry.or_insert_with(|| (printable(name), 0));
    }

    fn warnings(&self) -> Vec<String> {
        let caveats = self.0.lock();
        let warnings = caveats.iter().map(|(caveat, (name, others))| match *others {
            0 => format!("{name}: {caveat}"),
            others => format!("{name} and {others} more: {caveat}"),
        });
        warnings.collect()
    }
}

/// The result for one file, for `--json`.
#[derive(Serialize)]
struct FileReportView<'a> {
    object: Option<&'a str>,
    file: Option<String>,
    /// `transferred`, `deleted`, `skipped` or `failed`.
    outcome: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

/// The totals of a run.
#[derive(Serialize, Default)]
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
    deleted: u64,
    dry_run: bool,
}

/// Collects the results during a run.
pub struct ResultCollector<'a> {
    tree: &'a Tree,
    summary: TreeSummary<'a>,
    /// The first files that were left out, with the reasons.
    left_out: Vec<String>,
    denied: u64,
    /// Why `--delete` deleted nothing.
    withheld_deletion: Option<String>,
    /// Errors from the cluster since the last successful transfer.
    consecutive_errors: u32,
}

impl<'a> ResultCollector<'a> {
    pub fn new(tree: &'a Tree) -> Self {
        let summary = TreeSummary {
            account: tree.account.as_str(),
            container: tree.container.as_str(),
            directory: tree.directory.display().to_string(),
            dry_run: tree.dry_run,
            ..TreeSummary::default()
        };
        Self {
            tree,
            summary,
            left_out: Vec::new(),
            denied: 0,
            withheld_deletion: None,
            consecutive_errors: 0,
        }
    }

    pub fn has_failures(&self) -> bool {
        self.summary.failed > 0
    }

    /// Records why `--delete` deletes nothing. That fails the command.
    pub fn withhold_deletion(&mut self, reason: &str) {
        self.withheld_deletion = Some(printable(reason));
    }

    /// Records one file's result. Returns an error if continuing is pointless.
    pub fn record(&mut self, report: FileReport) -> anyhow::Result<()> {
        let (outcome, bytes, reason) = match &report.outcome {
            FileOutcome::Unchanged(bytes) => {
                self.summary.unchanged += 1;
                self.summary.unchanged_bytes += bytes;
                return Ok(());
            }
            FileOutcome::Transferred(bytes) => {
                self.summary.transferred += 1;
                self.summary.transferred_bytes += bytes;
                self.consecutive_errors = 0;
                ("transferred", Some(*bytes), None)
            }
            FileOutcome::Deleted => {
                self.summary.deleted += 1;
                ("deleted", None, None)
            }
            FileOutcome::Skipped(why) => {
                self.summary.skipped += 1;
                ("skipped", None, Some((*why).to_owned()))
            }
            FileOutcome::Failed(error) => {
                self.summary.failed += 1;
                ("failed", None, Some(failure::chain(error)))
            }
        };
        let name = report.name(self.tree.direction);
        if let Some(why) = &reason {
            self.tree.transfers.note(&format!("{outcome} {name}: {why}"));
            if self.left_out.len() < MAX_LISTED_FAILURES {
                self.left_out.push(printable(&format!("{name}: {why}")));
            }
        }
        let file = report.file.as_ref().map(|file| file.display().to_string());
        let view =
            FileReportView { object: report.object.as_deref(), file, outcome, bytes, reason };
        let text = match report.outcome {
            _ if !self.tree.dry_run => String::new(),
            FileOutcome::Transferred(_) => format!("would {} {name}", self.tree.direction.verb()),
            FileOutcome::Deleted => format!("would delete {name}"),
            _ => String::new(),
        };
        self.tree.output.show(&view, |_| text)?;
        match report.outcome {
            FileOutcome::Failed(error) => self.check_abort(error),
            _ => Ok(()),
        }
    }

    /// Decides after a failure whether to continue with the next file. A policy may deny any number of adjacent names
    /// and allow the next, so denials never end the run.
    fn check_abort(&mut self, error: anyhow::Error) -> anyhow::Result<()> {
        if error.chain().find_map(failure::kind_of) == Some(ErrorKind::Denied) {
            self.denied += 1;
        }
        let Some(client_error) = error.downcast_ref::<client::Error>() else { return Ok(()) };
        match client_error.kind() {
            ErrorKind::Unauthenticated => return Err(error),
            _ if client_error.is_suspended() => return Err(error),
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

    /// Prints the summary. Fails if anything was left out.
    pub fn close(self, outcome: anyhow::Result<()>) -> anyhow::Result<()> {
        let Self { tree, summary, left_out, denied, withheld_deletion, .. } = self;
        tree.transfers.finish();
        tree.caveats.warnings().iter().for_each(|warning| tree.output.warning(warning));
        tree.output.show(&summary, |summary| summary.text(tree.direction))?;
        outcome?;
        let mut lines = Vec::new();
        let missing = summary.failed + summary.skipped;
        if missing > 0 {
            let total = summary.transferred + summary.unchanged + summary.deleted + missing;
            let (total, verb) = (words::format_count(total, "file"), tree.direction.participle());
            let or_deleted = if tree.delete { " or deleted" } else { "" };
            lines.push(format!("{missing} of {total} not {verb}{or_deleted}:"));
            lines.extend(left_out.iter().map(|line| format!("  {line}")));
            if missing > left_out.len() as u64 {
                lines.push(format!("  and {} more", missing - left_out.len() as u64));
            }
        }
        if summary.skipped > 0 {
            lines.push("to leave files out without an error, pass --exclude PATTERN".to_owned());
        }
        let amount = if summary.deleted == 0 { "nothing" } else { "nothing else" };
        lines.extend(withheld_deletion.map(|reason| format!("{amount} was deleted: {reason}")));
        if lines.is_empty() {
            return Ok(());
        }
        let text = lines.join("\n");
        if denied > 0 && denied == summary.failed {
            return Err(RefusalError { kind: Some(ErrorKind::Denied), text }.into());
        }
        Err(BatchError(text).into())
    }
}

impl TransferDirection {
    fn verb(self) -> &'static str {
        match self {
            Self::Upload => "store",
            Self::Download => "save",
        }
    }

    fn participle(self) -> &'static str {
        match self {
            Self::Upload => "stored",
            Self::Download => "saved",
        }
    }
}

impl FileReport {
    /// The name to display: that of the source, if there is one.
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
        let files = words::format_count(self.transferred, "file");
        let bytes = words::format_bytes(self.transferred_bytes);
        let (verb, deleted) = match self.dry_run {
            true => (format!("would {}", direction.verb()), "to delete"),
            false => (direction.participle().to_owned(), "deleted"),
        };
        let place = match direction {
            TransferDirection::Upload => format!("in {}", printable(self.container)),
            TransferDirection::Download => format!("into {}", printable(&self.directory)),
        };
        let mut text = format!("{verb} {files} ({bytes}) {place}");
        if self.unchanged > 0 {
            let bytes = words::format_bytes(self.unchanged_bytes);
            text.push_str(&format!("; {} unchanged ({bytes})", self.unchanged));
        }
        let others = [(self.deleted, deleted), (self.skipped, "skipped"), (self.failed, "failed")];
        for (number, verb) in others {
            if number > 0 {
                text.push_str(&format!("; {number} {verb}"));
            }
        }
        text
    }
}
