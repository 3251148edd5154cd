//! The results of transfers, moves and deletions: what is printed, when a command gives up, and its exit code.
//!
//! Whatever is left out is named once, when that happens, and fails the command. It stops no other name.

mod change;
mod totals;

pub use change::{Change, LocalNames, Verb, url};
pub use totals::TreeNames;

use crate::{
    failure::{self, BatchError, RefusalError},
    output::{BatchProgress, Output, printable, words},
};
use model::ErrorKind;
use std::{
    io,
    time::{Duration, Instant},
};
use totals::Totals;

/// The interval between plain progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The number of consecutive errors from the cluster after which a command gives up.
const MAX_CONSECUTIVE_ERRORS: u32 = 16;

/// What has happened to an entry of a folder, unless it has failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Changed,
    /// There was nothing to do.
    Unchanged,
    /// It cannot be transferred, for this reason.
    Skipped(&'static str),
}

/// Collects the results for the entries of a folder.
pub struct FolderReport {
    verb: Verb,
    output: Output,
    pub progress: BatchProgress,
    totals: Totals,
    denied: u64,
    has_failed_deletion: bool,
    /// Why `--delete` deleted nothing.
    withheld_deletion: Option<String>,
    /// Errors from the cluster since the last change.
    consecutive_errors: u32,
    last_progress_line: Instant,
}

impl FolderReport {
    pub fn new(verb: Verb, dry_run: bool, output: Output) -> Self {
        Self {
            verb,
            output,
            // A dry run prints a line for each entry, which a bar would garble.
            progress: BatchProgress::new(Output { json: output.json || dry_run }),
            totals: Totals { dry_run, ..Totals::default() },
            denied: 0,
            has_failed_deletion: false,
            withheld_deletion: None,
            consecutive_errors: 0,
            last_progress_line: Instant::now(),
        }
    }

    pub fn with_tree_names(mut self, names: TreeNames) -> Self {
        self.totals.tree = Some(names);
        self
    }

    pub fn is_dry_run(&self) -> bool {
        self.totals.dry_run
    }

    pub fn is_empty(&self) -> bool {
        self.totals.all() == 0
    }

    pub fn has_failures(&self) -> bool {
        self.totals.failed > 0
    }

    /// Records why `--delete` deletes nothing. That fails the command.
    pub fn withhold_deletion(&mut self, reason: &str) {
        self.withheld_deletion = Some(printable(reason));
    }

    /// Prints a line of progress, if there is no bar and one is due.
    pub fn show_progress(&mut self) {
        if self.last_progress_line.elapsed() >= PROGRESS_INTERVAL {
            self.last_progress_line = Instant::now();
            self.progress.print_line();
        }
    }

    /// Records the result for an entry of this size. Returns an error if continuing is pointless.
    pub fn record(
        &mut self,
        change: Change,
        bytes: u64,
        result: anyhow::Result<Outcome>,
    ) -> anyhow::Result<()> {
        self.show_progress();
        match result {
            Ok(Outcome::Changed) => self.record_change(change, bytes)?,
            Ok(Outcome::Unchanged) => {
                self.totals.unchanged += 1;
                self.totals.unchanged_bytes += bytes;
            }
            Ok(Outcome::Skipped(reason)) => {
                self.totals.skipped += 1;
                self.name_left_out(change, "skipped", reason.to_owned())?;
            }
            Err(error) => {
                self.totals.failed += 1;
                self.has_failed_deletion |= change.verb == Verb::Delete;
                self.name_left_out(change, "failed", failure::chain(&error))?;
                self.check_abort(error)?;
            }
        }
        Ok(())
    }

    fn record_change(&mut self, mut change: Change, bytes: u64) -> io::Result<()> {
        self.consecutive_errors = 0;
        if change.verb == Verb::Delete {
            self.totals.deleted += 1;
            self.totals.deleted_bytes += bytes;
        } else {
            self.totals.transferred += 1;
            self.totals.transferred_bytes += bytes;
            change = change.with_bytes(bytes);
        }
        if self.output.json || self.is_dry_run() {
            change.show(self.output)?;
        }
        Ok(())
    }

    fn name_left_out(
        &self,
        change: Change,
        outcome: &'static str,
        reason: String,
    ) -> io::Result<()> {
        if self.output.json {
            return change.left_out(outcome, reason).show(self.output);
        }
        let note = format!("{outcome} {}: {reason}", change.source);
        if self.is_dry_run() {
            self.output.note(&printable(&note));
        } else {
            self.progress.note(&note);
        }
        Ok(())
    }

    /// Decides after a failure whether to continue with the next entry. A policy may deny any number of adjacent names
    /// and allow the next, so denials never end the run.
    fn check_abort(&mut self, error: anyhow::Error) -> anyhow::Result<()> {
        if error.chain().find_map(failure::kind_of) == Some(ErrorKind::Denied) {
            self.denied += 1;
        }
        let Some(cause) = error.downcast_ref::<client::Error>() else { return Ok(()) };
        match cause.kind() {
            ErrorKind::Unauthenticated => return Err(error),
            _ if cause.is_suspended() => return Err(error),
            _ if matches!(cause, client::Error::NoSuchContainer(_)) => return Err(error),
            ErrorKind::Unavailable | ErrorKind::Indeterminate | ErrorKind::Exhausted => {}
            _ => return Ok(()),
        }
        self.consecutive_errors += 1;
        if self.consecutive_errors < MAX_CONSECUTIVE_ERRORS {
            return Ok(());
        }
        Err(error.context("giving up after repeated errors; run the same command again to resume"))
    }

    /// Prints the totals. Fails if `ending` has failed, or anything was left out.
    pub fn finish(self, ending: anyhow::Result<()>) -> anyhow::Result<()> {
        self.progress.finish();
        if ending.is_ok() || !self.is_empty() {
            self.output.show(&self.totals, |totals| totals.text(self.verb))?;
        }
        ending?;
        let text = self.shortfalls().join("\n");
        if text.is_empty() {
            return Ok(());
        }
        if self.denied > 0 && self.denied == self.totals.failed {
            return Err(RefusalError { kind: Some(ErrorKind::Denied), text }.into());
        }
        Err(BatchError(text).into())
    }

    /// The lines of the command's error.
    fn shortfalls(&self) -> Vec<String> {
        let Self { verb, totals, .. } = self;
        let mut lines = Vec::new();
        if totals.left_out() > 0 {
            let all = words::format_count(totals.all(), verb.noun());
            let has_two_verbs = self.has_failed_deletion && *verb != Verb::Delete;
            let or_deleted = if has_two_verbs { " or deleted" } else { "" };
            lines.push(format!("{} of {all} not {}{or_deleted}", totals.left_out(), verb.past()));
        }
        if totals.skipped > 0 {
            lines.push("to leave files out without an error, pass --exclude PATTERN".to_owned());
        }
        if let Some(reason) = &self.withheld_deletion {
            let amount = if totals.deleted == 0 { "nothing" } else { "nothing else" };
            lines.push(format!("{amount} was deleted: {reason}"));
        }
        lines
    }
}
