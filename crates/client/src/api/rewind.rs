//! Rewinds a container to an earlier time. A rewind only adds versions and delete markers, so another rewind undoes it.

mod dates;
mod history;
mod object;

use crate::{Client, Error, builder::awaitable};
use boxed::boxed;
use futures::{StreamExt, stream::FuturesUnordered};
use history::Histories;
use model::{
    AccountName, Container, ContainerName, ErrorKind, ObjectName, Rules, Subject, Versioning,
    clock::is_future,
};
use object::{ObjectRewind, Outcome};
use serde::Serialize;
use std::{ops::Range, time::Duration};
use tokio::time::Instant;

const CONCURRENT_OBJECTS: usize = 16;
const MAX_LISTED_FAILURES: usize = 1000;

/// The number of objects after which the container's settings are checked again.
const OBJECTS_PER_CHECK: u64 = 1000;

impl Client {
    /// Plans how to make every object as it was at the time `to`, in microseconds since 1970.
    /// [`RewindContainer::apply`] carries out the plan. The container must keep all versions.
    ///
    /// # Errors
    /// [`Error::Conflict`] about [`Subject::Object`], also for a plan, if the time is in the container's
    /// [lost history](Self::lost_history), unless [`RewindContainer::accept_loss`] is set.
    pub fn rewind_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
        to: u64,
    ) -> RewindContainer {
        RewindContainer {
            client: self.with_rules(Rules::S3),
            account: account.clone(),
            container: container.clone(),
            to,
            began: None,
            applies: false,
            accepts_loss: false,
            prefix: String::new(),
            after: String::new(),
            time_limit: Duration::MAX,
            on_progress: Box::new(|_| {}),
        }
    }

    /// The periods to which a container cannot be rewound completely, because a version or a delete marker that was
    /// current then has been deleted permanently. They are in microseconds since 1970, and in order. There are at most
    /// eight, so some may include times at which nothing is missing.
    #[boxed]
    pub async fn lost_history(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Vec<Range<u64>>, Error> {
        let response = self.handle(account, container).fetch().await?;
        Ok(response.lost_history.iter().map(|period| period.start..period.end).collect())
    }
}

/// What a rewind did, or would do. The counts are of objects, and the times in microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RewindReport {
    /// The time that the container returns to.
    pub to: u64,
    /// The time of the container's last change before the rewind. A rewind to this time undoes the rewind.
    pub began: u64,
    /// False for a plan.
    pub applied: bool,
    /// Whether versions of that time were deleted permanently. Only [`RewindContainer::accept_loss`] allows that.
    pub incomplete: bool,
    /// All objects that were examined, including deleted ones.
    pub scanned: u64,
    /// Objects that get an earlier version as a new one.
    pub restored: u64,
    /// The size of those versions. Quotas count it, although large objects share their data on disk.
    pub restored_bytes: u64,
    /// Objects that get a delete marker.
    pub marked: u64,
    /// Objects that already are as they were.
    pub unchanged: u64,
    /// Objects that are left alone because they were written after `began`.
    pub skipped: u64,
    /// Objects that cannot be rewound.
    pub failed: u64,
    /// The first 1,000 of those.
    pub failures: Vec<RewindFailure>,
    /// What to know before the rewind is applied.
    pub warnings: Vec<String>,
    /// The last object that was examined, if the [time limit](RewindContainer::time_limit) ended the call.
    #[serde(skip)]
    pub continue_after: Option<ObjectName>,
}

/// An object that cannot be rewound.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RewindFailure {
    /// The object's name.
    pub object: ObjectName,
    /// The cause, for people.
    pub reason: String,
}

/// Plans or applies a rewind when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct RewindContainer {
    client: Client,
    account: AccountName,
    container: ContainerName,
    to: u64,
    began: Option<u64>,
    applies: bool,
    accepts_loss: bool,
    prefix: String,
    after: String,
    time_limit: Duration,
    on_progress: Box<dyn Fn(&RewindReport) + Send + Sync>,
}

