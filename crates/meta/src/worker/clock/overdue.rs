//! Searches for retentions, lifecycle rules and expiries that have waited too long for a confirmation of the clock.
//!
//! When the clock jumps ahead, retentions, rules and expiries ignore that *step* until it is confirmed. On a single
//! node only an operator can confirm a step, and a downtime looks like one. A step alone is no problem: a store may
//! have no locks and no rules, or none that would have ended yet. So status reports only what this search finds.

use crate::{consensus::partition::Partition, node::Node, worker::internal_error};
use kvstore::Read;
use model::{
    AuthoredEntry, Container, ContainerId, DocumentKind, Error, JobKind, ListQuery, ListedName,
    ObjectEntry, Upload, UploadsQuery, clock::ClockSteps,
};
use s3::{
    lifecycle::{DueActions, LifecycleConfig, LifecycleDay, LifecycleScan, ListedVersion},
    settings::BucketSettings,
};
use state::{Date, Failure, LockClock, read};
use std::time::Duration;
use tokio::{task::yield_now, time::Instant};

/// Status reports a problem once something has waited for this many microseconds.
const MAX_DELAY: u64 = 24 * 3600 * 1_000_000;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The shortest time between two searches with the same steps of the clock.
const MIN_PAUSE: Duration = Duration::from_secs(10);

/// A search may read every version, so the pause after it is this many times as long.
const PAUSE_FACTOR: u32 = 100;

/// Versions or uploads read before yielding to other tasks.
const PAGE: u32 = 1000;

impl Node {
    /// `ACCOUNT/BUCKET` of a bucket in which something has waited over a day for a confirmation of the clock.
    pub(crate) fn overdue_bucket(&self) -> Option<String> {
        let bucket = self.workers.overdue_bucket.lock().clone();
        // A confirmation ends the problem at once.
        bucket.filter(|_| long_steps(self).is_some())
    }
}

pub async fn run(node: Node) {
    let mut searched_steps = None;
    let mut next_search = Instant::now();
    loop {
        let steps = long_steps(&node);
        if steps != searched_steps || Instant::now() >= next_search {
            let began = Instant::now();
            let found = match &steps {
                Some(steps) => search(&node, steps).await,
                None => Ok(None),
            };
            match found {
                Ok(bucket) => {
                    *node.workers.overdue_bucket.lock() = bucket;
                    searched_steps = steps;
                }
                Err(error) => tracing::debug!(%error, "cannot search for overdue locks and rules"),
            }
            next_search = Instant::now() + MIN_PAUSE.max(began.elapsed() * PAUSE_FACTOR);
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// The unconfirmed steps of the clock, if they can delay something for more than a day. `None` with several voters,
/// which confirm steps without an operator, and on a node that does not lead the directory.
fn long_steps(node: &Node) -> Option<ClockSteps> {
    let directory = node.directory();
    if directory.has_clock_witnesses() || !directory.is_leader() {
        return None;
    }
    directory.clock_steps(node.now()).ok().filter(|steps| steps.longest_delay() > MAX_DELAY)
}

/// The first bucket in which something is overdue.
async fn search(node: &Node, directory_steps: &ClockSteps) -> Result<Option<String>, Error> {
    for partition in node.partitions.values() {
        // After a start, the log must be applied first.
        drop(partition.linearizable_view().await?);
        let now = node.now();
        let search = PartitionSearch {
            partition,
            now,
            lock_steps: partition.clock_steps(now).map_err(internal_error)?,
            rule_steps: directory_steps,
            are_rules_deferred: partition.clock_jump(now).is_some(),
        };
        if let Some(bucket) = search.overdue_container().await.map_err(internal_error)? {
            return Ok(Some(format!("{}/{}", bucket.account, bucket.name)));
        }
    }
    Ok(None)
}

struct PartitionSearch<'a> {
    partition: &'a Partition,
    now: u64,
    /// The steps by which the partition prolongs retentions.
    lock_steps: ClockSteps,
    /// The steps by which gateways delay lifecycle rules.
    rule_steps: &'a ClockSteps,
    /// Whether a recent jump keeps gateways from applying any rule.
    are_rules_deferred: bool,
}

impl PartitionSearch<'_> {
    /// A day ago. A retention, rule or expiry that was due by then, and still waits, is overdue.
    fn deadline(&self) -> u64 {
        self.now.saturating_sub(MAX_DELAY)
    }

    fn read<T>(&self, query: impl FnOnce(&dyn Read) -> Result<T, Failure>) -> Result<T, Failure> {
        query(&*self.partition.local_view())
    }

    async fn overdue_container(&self) -> Result<Option<Container>, Failure> {
        if let Some(id) =
            self.read(|view| read::delayed_expiry(view, Date::from_micros(self.deadline())))?
        {
            return self.read(|view| read::find_container(view, &id));
        }
        let mut after = None;
        loop {
            let (names, next) =
                self.read(|view| read::find_containers(view, None, after.as_ref()))?;
            for (account, name) in names {
                let id = ContainerId::of(&account, &name);
                if let Some(container) = self.read(|view| read::find_container(view, &id))?
                    && self.is_overdue(&container).await?
                {
                    return Ok(Some(container));
                }
                yield_now().await;
            }
            if next.is_none() {
                return Ok(None);
            }
            after = next;
        }
    }

    async fn is_overdue(&self, container: &Container) -> Result<bool, Failure> {
        let rules = self.read(|view| active_rules(view, &container.id))?;
        let has_locks_or_rules = container.lock.is_some() || rules.is_some();
        if has_locks_or_rules && self.has_overdue_version(&container.id, rules.as_ref()).await? {
            return Ok(true);
        }
        match &rules {
            Some(rules) => self.has_overdue_upload(&container.id, rules).await,
            None => Ok(false),
        }
    }

    async fn has_overdue_version(
        &self,
        id: &ContainerId,
        rules: Option<&LifecycleConfig>,
    ) -> Result<bool, Failure> {
        let tags = rules.is_some_and(LifecycleConfig::needs_tags);
        let mut query = ListQuery { versions: true, tags, limit: PAGE, ..ListQuery::default() };
        let mut scans = rules.map(|rules| RuleScans::new(self, rules));
        loop {
            let page = self.read(|view| read::list_objects_with_writers(view, id, &query))?;
            for entry in page.items.into_iter().filter_map(ListedName::entry) {
                if self.is_lock_overdue(&entry.entry)
                    || scans.as_mut().is_some_and(|scans| scans.step(entry))
                {
                    return Ok(true);
                }
            }
            let Some(next) = page.next else { return Ok(scans.is_some_and(RuleScans::finish)) };
            (query.marker, query.marker_version) = next;
            yield_now().await;
        }
    }

    /// Whether a retention ended over a day ago by the clock, but still binds because the unconfirmed steps prolong it.
    fn is_lock_overdue(&self, entry: &ObjectEntry) -> bool {
        let deadline = LockClock::without_jumps(Date::from_micros(self.deadline()));
        let skipped = Duration::from_micros(self.lock_steps.delay(entry.created));
        let now = LockClock::new(Date::from_micros(self.now), skipped);
        let should_have_ended = entry.lock.retention.is_some() && !deadline.binds(entry.lock);
        should_have_ended && now.binds(entry.lock)
    }

    async fn has_overdue_upload(
        &self,
        id: &ContainerId,
        rules: &LifecycleConfig,
    ) -> Result<bool, Failure> {
        let is_overdue = |upload: Upload| {
            let start = upload.age_start(self.now);
            let expiry = rules.upload_expiry(upload.object.as_str(), start, LifecycleDay::REAL);
            let Some((end, _)) = expiry else { return false };
            let waits = self.are_rules_deferred || !self.rule_steps.is_over(start, end, self.now);
            end <= self.deadline() && waits
        };
        let mut query = UploadsQuery { limit: PAGE, ..UploadsQuery::default() };
        loop {
            let page = self.read(|view| read::list_uploads(view, id, &query))?;
            if page.items.into_iter().filter_map(ListedName::entry).any(is_overdue) {
                return Ok(true);
            }
            let Some(next) = page.next else { return Ok(false) };
            (query.marker, query.marker_upload) = next;
            yield_now().await;
        }
    }
}

/// A container's lifecycle rules, unless no gateway applies them, as in a replica.
fn active_rules(view: &dyn Read, id: &ContainerId) -> Result<Option<LifecycleConfig>, Failure> {
    let jobs = read::jobs_of(view, id)?;
    if !jobs.iter().any(|job| job.kind == JobKind::Lifecycle && job.due.is_some()) {
        return Ok(None);
    }
    let stored = read::bucket_configuration(view, id, DocumentKind::Lifecycle)?;
    let mut settings = BucketSettings::default();
    settings.load(DocumentKind::Lifecycle, stored.as_ref().map(|(_, bytes)| &bytes[..]));
    Ok(settings.lifecycle)
}

/// Compares what the rules should have done a day ago with what a gateway does now.
struct RuleScans<'a> {
    search: &'a PartitionSearch<'a>,
    /// Applies the rules at the deadline, as if every step of the clock were confirmed.
    by_clock: LifecycleScan<'a>,
    /// Applies the rules now, delayed by the unconfirmed steps.
    as_gateway: LifecycleScan<'a>,
}

