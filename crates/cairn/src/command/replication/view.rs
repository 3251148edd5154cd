//! The status of a source or a replica, as text and JSON.

use crate::{
    apply::replication::selection_text,
    output::{
        Render, printable,
        time::{rfc3339, rfc3339_micros},
    },
};
use diagnosis::{Note, ReplicationReport};
use model::{
    AccountName, Change, ContainerName, FailureReason, PauseReason, ReplicaStatus, ReplicationMode,
    ReplicationStatus,
};
use operate::{tasks::replication, view::View};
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
    view: View,
}

impl StatusView {
    /// The view of a bucket that is neither a source nor a replica.
    pub fn new(account: &AccountName, bucket: &ContainerName) -> Self {
        Self {
            account: account.to_string(),
            bucket: bucket.to_string(),
            role: "none",
            view: View::of(format!(
                "bucket {account}/{bucket} has no replication rule, and is no replica"
            )),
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
            view: replication::source_view(status),
            ..Self::new(&status.account, &status.container)
        }
    }

    pub fn of_replica(status: &ReplicaStatus) -> Self {
        Self {
            role: "replica",
            state: Some(replication::replica_state(status)),
            user: Some(status.user.to_string()),
            complete_up_to: status.complete_up_to.map(rfc3339_micros),
            contact: status.contact.map(rfc3339),
            view: replication::replica_view(status),
            ..Self::new(&status.account, &status.container)
        }
    }

    pub fn text(&self) -> String {
        self.view.render()
    }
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
