//! The daily backup of the metadata, which the leader of the cluster partition stores in the cluster itself.

use crate::{identity::now_micros, output::time};
use client::{Client, ObjectEntry, Source};
use meta::Node;
use model::{
    AccountName, BACKUPS_CONTAINER, ClusterMap, ContainerName, Error, ObjectName, PolicyName,
    SYSTEM_ACCOUNT, Worker,
    clock::{MAX_SKEW, is_future},
};
use std::time::Duration;
use tokio::time::Instant;
use work::{BackgroundTask, NextStep, WorkMeter};

/// The number of backups to keep.
const BACKUPS_TO_KEEP: usize = 3;

/// How long a due backup waits after startup, when the process has other work. The metadata records since when the
/// backup is due, so restarts do not prolong the delay.
const STARTUP_DELAY: Duration = Duration::from_secs(10 * 60);

/// Backups run for at most 1/`DUTY_CYCLE_DIVISOR` of the time.
const DUTY_CYCLE_DIVISOR: u32 = 20;

/// How long volumes may take to register after startup. Until then a failed backup is retried silently.
const VOLUME_REGISTRATION_TIMEOUT: Duration = Duration::from_secs(30);

const IDLE: NextStep = NextStep::Wait(Duration::from_secs(1));

pub async fn run(node: Node, client: Client) {
    let started = Instant::now();
    let new_worker = || BackupWorker {
        node: node.clone(),
        client: client.clone(),
        started,
        newest: None,
        idle_until: started,
    };
    node.clone().run_worker(Worker::Backup, || node.makes_backups(), new_worker).await;
}

struct BackupWorker {
    node: Node,
    client: Client,
    started: Instant,
    /// The time of the newest backup, once it was looked up; 0 if there is none.
    newest: Option<u64>,
    /// No scheduled backup starts before this time; see `DUTY_CYCLE_DIVISOR`.
    idle_until: Instant,
}

impl BackgroundTask for BackupWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let (period, step_started) = (self.node.worker_period(Worker::Backup), Instant::now());
        let now = now_micros(&self.client);
        let age = |time: u64| Duration::from_micros(now.saturating_sub(time));
        let (due, wait) = (self.node.backup_schedule()?, period.min(STARTUP_DELAY));
        let is_recent = |time: u64| age(time) < period && !is_future(time, now);
        let is_fresh = due.due_since().is_none() && self.newest.is_some_and(is_recent);
        if !due.is_requested() && (is_fresh || step_started < self.idle_until) {
            return Ok(IDLE);
        }
        // Health checks report only a worker's internal errors, so a failed backup becomes one, except during startup.
        let is_starting = self.started.elapsed() < VOLUME_REGISTRATION_TIMEOUT;
        let to_worker_error = |error| {
            let cause = match error {
                // Reading the metadata failed.
                client::Error::Source(cause) => cause.to_string(),
                other => other.to_string(),
            };
            let message = format!("cannot store a backup of the metadata: {cause}");
            if is_starting { Error::unavailable(message) } else { Error::internal(message) }
        };
        if self.newest.is_none() {
            let last = self.node.last_backup().await.map_err(client::Error::from);
            self.newest = Some(last.map_err(to_worker_error)?.unwrap_or(0));
            return Ok(NextStep::Wait(Duration::ZERO));
        }
        if !due.is_requested() && self.started.elapsed() < wait {
            match due.due_since() {
                None => return self.node.set_backup_due(due, true).await.map(|()| IDLE),
                Some(since) if age(since) < wait => return Ok(IDLE),
                Some(_) => {}
            }
        }
        Box::pin(self.store(now)).await.map_err(to_worker_error)?;
        self.idle_until = step_started + step_started.elapsed() * DUTY_CYCLE_DIVISOR;
        self.prune().await.map_err(to_worker_error)?;
        self.newest = Some(now_micros(&self.client));
        if due.due_since().is_some() {
            self.node.set_backup_due(due, false).await?;
        }
        Ok(IDLE)
    }
}

impl BackupWorker {
    async fn store(&self, now: u64) -> Result<(), client::Error> {
        let ((account, container), name) =
            (location()?, time::rfc3339_from_seconds(now / 1_000_000).parse()?);
        let (map, goals) = self.client.map_and_goals().await?;
        let policy = safest_policy(&map, &goals);
        let put = self.client.put_object(
            &account,
            &container,
            &name,
            Source::stream(self.node.backup()?),
        );
        let stored = put.autocreate(true).policy(policy).as_chunks().await?;
        tracing::info!(%name, bytes = stored.size, "stored a backup of the metadata");
        Ok(())
    }

    /// Deletes old backups. Backups from before a restore may be missing from the disks, so they do not count, and are
    /// deleted once a later backup exists.
    async fn prune(&self) -> Result<(), client::Error> {
        let (account, container) = location()?;
        let first = self.node.first_backup_version().await?;
        let mut backups: Vec<ObjectEntry> =
            match self.client.list_objects(&account, &container).await {
                Ok(page) => page.items.into_iter().filter_map(|item| item.entry()).collect(),
                Err(client::Error::NoSuchContainer(_) | client::Error::NoSuchAccount(_)) => {
                    Vec::new()
                }
                Err(error) => return Err(error),
            };
        backups.sort_by_key(|backup| std::cmp::Reverse(backup.version));
        let usable = backups.iter().filter(|backup| backup.version >= first);
        let mut kept: Vec<_> = usable.take(BACKUPS_TO_KEEP).map(|backup| &backup.name).collect();
        if kept.is_empty() {
            return Ok(());
        }
        // A name from the future passes for the newest. But if only the last name is from the past, the clock may be
        // behind.
        let soon = time::rfc3339_from_seconds((now_micros(&self.client) + MAX_SKEW) / 1_000_000);
        let is_past = |name: &&ObjectName| name.as_str() <= soon.as_str();
        if kept.iter().copied().filter(is_past).count() > 1 {
            kept.retain(is_past);
        }
        for old in backups.iter().filter(|backup| !kept.contains(&&backup.name)) {
            self.client.delete_object(&account, &container, &old.name).await?;
        }
        Ok(())
    }
}

/// The account and the container of backups.
fn location() -> Result<(AccountName, ContainerName), Error> {
    Ok((SYSTEM_ACCOUNT.parse()?, BACKUPS_CONTAINER.parse()?))
}

/// The policy that survives the most losses, among those narrow enough that backups never block a drain or a repair.
/// It may be as wide as the default policy. If that is narrower than 3, it may be up to 3 wide while one volume stays
/// spare. A default policy with a goal is the only wide candidate, because no other follows a shrinking cluster.
fn safest_policy(map: &ClusterMap, goals: &model::Goals) -> PolicyName {
    let class = map.classes.get(&map.default_policy);
    let volumes = map.pool(class).iter().filter(|volume| volume.takes_chunks()).count();
    let default_width = map
        .policies
        .iter()
        .find(|policy| policy.name == map.default_policy)
        .map_or(1, |policy| policy.method.width());
    let width = default_width.min(volumes).max(volumes.saturating_sub(1).min(3));
    let goal = goals.covering(&map.default_policy);
    let fitting = map.policies.iter().filter(|policy| {
        map.classes.get(&policy.name) == class
            && policy.small.is_none()
            && *goals.resolve(&policy.name) == policy.name
            && goal.is_none_or(|goal| goal.policy == policy.name || policy.method.width() <= 3)
            && policy.method.width() <= width
    });
    let safest = fitting
        .max_by_key(|policy| (policy.method.parity(), std::cmp::Reverse(policy.method.data())));
    safest.map_or(&map.default_policy, |policy| &policy.name).clone()
}