impl<'a> RuleScans<'a> {
    fn new(search: &'a PartitionSearch<'a>, rules: &'a LifecycleConfig) -> Self {
        let scan = || LifecycleScan::new(rules, LifecycleDay::REAL);
        let as_gateway = scan().with_clock_steps(search.rule_steps.clone());
        Self { search, by_clock: scan(), as_gateway }
    }

    /// Processes the next entry of the listing, and returns whether an action is overdue.
    fn step(&mut self, revision: AuthoredEntry) -> bool {
        // A rule with a fixed date may have been due long before the version was written. A version that is less than a
        // day old cannot have waited for a day.
        let is_old = revision.entry.created <= self.search.deadline();
        let version = ListedVersion::from(revision);
        let mut due = DueActions::default();
        let mut done = DueActions::default();
        self.by_clock.step(version.clone(), self.search.deadline(), &mut due);
        self.as_gateway.step(version, self.search.now, &mut done);
        is_old && self.is_delayed(&due, &done)
    }

    /// As [`Self::step`], at the end of the listing.
    fn finish(mut self) -> bool {
        let mut due = DueActions::default();
        let mut done = DueActions::default();
        self.by_clock.finish(&mut due);
        self.as_gateway.finish(&mut done);
        self.is_delayed(&due, &done)
    }

    /// Whether actions were `due` a day ago, while a gateway would do none now. `done` has the gateway's actions.
    fn is_delayed(&self, due: &DueActions, done: &DueActions) -> bool {
        let deletes_nothing = done.expired.is_empty() || self.search.are_rules_deferred;
        // A transition stays due after it has happened. So it counts as delayed only if the gateway's scan finds no
        // action at all.
        let does_nothing = done.expired.is_empty() && done.transitions.is_empty();
        let is_expiry_delayed = !due.expired.is_empty() && deletes_nothing;
        let is_transition_delayed = !due.transitions.is_empty() && does_nothing;
        is_expiry_delayed || is_transition_delayed
    }
}
