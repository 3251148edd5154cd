//! The procedures that wait for the replication job of one bucket.

use super::waiting::{Deadline, OnWait, OrderError, Result, poll};
use client::{AccountName, Client, ContainerName, admin::Replication};
use diagnosis::{ReplicationReport, words::format_count};
use model::{
    Change, ChangesQuery, ErrorKind, ObjectName, ReplicationMode, ReplicationStatus, Subject,
};
use serde::Serialize;
use std::time::Duration;

/// A bucket that a procedure is about.
pub struct Bucket<'a> {
    replication: Replication,
    name: ContainerName,
    on_wait: OnWait<'a>,
}

/// The result of a comparison. Its fields are those of `verify --json`.
#[derive(Debug, Serialize)]
pub struct BucketVerdict {
    pub equal: bool,
    pub mode: Option<ReplicationMode>,
    pub versions: u64,
    /// The number of objects that differed.
    pub differences: u64,
    /// The first of them.
    pub names: Vec<ObjectName>,
    /// Objects that were not compared, because they were queued or had failed.
    pub left_out: u64,
    pub failed: u64,
    /// Objects that only the target of a copy has, or of which only the replica of an account has a compliance lock.
    pub extra: u64,
    /// Whether the data of all compared versions was read on both sides.
    pub data_read: bool,
    /// Whether the source's list of lost objects was consulted.
    pub source_losses_checked: bool,
    /// Whether the target's list of lost objects was consulted.
    pub target_losses_checked: bool,
    /// The first of the failed objects.
    #[serde(skip)]
    pub failures: Vec<Change>,
}

impl<'a> Bucket<'a> {
    pub fn new(
        client: &Client,
        account: &AccountName,
        name: &ContainerName,
        on_wait: OnWait<'a>,
    ) -> Self {
        Self { replication: client.replication(account, name), name: name.clone(), on_wait }
    }

    fn refusal(&self, kind: ErrorKind, text: &str) -> OrderError {
        model::Error::new(kind, Subject::Container, format!("bucket {} {text}", self.name)).into()
    }

    /// The status of a bucket that must have a rule.
    pub async fn source(&self) -> Result<ReplicationStatus> {
        if let Some(status) = self.replication.status().await? {
            return Ok(status);
        }
        Err(match self.replication.replica().await? {
            Some(_) => {
                self.refusal(ErrorKind::Conflict, "is a replica: run this command at its source")
            }
            None => self.refusal(ErrorKind::NotFound, "has no replication rule"),
        })
    }

    /// Polls until `is_done`, a pause or the timeout, and returns the last status. Fails if the rule of `first` is
    /// replaced, because the status then describes another target.
    pub async fn watch(
        &self,
        first: &ReplicationStatus,
        timeout: Duration,
        is_done: &(dyn Fn(&ReplicationStatus) -> bool + Sync),
    ) -> Result<ReplicationStatus> {
        let is_same = |status: &ReplicationStatus| status.revision == first.revision;
        let pending = |status: &Option<ReplicationStatus>| {
            let status = status.as_ref()?;
            (is_same(status) && status.paused.is_none() && !is_done(status))
                .then(|| activity(status))
        };
        let last = poll(timeout, self.on_wait, || self.replication.status(), pending).await?;
        last.filter(is_same).ok_or_else(|| {
            self.refusal(ErrorKind::Conflict, "had its rule changed or removed meanwhile")
        })
    }

    /// Has an idle job open a new session now. That shows whether the target is still there, and still has everything.
    pub(super) async fn contact_target(&self, status: &ReplicationStatus) -> Result<()> {
        if status.paused.is_some() || status.queued > 0 || status.comparison.is_some() {
            return Ok(());
        }
        match self.replication.resume(false).await {
            // The job connects by itself within minutes.
            Err(client::Error::Denied(_)) => Ok(()),
            resumed => Ok(resumed.map(drop)?),
        }
    }

