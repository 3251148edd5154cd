//! The state of an account's mirror, as text and JSON.

use super::view::StatusView;
use crate::output::Render;
use crate::output::{printable, time::rfc3339};
use client::admin::Replications;
use model::{
    ContainerName, SYSTEM_ACCOUNT,
    sites::{AccountMirror, MirrorRole},
};
use operate::{tasks::replication::list_view, view::View};
use serde::Serialize;

/// An account's mirror at this site.
#[derive(Serialize)]
pub struct AccountView {
    account: String,
    role: MirrorRole,
    /// Whether all buckets are in line with the role.
    settled: bool,
    remote: String,
    /// At a source: the role of the other site; null if it does not answer.
    remote_role: Option<MirrorRole>,
    /// At a replica: the last contact of the source.
    contact: Option<String>,
    /// How long the last switch from this site stopped the writes.
    pause_seconds: Option<f64>,
    problems: Vec<String>,
    notes: Vec<String>,
    /// The buckets of the system account with changes that were never sent.
    pub saved: Vec<ContainerName>,
    /// Those of them in which a version has a legal hold or a retention.
    pub saved_with_locks: Vec<ContainerName>,
    /// Those of them with a delete marker for an object that the other site had not deleted.
    pub saved_with_deletions: Vec<ContainerName>,
    /// The buckets of the system account with objects that the mirror has removed before their new names arrived.
    pub kept: Vec<ContainerName>,
    /// At a replica or a fenced site: what holds only there.
    pub local_changes: Vec<String>,
    /// What the command has done, or with --plan would do.
    steps: Vec<String>,
    buckets: Vec<StatusView>,
    #[serde(skip)]
    table: View,
}

impl AccountView {
    pub fn new(mirror: &AccountMirror, buckets: &Replications, steps: Vec<String>) -> Self {
        let sources = buckets.sources.iter().map(StatusView::of_source);
        let is_replica = mirror.role == MirrorRole::Replica;
        Self {
            account: mirror.account.to_string(),
            role: mirror.role,
            settled: mirror.is_settled,
            remote: mirror.remote.clone(),
            remote_role: mirror.peer_role,
            contact: mirror.contact.and_then(|contact| is_replica.then(|| rfc3339(contact))),
            pause_seconds: mirror.pause.map(|micros| micros as f64 / 1e6),
            problems: mirror.problems.clone(),
            notes: mirror.notes.clone(),
            saved: Vec::new(),
            saved_with_locks: Vec::new(),
            saved_with_deletions: Vec::new(),
            kept: Vec::new(),
            local_changes: Vec::new(),
            steps,
            table: list_view(&buckets.sources, &buckets.replicas),
            buckets: sources.chain(buckets.replicas.iter().map(StatusView::of_replica)).collect(),
        }
    }

    /// A command's steps stand in place of the table of buckets.
    pub fn text(&self) -> String {
        let mut lines = self.steps.clone();
        if self.steps.is_empty() {
            let pending = if self.settled { "" } else { " (in progress)" };
            let remote_role = self.remote_role.map(|role| format!(" ({})", role.as_str()));
            lines.push(format!("account         {}", self.account));
            lines.push(format!("role            {}{pending}", self.role.as_str()));
            lines.push(format!(
                "remote          {}{}",
                self.remote,
                remote_role.unwrap_or_default()
            ));
            lines.extend(self.contact.iter().map(|contact| format!("last contact    {contact}")));
        }
        lines.extend(self.problems.iter().map(|problem| format!("problem: {problem}")));
        lines.extend(self.notes.iter().map(|note| format!("note: {note}")));
        // A failover has them among its steps.
        if self
            .steps
            .iter()
            .all(|step| self.local_changes.iter().all(|change| !step.starts_with(change)))
        {
            let changes = AccountMirror::bounded(self.local_changes.clone());
            lines.extend(changes.iter().map(|change| format!("only at this site: {change}")));
        }
        let is_saving = self.role == MirrorRole::Replica && !self.settled;
        let state = if is_saving { "are NOT all saved yet" } else { "are saved" };
        for store in &self.saved {
            let bucket = model::text::shell_word(store.as_str());
            lines.push(format!(
                "unsent changes {state}: `cairn object list {bucket} -a {SYSTEM_ACCOUNT} --versions`"
            ));
            if self.saved_with_deletions.contains(store) {
                lines.push(format!(
                    "  the source may still have objects that were deleted here: delete them again; \
                     `cairn object list {bucket} -a {SYSTEM_ACCOUNT} --deleted` names them"
                ));
            }
            if self.saved_with_locks.contains(store) {
                let text = "  only these copies keep an unsent legal hold or retention: set it again at the source";
                lines.push(text.to_owned());
            }
        }
        lines.extend(self.kept.iter().map(kept_objects_text));
        let mut text: String = lines.iter().map(|line| printable(line) + "\n").collect();
        if self.steps.is_empty() && !self.buckets.is_empty() {
            text = text + "\n" + &self.table.render();
        }
        text
    }
}

/// Names a bucket of the system account in which a replica keeps objects aside.
pub fn kept_objects_text(store: &ContainerName) -> String {
    let bucket = model::text::shell_word(store.as_str());
    format!(
        "objects that may have moved to names that have not arrived are kept: \
         `cairn object list {bucket} -a {SYSTEM_ACCOUNT} --versions`"
    )
}
