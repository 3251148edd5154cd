//! The background workers of a cluster, and an operator's settings for them.

use crate::{Error, JobKind, level};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, str::FromStr, time::Duration};

const DAY: Duration = Duration::from_secs(24 * 3600);

/// The lowest rate limit of re-encoding, in bytes per second. A slower source makes the writer end metachunks early.
const MIN_REENCODE_RATE: u64 = 1_000_000;

/// The lowest rate limit of replication, in bytes per second. Below it, concurrent transfers would time out.
const MIN_REPLICATION_RATE: u64 = 100_000;

/// Declares both enums, so that the workers that they share have the same numbers.
macro_rules! workers {
    ($($(#[$doc:meta])* $name:ident,)* ; $($(#[$later_doc:meta])* $later:ident,)*) => {
        /// A kind of background work. This enum cannot grow; [`WorkerId`] also has the workers that were added later.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "lowercase")]
        pub enum Worker {
            $($(#[$doc])* $name,)*
        }

        /// Any kind of background work.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "lowercase")]
        #[non_exhaustive]
        pub enum WorkerId {
            $($(#[$doc])* $name,)*
            $($(#[$later_doc])* $later,)*
        }

        impl Worker {
            /// Every variant.
            pub const ALL: [Self; 16] = [$(Self::$name,)*];
        }

        impl WorkerId {
            /// Every worker.
            pub const ALL: &[Self] = &[$(Self::$name,)* $(Self::$later,)*];
        }
    };
}

// Stored records identify a worker by number, so add workers only at the end.
workers! {
    /// Rebuilds lost chunks.
    Repair,
    /// Drains volumes and rebalances them.
    Moves,
    /// The redundancy scan: counts the losses that each metachunk survives.
    Census,
    /// Reconciliation of disks and metadata: finds missing chunks and garbage.
    Comparison,
    /// Reads every chunk and verifies its checksums.
    Scrub,
    /// Removes volumes that are lost and empty.
    Removal,
    /// Deletes the chunks of deleted objects.
    Deletions,
    /// Removes expired versions.
    Expiry,
    /// Removes the parts of aborted uploads.
    Parts,
    /// Moves inline data into packs.
    Packs,
    /// Propagates containers' counters to their accounts.
    Outbox,
    /// Records which volumes are up.
    Liveness,
    /// Syncs a metadata node's key-value stores, takes Raft snapshots, truncates its log and updates its gauges.
    Keeper,
    /// Adds and removes metadata nodes, and balances leadership across them.
    Members,
    /// Stores a backup of the metadata in the cluster.
    Backup,
    /// After a restore, finds the chunks that have moved since the backup.
    Recovery,
    ;
    /// Rewrites objects with another code or volume class.
    Reencode,
    /// Applies the lifecycle rules of buckets.
    Lifecycle,
    /// Delivers the events of buckets to webhooks.
    Notifications,
    /// Sends the changes of buckets to remotes.
    Replication,
}

/// The unit of a worker's rate limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Unit {
    /// Bytes of chunks, per volume. For re-encoding: bytes of objects, per metadata node. For replication: bytes sent,
    /// per gateway.
    Bytes,
    /// Chunks, per metadata node.
    Chunks,
}

impl Worker {
    /// The longest pause, so that a forgotten pause eventually expires.
    pub const MAX_PAUSE: Duration = DAY.saturating_mul(7);

    /// Its name in commands, JSON and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Repair => "repair",
            Self::Moves => "moves",
            Self::Census => "census",
            Self::Comparison => "comparison",
            Self::Scrub => "scrub",
            Self::Removal => "removal",
            Self::Deletions => "deletions",
            Self::Expiry => "expiry",
            Self::Parts => "parts",
            Self::Packs => "packs",
            Self::Outbox => "outbox",
            Self::Liveness => "liveness",
            Self::Keeper => "keeper",
            Self::Members => "members",
            Self::Backup => "backup",
            Self::Recovery => "recovery",
        }
    }

    /// The default time between its passes; for removal, how long a volume must have been down.
    pub fn period(self) -> Option<Duration> {
        match self {
            Self::Census | Self::Backup => Some(DAY),
            Self::Comparison => Some(7 * DAY),
            Self::Scrub | Self::Removal => Some(30 * DAY),
            _ => None,
        }
    }

    /// The unit of the worker's rate limit, if it supports one.
    pub fn unit(self) -> Option<Unit> {
        match self {
            Self::Repair | Self::Moves | Self::Scrub => Some(Unit::Bytes),
            Self::Census | Self::Comparison => Some(Unit::Chunks),
            _ => None,
        }
    }

    /// The default rate limit in units per second; 0 means no limit.
    pub fn rate(self) -> u64 {
        match self {
            Self::Repair => 100_000_000,
            Self::Moves => 50_000_000,
            // A pass over 10^9 objects of nine chunks takes five days on one node.
            Self::Comparison => 20_000,
            _ => 0,
        }
    }

    /// Whether the worker can safely be paused.
    pub fn can_pause(self) -> bool {
        !matches!(self, Self::Census | Self::Liveness | Self::Keeper | Self::Members)
    }

    /// Whether an operator can trigger a run.
    pub fn can_run(self) -> bool {
        self.has_passes() || self == Self::Backup
    }

    /// Whether an operator can request a pass. A pass of `Moves` is a rebalance.
    pub fn has_passes(self) -> bool {
        matches!(self, Self::Moves | Self::Census | Self::Comparison | Self::Scrub)
    }
}

impl fmt::Display for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Worker {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self, Error> {
        let worker = name.parse::<WorkerId>()?.released();
        worker.ok_or_else(|| Error::invalid(format!("worker {name} is not supported here")))
    }
}

impl WorkerId {
    /// The workers that run in gateways.
    pub const IN_GATEWAYS: &[Self] = &[Self::Lifecycle, Self::Notifications, Self::Replication];

    /// The feature level that its settings need.
    pub fn level(self) -> u32 {
        match self {
            Self::Reencode => level::REENCODING,
            Self::Lifecycle | Self::Notifications | Self::Replication => level::GATEWAY_WORKERS,
            _ => level::MAINTENANCE,
        }
    }

    /// The same worker as a [`Worker`], if that enum has it.
    pub fn released(self) -> Option<Worker> {
        Worker::ALL.get(self as usize).copied()
    }

    /// Its name in commands, JSON and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Lifecycle => "lifecycle",
            Self::Notifications => "notifications",
            Self::Replication => "replication",
            _ => self.released().map_or("reencode", Worker::name),
        }
    }

    /// As [`Worker::period`].
    pub fn period(self) -> Option<Duration> {
        self.released()?.period()
    }

    /// As [`Worker::unit`]. [`Self::unit_name`] also has the units that [`Unit`] cannot name.
    pub fn unit(self) -> Option<Unit> {
        match self {
            Self::Reencode | Self::Replication => Some(Unit::Bytes),
            _ => self.released()?.unit(),
        }
    }

    /// The unit of the worker's rate limit, if it supports one: `bytes`, `chunks`, `actions` or `events`.
    pub fn unit_name(self) -> Option<&'static str> {
        match (self, self.unit()) {
            (Self::Lifecycle, _) => Some("actions"),
            (Self::Notifications, _) => Some("events"),
            (_, Some(Unit::Bytes)) => Some("bytes"),
            (_, Some(Unit::Chunks)) => Some("chunks"),
            (_, None) => None,
        }
    }

    /// As [`Worker::rate`].
    pub fn rate(self) -> u64 {
        match self {
            Self::Reencode => 50_000_000,
            _ => self.released().map_or(0, Worker::rate),
        }
    }

    /// As [`Worker::can_pause`].
    pub fn can_pause(self) -> bool {
        self.released().is_none_or(Worker::can_pause)
    }

    /// As [`Worker::can_run`].
    pub fn can_run(self) -> bool {
        self.released().is_some_and(Worker::can_run)
    }

    /// As [`Worker::has_passes`].
    pub fn has_passes(self) -> bool {
        self.released().is_some_and(Worker::has_passes)
    }
}

impl From<Worker> for WorkerId {
    fn from(worker: Worker) -> Self {
        Self::ALL[worker as usize]
    }
}

impl From<JobKind> for WorkerId {
    fn from(kind: JobKind) -> Self {
        match kind {
            JobKind::Lifecycle => Self::Lifecycle,
            JobKind::Notifications => Self::Notifications,
        }
    }
}

impl fmt::Display for WorkerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for WorkerId {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self, Error> {
        Self::ALL.iter().copied().find(|worker| worker.name() == name).ok_or_else(|| {
            let name: String = name.chars().take(80).collect();
            Error::invalid(format!(
                "unknown worker {name:?}; the workers are {}",
                worker_names(|_| true)
            ))
        })
    }
}

fn worker_names(filter: fn(WorkerId) -> bool) -> String {
    let workers = WorkerId::ALL.iter().copied().filter(|kind| filter(*kind));
    workers.map(WorkerId::name).collect::<Vec<_>>().join(", ")
}

/// An operator's settings for one worker. `None` means the default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerSetting {
    /// The end of its pause, in microseconds since 1970.
    pub paused_until: Option<u64>,
    /// The rate limit in units per second; 0 means no limit.
    pub rate: Option<u64>,
    /// Its period in seconds.
    pub period_seconds: Option<u64>,
    /// The map epoch in which a pass was last requested; 0 if never.
    pub requested: u64,
}

/// The settings of all workers. The public field has only those of [`Worker`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WorkerSettings(pub BTreeMap<Worker, WorkerSetting>, BTreeMap<WorkerId, WorkerSetting>);

impl WorkerSettings {
    /// The settings of one worker.
    pub fn of(&self, worker: Worker) -> WorkerSetting {
        self.by_id(worker.into())
    }

    /// As [`Self::of`], for any worker.
    pub fn by_id(&self, worker: WorkerId) -> WorkerSetting {
        self.iter().find(|(id, _)| *id == worker).map(|(_, setting)| setting).unwrap_or_default()
    }

    /// Replaces the settings of one worker.
    pub fn set(&mut self, worker: impl Into<WorkerId>, setting: WorkerSetting) {
        let worker = worker.into();
        match worker.released() {
            Some(worker) => self.0.insert(worker, setting),
            None => self.1.insert(worker, setting),
        };
    }

    /// The workers that have settings.
    pub fn iter(&self) -> impl Iterator<Item = (WorkerId, WorkerSetting)> {
        let released = self.0.iter().map(|(worker, setting)| ((*worker).into(), *setting));
        released.chain(self.1.iter().map(|(worker, setting)| (*worker, *setting)))
    }

    /// The end of a worker's pause, if it is paused at `now`.
    pub fn pause(&self, worker: Worker, now: u64) -> Option<u64> {
        self.pause_by_id(worker.into(), now)
    }

    /// As [`Self::pause`], for any worker.
    pub fn pause_by_id(&self, worker: WorkerId, now: u64) -> Option<u64> {
        self.by_id(worker).paused_until.filter(|until| now < *until)
    }

    /// A worker's rate limit in units per second; 0 means no limit.
    pub fn rate(&self, worker: Worker) -> u64 {
        self.rate_by_id(worker.into())
    }

    /// As [`Self::rate`], for any worker.
    pub fn rate_by_id(&self, worker: WorkerId) -> u64 {
        self.by_id(worker).rate.unwrap_or(worker.rate())
    }

    /// A worker's period in microseconds; 0 if it has none.
    pub fn period_micros(&self, worker: Worker) -> u64 {
        let default = worker.period().unwrap_or_default().as_secs();
        self.of(worker).period_seconds.unwrap_or(default).saturating_mul(1_000_000)
    }
}

/// A change of a worker's settings. `None` leaves a setting as it is.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerChange {
    /// Pauses the worker for this many seconds; 0 resumes it.
    pub pause_seconds: Option<u64>,
    /// Its rate; `Some(None)` is the default.
    pub rate: Option<Option<u64>>,
    /// Its period; `Some(None)` is the default.
    pub period_seconds: Option<Option<u64>>,
    /// Requests an immediate pass.
    pub run: bool,
}

