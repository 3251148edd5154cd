//! The status of a source or a replica, as text and JSON.

use crate::{
    apply::replication::{describe_selection, selection_text},
    output::{
        Render, Table, printable,
        time::{format_duration, rfc3339, rfc3339_micros},
        words::{format_count, format_number},
    },
};
use diagnosis::{Note, ReplicationReport};
use model::{
    AccountName, Change, Comparison, ContainerName, FailureReason, PauseReason, ReplicaStatus,
    ReplicationMode, ReplicationStatus,
};
use serde::Serialize;

/// A bucket's part in replication. Fields that do not apply to its role are null.
#[derive(Default, Serialize)]
pub struct StatusView {
    account: String,
    bucket: String,
    /// `source`, `replica` or `none`.
    role: &'static str,
    state: Option<&'static str>,
    target: Option<String>,
    mode: Option<ReplicationMode>,
    /// The prefixes, and whether deletions are replicated. Null in a listing of all accounts.
    selection: Option<String>,
    user: Option<String>,
    pub complete_up_to: Option<String>,
    lag_seconds: Option<u64>,
    queued: Option<u64>,
    failed: Option<u64>,
    error: Option<String>,
    error_reason: Option<FailureReason>,
    paused: Option<PauseReason>,
    /// Whether a source takes no writes, because its target does.
    fenced: Option<bool>,
    /// The last contact between the two sides.
    contact: Option<String>,
    /// The end of the last comparison, and the number of objects that differed in it.
    verified: Option<String>,
    differences: Option<u64>,
    notes: Vec<Note>,
    #[serde(skip)]
    comparisons: [Option<String>; 2],
    /// The selection, for people.
    #[serde(skip)]
    replicates: Option<String>,
}

impl StatusView {
    /// The view of a bucket that is neither a source nor a replica.
    pub fn new(account: &AccountName, bucket: &ContainerName) -> Self {
        Self {
            account: account.to_string(),
            bucket: bucket.to_string(),
            role: "none",
            ..Self::default()
        }
    }

    pub fn of_source(status: &ReplicationStatus) -> Self {
        let (report, compared) = (ReplicationReport::new(status), status.compared.as_ref());
        let rule = Some(&status.rule).filter(|rule| !rule.document.is_empty());
        Self {
            role: "source",
            state: Some(report.state),
            target: Some(report.target),
            mode: status.mode,
            selection: rule.map(selection_text),
            replicates: rule
                .map(|rule| describe_selection(rule, "(deletions too)", "(but no deletions)")),
            complete_up_to: status.complete_up_to.map(rfc3339_micros),
            lag_seconds: Some(report.lag_seconds),
            queued: Some(status.queued),
            failed: Some(status.failed),
            error: status.error.as_ref().map(|error| error.message.clone()),
            error_reason: status.error.as_ref().map(|error| error.reason),
            paused: status.paused,
            fenced: Some(status.fenced),
            contact: status.connected_date.map(rfc3339),
            verified: status.compared_date.map(rfc3339),
            differences: compared.map(|last| last.differing),
            notes: report.notes,
            comparisons: [status.comparison.as_ref(), compared]
                .map(|one| Some(comparison_text(one?, status))),
            ..Self::new(&status.account, &status.container)
        }
    }

    pub fn of_replica(status: &ReplicaStatus) -> Self {
        Self {
            role: "replica",
            state: Some(if status.contact.is_some() { "receiving" } else { "waiting" }),
            user: Some(status.user.to_string()),
            complete_up_to: status.complete_up_to.map(rfc3339_micros),
            contact: status.contact.map(rfc3339),
            ..Self::new(&status.account, &status.container)
        }
    }