awaitable!(RewindContainer => RewindReport);

impl RewindContainer {
    /// Changes the objects, each on the condition that nobody else has changed it.
    pub fn apply(mut self) -> Self {
        self.applies = true;
        self
    }

    /// Rewinds although versions of that time were deleted permanently. Their objects get an older version or a delete
    /// marker, or stay absent.
    pub fn accept_loss(mut self) -> Self {
        self.accepts_loss = true;
        self
    }

    /// Rewinds only the objects with this prefix.
    pub fn prefix(mut self, prefix: impl Into<String>) -> Self {
        self.prefix = prefix.into();
        self
    }

    /// Continues the rewind with this [`RewindReport::began`], so that objects written since then are kept.
    pub fn began(mut self, micros: u64) -> Self {
        self.began = Some(micros);
        self
    }

    /// Starts after this name; see [`RewindReport::continue_after`].
    pub fn after(mut self, name: impl Into<String>) -> Self {
        self.after = name.into();
        self
    }

    /// Starts no further object after this long.
    pub fn time_limit(mut self, limit: Duration) -> Self {
        self.time_limit = limit;
        self
    }

    /// Calls `report` before the first object, and after each.
    pub fn on_progress(mut self, report: impl Fn(&RewindReport) + Send + Sync + 'static) -> Self {
        self.on_progress = Box::new(report);
        self
    }

    async fn run(self) -> Result<RewindReport, Error> {
        let started = Instant::now();
        // The map brings the cluster's time, which the client has not seen if the clock was just set.
        self.client.cluster().map().await?;
        let container = self.checked_container().await?;
        let now = self.client.inner.metadata.time.now().unwrap_or(u64::MAX);
        let last_change = if is_future(container.modified, now) { now } else { container.modified };
        let (to, began) = (self.to, self.began.unwrap_or(last_change));
        let (applied, warnings) = (self.applies, warnings(&container, to));
        let mut report = RewindReport { to, began, applied, warnings, ..Default::default() };
        let recorded = self.client.handle(&self.account, &self.container).fetch().await?;
        if recorded.history_since.is_none_or(|since| self.to < since) {
            report.warn(UNRECORDED);
        }
        self.check_history(&mut report).await?;
        (self.on_progress)(&report);

        let rewind =
            ObjectRewind { client: &self.client, container: &container, to, began, applied };
        let listing = self.client.list_objects(&self.account, &self.container).versions(true);
        let entries = listing.prefix(&self.prefix).marker(&self.after).entries();
        let (mut histories, mut running) = (
            Histories::new(entries, to, self.client.inner.metadata.time.clone()),
            FuturesUnordered::new(),
        );
        let mut result = async {
            for count in 1.. {
                let Some(history) = histories.next().await? else { break };
                if history.is_current_by_choice() {
                    report.warn(CURRENT_BY_CHOICE);
                }
                if history.is_modified && history.obstacle.is_none() {
                    report.warn(MODIFIED);
                }
                let name = history.name.clone();
                running.push(rewind.run(history));
                if started.elapsed() >= self.time_limit {
                    report.continue_after = Some(name);
                    break;
                }
                if running.len() >= CONCURRENT_OBJECTS
                    && let Some(outcome) = running.next().await
                {
                    self.record(&mut report, outcome?);
                }
                if applied && count % OBJECTS_PER_CHECK == 0 {
                    self.checked_container().await?;
                }
            }
            Ok::<_, Error>(())
        }
        .await;
        // Also after an error: a link that is dropped would leave its multipart upload open.
        while let Some(outcome) = running.next().await {
            result = result.and(outcome.map(|outcome| self.record(&mut report, outcome)));
        }
        report.failures.sort_by(|a, b| a.object.cmp(&b.object));
        result?;
        // Versions may have been deleted before the listing reached them.
        self.check_history(&mut report).await?;
        Ok(report)
    }