impl WorkerChange {
    /// The part of the change that is stored in the worker's settings: all but a backup request. That has its own
    /// record, because replicas of older releases would reject it in the settings.
    pub fn of_settings(self, worker: Worker) -> Self {
        Self { run: self.run && worker != Worker::Backup, ..self }
    }

    /// Rejects a setting that is out of range or that the worker does not support.
    pub fn check(&self, worker: Worker) -> Result<(), Error> {
        self.check_for(worker.into())
    }

    /// As [`Self::check`], for any worker.
    pub fn check_for(&self, worker: WorkerId) -> Result<(), Error> {
        let require = |is_set: bool, supports: fn(WorkerId) -> bool, problem: &str| match is_set
            && !supports(worker)
        {
            true => Err(Error::invalid(format!(
                "worker {worker} {problem}; only {}",
                worker_names(supports)
            ))),
            false => Ok(()),
        };
        require(self.pause_seconds.is_some(), WorkerId::can_pause, "cannot be paused")?;
        require(self.rate.is_some(), |kind| kind.unit_name().is_some(), "has no rate")?;
        require(self.period_seconds.is_some(), |kind| kind.period().is_some(), "has no period")?;
        require(self.run, WorkerId::has_passes, "makes no passes")?;
        if self.pause_seconds > Some(Worker::MAX_PAUSE.as_secs()) {
            return Err(Error::invalid("a worker pauses for 7 days at most: renew the pause then"));
        }
        if self.period_seconds == Some(Some(0)) {
            return Err(Error::invalid("a worker's period must be a second or more"));
        }
        if worker == WorkerId::Reencode && matches!(self.rate, Some(Some(1..MIN_REENCODE_RATE))) {
            return Err(Error::invalid(
                "the rate of worker reencode must be 1 MB/s or more; pause the worker instead",
            ));
        }
        if worker == WorkerId::Replication
            && matches!(self.rate, Some(Some(1..MIN_REPLICATION_RATE)))
        {
            return Err(Error::invalid(
                "the rate of worker replication must be 100 kB/s or more; pause the worker instead",
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_worker_has_its_own_name_and_settings() {
        let mut settings = WorkerSettings::default();
        for &worker in WorkerId::ALL {
            assert_eq!(worker.name().parse::<WorkerId>().unwrap(), worker);
            settings.set(worker, WorkerSetting { rate: Some(worker as u64), ..Default::default() });
        }
        assert_eq!(
            (settings.rate(Worker::Recovery), settings.rate_by_id(WorkerId::Reencode)),
            (15, 16)
        );
    }

    #[test]
    fn reencoding_has_a_minimum_rate() {
        for (rate, is_valid) in [(0, true), (1, false), (999_999, false), (1_000_000, true)] {
            let change = WorkerChange { rate: Some(Some(rate)), ..Default::default() };
            assert_eq!(change.check_for(WorkerId::Reencode).is_ok(), is_valid, "{rate}");
            assert!(change.check(Worker::Moves).is_ok());
        }
    }
}
