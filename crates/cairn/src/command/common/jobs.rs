//! Lifecycle passes and undelivered notifications, of the cluster or of one container.

use crate::output::{time, words};
use client::{
    Client, Container, Error,
    admin::{Job, JobCounts, JobKind},
};
use serde::Serialize;

/// Totals of the jobs, for `--json`.
#[derive(Debug, Default, Serialize)]
pub struct JobTotals {
    lifecycle: LifecycleTotals,
    notifications: NotificationTotals,
}

#[derive(Debug, Default, Serialize)]
struct LifecycleTotals {
    /// Containers that have rules.
    containers: u64,
    /// Passes in progress.
    running: u64,
    /// Containers without a completed pass.
    without_pass: u64,
    /// When the oldest of the containers' last passes finished, in microseconds since 1970.
    ended: Option<u64>,
    /// The totals of the containers' last passes.
    #[serde(flatten)]
    counts: JobCounts,
}

#[derive(Debug, Default, Serialize)]
struct NotificationTotals {
    /// Containers that have notifications configured.
    containers: u64,
    undelivered: u64,
    /// Notifications that were dropped because their webhook was dead, and the queue was full.
    dropped: u64,
}

impl JobTotals {
    pub async fn fetch_for_cluster(client: &Client) -> Result<Self, Error> {
        let (mut totals, mut page) = (Self::default(), Vec::new());
        loop {
            page = client.jobs().page(page.last()).await?;
            if page.is_empty() {
                return Ok(totals);
            }
            page.iter().for_each(|job| totals.add(job));
        }
    }

    /// Returns `None` for a container without jobs.
    pub async fn fetch_for_container(
        client: &Client,
        container: &Container,
    ) -> Result<Option<Self>, Error> {
        if container.documents.keys().all(|kind| kind.job().is_none()) {
            return Ok(None);
        }
        let mut totals = Self::default();
        for job in client.jobs().of(&container.account, &container.name).await? {
            totals.add(&job);
        }
        Ok(Some(totals))
    }

    fn add(&mut self, job: &Job) {
        match job.kind {
            JobKind::Lifecycle => self.lifecycle.add(job),
            JobKind::Notifications => {
                self.notifications.containers += 1;
                self.notifications.undelivered += job.waiting;
                self.notifications.dropped += job.dropped;
            }
        }
    }

    /// One line for each kind of job that exists.
    pub fn text(&self) -> String {
        let mut text = self.lifecycle.text();
        if let NotificationTotals { containers: 1.., undelivered, dropped } = self.notifications {
            let undelivered = words::format_count(undelivered, "notification");
            text.push_str(&format!("events      {undelivered} undelivered, {dropped} dropped\n"));
        }
        text
    }
}

impl LifecycleTotals {
    fn add(&mut self, job: &Job) {
        self.containers += 1;
        self.running += u64::from(job.holder.is_some());
        let Some(last) = job.last else {
            self.without_pass += 1;
            return;
        };
        self.ended = Some(self.ended.map_or(last.ended, |ended| ended.min(last.ended)));
        self.counts.seen = self.counts.seen.saturating_add(last.counts.seen);
        self.counts.done = self.counts.done.saturating_add(last.counts.done);
        self.counts.failed = self.counts.failed.saturating_add(last.counts.failed);
    }

    fn text(&self) -> String {
        let Self { containers, running, without_pass, ended, counts } = self;
        let counts = format!(
            "{} scanned, {} applied, {} failed",
            words::format_count(counts.seen, "item"),
            words::format_count(counts.done, "action"),
            counts.failed
        );
        let passes = match (containers, ended.map(time::rfc3339)) {
            (0, _) => return String::new(),
            (_, None) => "no pass has finished yet".to_owned(),
            (1, Some(ended)) => format!("last pass finished {ended}: {counts}"),
            (_, Some(ended)) => format!(
                "last passes in {} of {containers} buckets, the oldest finished {ended}: \
                 {counts}",
                containers - without_pass
            ),
        };
        format!("lifecycle   {passes}; {running} running\n")
    }
}