    async fn check_history(&self, report: &mut RewindReport) -> Result<(), Error> {
        let lost = self.client.lost_history(&self.account, &self.container).await?;
        if !lost.iter().any(|period| period.contains(&self.to)) {
            return Ok(());
        }
        if self.accepts_loss {
            report.incomplete = true;
            report.warn(INCOMPLETE);
            return Ok(());
        }
        let changed = if report.applied { report.restored + report.marked } else { 0 };
        let outcome = match changed {
            0 => "Nothing was changed".to_owned(),
            _ => format!("That happened during the rewind, which changed {changed} of the objects"),
        };
        let message = format!(
            "bucket {} cannot be rewound completely: {INCOMPLETE}. {outcome}",
            self.container
        );
        Err(model::Error::new(ErrorKind::Conflict, Subject::Object, message).into())
    }

    async fn checked_container(&self) -> Result<Container, Error> {
        let (container, role) =
            self.client.show_container_with_role(&self.account, &self.container).await?;
        let account = model::text::shell_word(self.account.as_str());
        let bucket = format!("{} -a {account}", model::text::shell_word(self.container.as_str()));
        let problem = match container.versioning {
            _ if role.replica => {
                format!(
                    "is a replica: rewind its source, or first run `cairn replication promote {bucket}`"
                )
            }
            Versioning::Unlimited | Versioning::Keep(_) => return Ok(container),
            Versioning::Newest(_) | Versioning::Paused => {
                format!(
                    "does not keep every version, so a rewind would delete versions: first run \
                 `cairn bucket set {bucket} --versioning unlimited`"
                )
            }
            Versioning::Disabled | Versioning::Suspended => {
                format!(
                    "has no versioning, so it keeps no earlier versions. To be able to rewind from now \
                 on, run `cairn bucket set {bucket} --versioning unlimited`"
                )
            }
        };
        let message = format!("bucket {} {problem}", self.container);
        Err(model::Error::new(ErrorKind::Conflict, Subject::Container, message).into())
    }

    fn record(&self, report: &mut RewindReport, outcome: Outcome) {
        report.scanned += 1;
        match outcome {
            Outcome::Unchanged => report.unchanged += 1,
            Outcome::Skipped => report.skipped += 1,
            Outcome::Marked => {
                report.marked += 1;
                report.warn(MARKED);
            }
            Outcome::Restored { bytes } => {
                report.restored += 1;
                report.restored_bytes += bytes;
            }
            Outcome::Failed { object, reason } => {
                report.failed += 1;
                if report.failures.len() < MAX_LISTED_FAILURES {
                    report.failures.push(RewindFailure { object, reason });
                }
            }
        }
        (self.on_progress)(report);
    }
}

impl RewindReport {
    fn warn(&mut self, warning: &str) {
        if !self.warnings.iter().any(|known| known == warning) {
            self.warnings.push(warning.to_owned());
        }
    }
}

const INCOMPLETE: &str = "versions of that time were deleted permanently, so some objects can \
    only get an older version, or stay missing";

const UNRECORDED: &str = "permanent deletions were not recorded before the upgrade to feature level 13: an object whose \
    version of that time was deleted gets an older version or stays missing, unnoticed";

const MARKED: &str = "objects get a delete marker if they have no version of that time";

const MODIFIED: &str = "some versions were changed in place since that time: if their data is intact, it is \
    restored, but with the metadata that they have now";

const CURRENT_BY_CHOICE: &str = "some objects had an older version made current, which their history does \
    not record: undoing this rewind gives them their newest version instead";

fn warnings(container: &Container, to: u64) -> Vec<String> {
    let all = [
        (to < container.created, "the time is before the creation of the bucket"),
        (
            container.lock.is_some_and(|lock| lock.default.is_some()),
            "the bucket's default retention locks the restored versions",
        ),
        (container.quota.is_some(), "the bucket's quota counts the restored versions"),
    ];
    all.iter().filter(|(applies, _)| *applies).map(|(_, text)| (*text).to_owned()).collect()
}
