//! Lifecycle passes and undelivered notifications, of the cluster or of one container.

use crate::output::{size, time};
use client::{Client, Container, Error, Job, JobCounts, JobKind};
use serde::Serialize;

/// Sums over jobs.
#[derive(Debug, Default, Serialize)]
pub struct Jobs {
    lifecycle: Lifecycle,
    notifications: Notifications,
}

#[derive(Debug, Default, Serialize)]
struct Lifecycle {
    /// Containers that have rules.
    containers: u64,
    /// Passes that have begun and not ended.
    running: u64,
    /// Containers in which no pass has ended yet.
    without_pass: u64,
    /// The end of the oldest of their last passes, in microseconds since 1970.
    ended: Option<u64>,
    /// Of their last passes.
    #[serde(flatten)]
    counts: JobCounts,
}

#[derive(Debug, Default, Serialize)]
struct Notifications {
    /// Containers that send some.
    containers: u64,
    undelivered: u64,
    /// Dropped from full queues.
    dropped: u64,
}

impl Jobs {
    pub async fn of_cluster(client: &Client) -> Result<Self, Error> {
        let (mut sums, mut page) = (Self::default(), Vec::new());
        loop {
            page = client.jobs().page(page.last()).await?;
            if page.is_empty() {
                return Ok(sums);
            }
            page.iter().for_each(|job| sums.add(job));
        }
    }

    /// None for a container without jobs, so that older servers are not asked.
    pub async fn of_container(
        client: &Client,
        container: &Container,
    ) -> Result<Option<Self>, Error> {
        if container.documents.keys().all(|kind| kind.job().is_none()) {
            return Ok(None);
        }
        let mut sums = Self::default();
        for job in client.jobs().of(&container.account, &container.name).await? {
            sums.add(&job);
        }
        Ok(Some(sums))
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

    /// A line for each kind of job that there is.
    pub fn text(&self) -> String {
        let mut text = self.lifecycle.text();
        if let Notifications { containers: 1.., undelivered, dropped } = self.notifications {
            let undelivered = size::count(undelivered, "notification");
            text.push_str(&format!("events      {undelivered} undelivered, {dropped} dropped\n"));
        }
        text
    }
}

impl Lifecycle {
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
        let counts =
            format!("{} seen, {} done, {} failed", counts.seen, counts.done, counts.failed);
        let passes = match (containers, ended.map(time::rfc3339)) {
            (0, _) => return String::new(),
            (_, None) => "no pass has ended yet".to_owned(),
            (1, Some(ended)) => format!("last pass ended {ended}: {counts}"),
            (_, Some(ended)) => format!(
                "last passes in {} of {containers} containers, the oldest ended {ended}: {counts}",
                containers - without_pass
            ),
        };
        format!("lifecycle   {passes}; {running} running\n")
    }
}
