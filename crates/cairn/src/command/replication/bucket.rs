//! The bucket that a command names, and waiting for its replication job.

use crate::{
    command::common::waiting,
    output::{Output, printable, words::format_count},
};
use client::{Client, Replication};
use diagnosis::ReplicationReport;
use model::{
    AccountName, Change, ChangesQuery, ContainerName, ErrorKind, ReplicationStatus, Subject,
};
use std::time::Duration;

pub struct Bucket {
    pub client: Client,
    pub replication: Replication,
    pub account: AccountName,
    pub name: ContainerName,
    pub output: Output,
}

impl Bucket {
    /// An error whose message continues "bucket NAME".
    pub fn error(&self, kind: ErrorKind, text: &str) -> anyhow::Error {
        model::Error::new(kind, Subject::Container, format!("bucket {} {text}", self.name)).into()
    }

    /// The name and the account as arguments, for a command in a message.
    pub fn arguments(&self) -> String {
        let name = model::text::shell_word(self.name.as_str());
        printable(&format!("{name} -a {}", model::text::shell_word(self.account.as_str())))
    }

    /// The status of a bucket that must have a rule.
    pub async fn source(&self) -> anyhow::Result<ReplicationStatus> {
        if let Some(status) = self.replication.status().await? {
            return Ok(status);
        }
        Err(match self.replication.replica().await? {
            Some(_) => {
                self.error(ErrorKind::Conflict, "is a replica: run this command at its source")
            }
            None => self.error(ErrorKind::NotFound, "has no replication rule"),
        })
    }

    /// Polls until `is_done`, a pause or the timeout, and returns the last status. Fails if the rule of `first` is
    /// replaced, because the status then describes another target.
    pub async fn watch(
        &self,
        first: &ReplicationStatus,
        timeout: Duration,
        is_done: &dyn Fn(&ReplicationStatus) -> bool,
    ) -> anyhow::Result<ReplicationStatus> {
        let is_same = |status: &ReplicationStatus| status.revision == first.revision;
        let pending_reason = |status: &Option<ReplicationStatus>| {
            let status = status.as_ref()?;
            (is_same(status) && status.paused.is_none() && !is_done(status))
                .then(|| printable(&activity(status)))
        };
        let request = async || self.replication.status().await;
        let last = waiting::poll(timeout, self.output, request, pending_reason).await?;
        last.filter(is_same).ok_or_else(|| {
            self.error(ErrorKind::Conflict, "had its rule changed or removed meanwhile")
        })
    }

    /// The first failed, or the first other, names of the queue.
    pub async fn first_changes(&self, failed: bool) -> Result<Vec<Change>, client::Error> {
        self.replication.changes(&ChangesQuery { failed, limit: 20, ..Default::default() }).await
    }
}

/// Whether the job makes no progress at all.
pub fn is_stuck(status: &ReplicationStatus) -> bool {
    status.paused.is_some() || status.error.is_some()
}

/// What holds the job up, with the remedy; or else what the job is doing.
pub fn activity(status: &ReplicationStatus) -> String {
    let queued = format_count(status.queued, "object");
    let progress = match &status.comparison {
        _ if status.connected.is_none() => "no gateway has reached the target yet".to_owned(),
        Some(running) => {
            format!("{} compared, {queued} queued", format_count(running.versions, "version"))
        }
        None => format!("{queued} queued"),
    };
    match ReplicationReport::new(status).notes.into_iter().next() {
        Some(note) if is_stuck(status) => {
            format!("{}. Next: {}", note.text, note.step.unwrap_or_default())
        }
        Some(note) => format!("{progress}; {}", note.text),
        None => progress,
    }
}
