//! Reports the objects that a verb copies, moves or deletes: one by one, or as the progress and totals of a folder.

use crate::{
    failure::{self, BatchError},
    output::{BatchProgress, Output, printable, words},
};
use model::ErrorKind;
use serde::Serialize;
use std::{
    fmt::Display,
    io,
    time::{Duration, Instant},
};

/// The interval between plain progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The number of consecutive errors from the cluster after which a command gives up.
const MAX_CONSECUTIVE_ERRORS: u32 = 16;

/// What is done to an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    Copy,
    Move,
    Delete,
}

impl Verb {
    fn past(self) -> &'static str {
        match self {
            Self::Copy => "copied",
            Self::Move => "moved",
            Self::Delete => "deleted",
        }
    }

    fn phrase(self, dry_run: bool) -> &'static str {
        match self {
            _ if !dry_run => self.past(),
            Self::Copy => "would copy",
            Self::Move => "would move",
            Self::Delete => "would delete",
        }
    }
}

/// The change of one object.
#[derive(Serialize)]
pub struct Change {
    #[serde(skip)]
    verb: Verb,
    source: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<String>,
    /// `copied`, `moved`, `deleted` or `failed`.
    outcome: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    dry_run: bool,
}

impl Change {
    pub fn new(verb: Verb, source: &impl Display, dry_run: bool) -> Self {
        let source = source.to_string();
        Self { verb, source, target: None, outcome: verb.past(), reason: None, dry_run }
    }

    pub fn with_target(self, target: &impl Display) -> Self {
        Self { target: Some(target.to_string()), ..self }
    }

    pub fn show(&self, output: Output) -> io::Result<()> {
        output.show(self, |_| {
            let target = self.target.as_ref().map(|target| format!(" to {target}"));
            let phrase = self.verb.phrase(self.dry_run);
            printable(&format!("{phrase} {}{}", self.source, target.unwrap_or_default()))
        })
    }
}

/// What has happened to an object of a folder, unless it has failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Changed,
    /// There was nothing to do.
    Unchanged,
}

/// The totals of a folder.
#[derive(Serialize)]
struct Totals {
    /// What was done to `objects`: `copied`, `moved` or `deleted`.
    action: &'static str,
    objects: u64,
    bytes: u64,
    unchanged: u64,
    failed: u64,
    dry_run: bool,
}

/// Collects the results for the objects of a folder.
pub struct FolderReport {
    verb: Verb,
    output: Output,
    pub progress: BatchProgress,
    totals: Totals,
    consecutive_errors: u32,
    last_progress_line: Instant,
}

impl FolderReport {
    pub fn new(verb: Verb, dry_run: bool, output: Output) -> Self {
        let action = verb.past();
        Self {
            verb,
            output,
            // A dry run prints a line for each object, which a bar would garble.
            progress: BatchProgress::new(Output { json: output.json || dry_run }),
            totals: Totals { action, objects: 0, bytes: 0, unchanged: 0, failed: 0, dry_run },
            consecutive_errors: 0,
            last_progress_line: Instant::now(),
        }
    }

    pub fn is_dry_run(&self) -> bool {
        self.totals.dry_run
    }

    pub fn is_empty(&self) -> bool {
        self.totals.objects + self.totals.unchanged + self.totals.failed == 0
    }

    /// Records the result for an object of this size. Returns an error if continuing is pointless.
    pub fn record(
        &mut self,
        change: Change,
        bytes: u64,
        result: anyhow::Result<Outcome>,
    ) -> anyhow::Result<()> {
        if self.last_progress_line.elapsed() >= PROGRESS_INTERVAL {
            self.last_progress_line = Instant::now();
            self.progress.print_line();
        }
        match result {
            Err(error) => return self.record_failure(change, error),
            Ok(Outcome::Unchanged) => self.totals.unchanged += 1,
            Ok(Outcome::Changed) => {
                self.totals.objects += 1;
                self.totals.bytes += bytes;
                if self.output.json || self.is_dry_run() {
                    change.show(self.output)?;
                }
            }
        }
        self.consecutive_errors = 0;
        Ok(())
    }

    fn record_failure(&mut self, change: Change, error: anyhow::Error) -> anyhow::Result<()> {
        self.totals.failed += 1;
        let reason = failure::chain(&error);
        let note = format!("failed {}: {reason}", change.source);
        if self.output.json {
            Change { outcome: "failed", reason: Some(reason), ..change }.show(self.output)?;
        } else if self.is_dry_run() {
            self.output.note(&printable(&note));
        } else {
            self.progress.note(&note);
        }
        let Some(cause) = error.downcast_ref::<client::Error>() else { return Ok(()) };
        match cause.kind() {
            _ if matches!(cause, client::Error::NoSuchContainer(_)) => return Err(error),
            ErrorKind::Unauthenticated => return Err(error),
            ErrorKind::Unavailable | ErrorKind::Indeterminate => self.consecutive_errors += 1,
            _ => {}
        }
        if self.consecutive_errors < MAX_CONSECUTIVE_ERRORS {
            return Ok(());
        }
        Err(error.context("giving up after repeated errors; run the same command again to resume"))
    }

    /// Prints the totals, if there are any. Fails if `ending` or any object has failed.
    pub fn finish(self, ending: anyhow::Result<()>) -> anyhow::Result<()> {
        self.progress.finish();
        if !self.is_empty() {
            self.output.show(&self.totals, |totals| totals.text(self.verb))?;
        }
        ending?;
        if self.totals.failed > 0 {
            let objects = words::format_count(self.totals.failed, "object");
            anyhow::bail!(BatchError(format!("{objects} could not be {}", self.verb.past())));
        }
        Ok(())
    }
}

impl Totals {
    fn text(&self, verb: Verb) -> String {
        let objects = words::format_count(self.objects, "object");
        let bytes = words::format_bytes(self.bytes);
        let mut text = format!("{} {objects} ({bytes})", verb.phrase(self.dry_run));
        for (number, state) in [(self.unchanged, "unchanged"), (self.failed, "failed")] {
            if number > 0 {
                text.push_str(&format!("; {number} {state}"));
            }
        }
        text
    }
}