    pub fn text(&self) -> String {
        let path = format!("{}/{}", self.account, self.bucket);
        let Some(state) = self.state else {
            return format!(
                "bucket {} has no replication rule, and is no replica",
                printable(&path)
            );
        };
        let objects = |count| format_count(count, "object");
        let [comparing, compared] = self.comparisons.clone();
        let fields = [
            (self.role, Some(path)),
            ("target", self.target_text()),
            ("replicates", self.replicates.clone()),
            ("written by", self.user.clone()),
            ("state", Some(state.to_owned())),
            ("complete up to", Some(self.complete_text())),
            ("lag", self.lag_seconds.map(format_duration)),
            ("queued", self.queued.map(objects)),
            ("failed", self.failed.map(objects)),
            ("last contact", self.contact.clone()),
            ("comparing", comparing),
            ("compared", compared),
        ];
        let lines = fields
            .into_iter()
            .filter_map(|(label, value)| Some(format!("{label:<16}{}\n", printable(&value?))));
        lines.chain(self.notes.iter().map(note_text)).collect()
    }

    pub fn table(views: &[Self]) -> String {
        if views.is_empty() {
            return "no bucket has a replication rule, or is a replica\n".to_owned();
        }
        let mut table = Table::new(&[
            "BUCKET",
            "TARGET",
            "STATE",
            "COMPLETE UP TO",
            ">LAG",
            ">QUEUED",
            ">FAILED",
        ]);
        for view in views {
            table.row([
                format!("{}/{}", view.account, view.bucket),
                view.target_text().unwrap_or_else(|| "(is a replica)".to_owned()),
                view.state.unwrap_or_default().to_owned(),
                view.complete_text(),
                view.lag_seconds.map(format_duration).unwrap_or_default(),
                view.queued.map(format_number).unwrap_or_default(),
                view.failed.map(format_number).unwrap_or_default(),
            ]);
        }
        let notes = views.iter().flat_map(|view| &view.notes).map(note_text);
        [table.render()].into_iter().chain(notes).collect()
    }

    fn target_text(&self) -> Option<String> {
        let mode = match self.mode {
            Some(ReplicationMode::Mirror) => " (mirror)",
            Some(ReplicationMode::Copy) => " (copy)",
            _ => "",
        };
        Some(self.target.clone()? + mode)
    }

    fn complete_text(&self) -> String {
        self.complete_up_to.as_deref().unwrap_or("unknown").to_owned()
    }
}

fn comparison_text(comparison: &Comparison, status: &ReplicationStatus) -> String {
    let time = match (comparison.ended, status.compared_date) {
        (Some(_), Some(date)) => rfc3339(date),
        (Some(_), None) => "before the clock was set back".to_owned(),
        (None, _) => {
            let age = status.time.saturating_sub(comparison.started);
            format!("since {}", rfc3339(status.date.saturating_sub(age)))
        }
    };
    let versions = format_count(comparison.versions, "version");
    match comparison.initial {
        true => {
            format!(
                "{time}: {versions}, {} queued for the first copy",
                format_count(comparison.differing, "object")
            )
        }
        false => {
            format!("{time}: {versions}, {}", format_count(comparison.differing, "difference"))
        }
    }
}

fn note_text(note: &Note) -> String {
    let step = note.step.as_deref().unwrap_or_default();
    format!("\n{}\nnext: {}\n", printable(&note.text), printable(step))
}

/// An object with unsent changes, for `--json`.
#[derive(Serialize)]
pub struct ChangeView<'a> {
    name: &'a str,
    since: String,
    failure: Option<&'a str>,
    reason: Option<FailureReason>,
}

impl<'a> ChangeView<'a> {
    pub fn of(change: &'a Change) -> Self {
        Self {
            name: change.name.as_str(),
            since: rfc3339(change.since),
            failure: change.failure.as_ref().map(|failure| failure.message.as_str()),
            reason: change.failure.as_ref().map(|failure| failure.reason),
        }
    }
}

/// A line for each change.
pub fn change_lines(changes: &[Change]) -> String {
    let line = |ChangeView { name, since, failure, reason }| {
        let cause = if reason == Some(FailureReason::Full) { " (target full)" } else { "" };
        let failure = failure.map(|text| format!("  FAILED{cause}: {text}")).unwrap_or_default();
        printable(&format!("{since}  {name}{failure}")) + "\n"
    };
    changes.iter().map(ChangeView::of).map(line).collect()
}