    /// Waits until the target has answered, and has every change made so far. Returns the last status, and whether it has.
    pub async fn wait_until_complete(
        &self,
        timeout: Duration,
    ) -> Result<(ReplicationStatus, bool)> {
        let first = self.source().await?;
        self.contact_target(&first).await?;
        let last = self.watch(&first, timeout, &|now| is_complete(now, &first)).await?;
        let is_complete = is_complete(&last, &first);
        Ok((last, is_complete))
    }

    /// Waits for the queue, and then for a new comparison.
    pub async fn verify(&self, timeout: Duration, read_data: bool) -> Result<BucketVerdict> {
        let first = &self.source().await?;
        let deadline = Deadline::after(timeout);
        if first.paused.is_none() && first.error.is_some() {
            // The target may be back since that error.
            self.replication.resume(false).await?;
        }
        // A comparison leaves out queued names, and would call a target equal that lacks them all.
        let is_settled = |now: &ReplicationStatus| has_caught_up(now, first.date) || now.failed > 0;
        self.wait_to_verify(first, deadline, &is_settled).await?;
        let requested = match read_data {
            true => self.replication.verify_data().await?,
            false => self.replication.verify().await?,
        };
        let missing = || OrderError::Failed("no comparison has run: repeat the command".to_owned());
        let number = requested.comparison.or(requested.compared).ok_or_else(missing)?.number;
        let has_ended = |now: &ReplicationStatus| {
            let result = now.compared.as_ref().filter(|result| result.number >= number);
            result.is_some_and(|result| result.differing > 0 || is_settled(now))
        };
        let last = self.wait_to_verify(first, deadline, &has_ended).await?;
        let result = last.compared.ok_or_else(missing)?;
        let check =
            last.data_check.filter(|check| check.number == result.number).unwrap_or_default();
        let data_read = check.reads_data && check.versions_read >= result.versions;
        if read_data && !data_read {
            let why = "the data was not read, because another comparison has replaced this one: repeat \
                       the command";
            return Err(OrderError::Failed(why.to_owned()));
        }
        Ok(BucketVerdict {
            data_read,
            source_losses_checked: check.source_losses,
            target_losses_checked: check.target_losses,
            equal: result.differing + last.failed == 0,
            mode: last.mode,
            versions: result.versions,
            differences: result.differing,
            names: result.names,
            left_out: result.skipped,
            failed: last.failed,
            extra: result.extra,
            failures: self.first_changes(true).await?,
        })
    }

    async fn wait_to_verify(
        &self,
        first: &ReplicationStatus,
        deadline: Deadline,
        is_done: &(dyn Fn(&ReplicationStatus) -> bool + Sync),
    ) -> Result<ReplicationStatus> {
        let last = self.watch(first, deadline.left(), &|now| is_done(now) || is_stuck(now)).await?;
        if is_stuck(&last) {
            return Err(OrderError::Failed(format!("cannot verify: {}", activity(&last))));
        }
        if !is_done(&last) {
            let why =
                format!("timed out; the work continues in the background: {}", activity(&last));
            return Err(OrderError::Failed(why));
        }
        Ok(last)
    }

    /// The first failed, or the first other, names of the queue.
    pub async fn first_changes(&self, failed: bool) -> Result<Vec<Change>> {
        Ok(self
            .replication
            .changes(&ChangesQuery { failed, limit: 20, ..Default::default() })
            .await?)
    }
}

/// Whether the target has answered since the status `first`, and has all changes from before it.
pub(super) fn is_complete(now: &ReplicationStatus, first: &ReplicationStatus) -> bool {
    // Only an answer takes a name from the queue.
    let has_answered = first.queued > 0 || now.connected > first.connected;
    has_answered && now.error.is_none() && has_caught_up(now, first.date)
}

/// Whether the target has all changes up to and including `time`.
fn has_caught_up(status: &ReplicationStatus, time: u64) -> bool {
    let is_idle = status.connected.is_some() && status.queued + status.failed == 0;
    let lacks_settings = replication::Notice::HeldSettings.is_in(&status.warnings);
    !lacks_settings && status.complete_up_to.is_some_and(|up_to| up_to > time || is_idle)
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
