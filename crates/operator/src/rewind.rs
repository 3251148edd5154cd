//! Rewinds a container to an earlier time. A rewind removes no version, so another rewind undoes it.

mod by_key;
mod current_then;
mod dates;
mod history;
mod in_place;
mod logins;
mod object;
mod report;
mod verify;

pub use report::{EditedObject, IrreversibleChange, KeptObject, RewindFailure, RewindReport};

use crate::cluster::Cluster;
use client::{Client, Error, ListObjects};
use futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use history::Histories;
use logins::LoginChanges;
use model::{
    AccessKeyId, AccountName, Container, ContainerName, ErrorKind, Rules, Subject, Versioning,
    clock::is_future,
};
use object::{ObjectRewind, Outcome};
use report::{CONTINUED, INCOMPLETE, INCOMPLETE_SINCE, KEY_LIMITS, LOGINS, UNRECORDED, warnings};
use std::time::Duration;
use tokio::time::Instant;

const CONCURRENT_OBJECTS: usize = 16;

/// The number of objects after which the container's settings are checked again.
const OBJECTS_PER_CHECK: u64 = 1000;

/// Plans or applies a rewind when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct RewindContainer {
    client: Client,
    account: AccountName,
    container: ContainerName,
    to: u64,
    began: Option<u64>,
    key: Option<AccessKeyId>,
    applies: bool,
    accepts_loss: bool,
    prefix: String,
    after: String,
    time_limit: Duration,
    on_progress: Box<dyn Fn(&RewindReport) + Send + Sync>,
}

impl IntoFuture for RewindContainer {
    type Output = Result<RewindReport, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.run())
    }
}

impl RewindContainer {
    pub(crate) fn new(
        client: &Client,
        account: &AccountName,
        container: &ContainerName,
        to: u64,
    ) -> Self {
        Self {
            client: client.with_rules(Rules::S3),
            account: account.clone(),
            container: container.clone(),
            to,
            began: None,
            key: None,
            applies: false,
            accepts_loss: false,
            prefix: String::new(),
            after: String::new(),
            time_limit: Duration::MAX,
            on_progress: Box::new(|_| {}),
        }
    }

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

    /// Reverts only what this access key and its sessions changed since that time. An object that somebody else wrote
    /// afterwards is kept. [`Self::began`] then has no effect: to continue an interrupted rewind, run it again.
    ///
    /// Any [lost history](Client::lost_history) since that time fails the rewind, unless [`Self::accept_loss`] is set.
    /// [`RewindReport::has_unresolved`] tells whether changes of the key remain.
    pub fn key(mut self, key: AccessKeyId) -> Self {
        self.key = Some(key);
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
        Cluster::of(&self.client).map().await?;
        let container = self.checked_container().await?;
        let now = self.client.metadata().time.now().unwrap_or(u64::MAX);
        let last_change = if is_future(container.modified, now) { now } else { container.modified };
        let (to, began) = (self.to, self.began.unwrap_or(last_change));
        let (applied, warnings) = (self.applies, warnings(&container, to));
        let key = self.key.as_ref();
        let mut report =
            RewindReport { to, began, applied, warnings, key: key.cloned(), ..Default::default() };
        if key.is_some() {
            report.warn(KEY_LIMITS);
            if applied && !self.after.is_empty() {
                report.warn(CONTINUED);
            }
        }
        let recorded = self.client.handle(&self.account, &self.container).fetch().await?;
        let history_needed_since = to.max(container.created);
        if recorded.history_since.is_none_or(|since| history_needed_since < since) {
            report.warn(UNRECORDED);
            if key.is_some() {
                report.irreversible.push(IrreversibleChange::unrecorded(recorded.history_since));
            }
        }
        self.check_history(&mut report).await?;
        (self.on_progress)(&report);

        let rewind =
            ObjectRewind { client: &self.client, container: &container, to, began, applied, key };
        let mut histories = Histories::new(&self.client, &container, self.listing(), to, key);
        let mut logins = LoginChanges::default();
        let mut running = FuturesUnordered::new();
        let mut result = async {
            for count in 1.. {
                let Some(history) = histories.next().await? else { break };
                report.examine(&history);
                if let Some(by_key) = &history.by_key {
                    logins.merge(&by_key.logins);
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
        report.kept_objects.sort_by(|a, b| a.object.cmp(&b.object));
        result?;
        if logins.unattributed() > 0 {
            report.unattributed += logins.unattributed();
            report.warn(LOGINS);
        }
        if let Some(key) = key {
            if applied && !report.has_unresolved_objects() {
                verify::find_concurrent_changes(&rewind, self.listing(), &mut report).await?;
            }
            let changes = self.listing().irreversible_changes().await?;
            report.irreversible.extend(verify::irreversible_changes(changes, key, to, &logins));
            let has_deletions = report.irreversible.iter().any(|change| change.is_deletion);
            report.incomplete |= has_deletions && self.accepts_loss;
        }
        // Versions may have been deleted before the listing reached them.
        self.check_history(&mut report).await?;
        Ok(report)
    }

    fn listing(&self) -> ListObjects {
        let listing = self.client.list_objects(&self.account, &self.container);
        listing.prefix(&self.prefix).marker(&self.after)
    }

    async fn check_history(&self, report: &mut RewindReport) -> Result<(), Error> {
        let lost = self.client.lost_history(&self.account, &self.container).await?;
        let (has_gap, loss) = match self.key {
            // The key may have deleted a version that somebody else wrote after that time.
            Some(_) => (lost.iter().any(|period| period.end > self.to), INCOMPLETE_SINCE),
            None => (lost.iter().any(|period| period.contains(&self.to)), INCOMPLETE),
        };
        if !has_gap {
            return Ok(());
        }
        if self.accepts_loss {
            report.incomplete = true;
            report.warn(loss);
            return Ok(());
        }
        let changed = if report.applied { report.restored + report.marked } else { 0 };
        let outcome = match changed {
            0 => "Nothing was changed".to_owned(),
            _ => format!("That happened during the rewind, which changed {changed} of the objects"),
        };
        let message =
            format!("bucket {} cannot be rewound completely: {loss}. {outcome}", self.container);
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
        report.record(outcome);
        (self.on_progress)(report);
    }
}
