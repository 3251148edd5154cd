//! The background workers of a cluster, and an operator's settings for them.

use crate::{Error, JobKind};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, str::FromStr, time::Duration};

const DAY: Duration = Duration::from_secs(24 * 3600);

/// The lowest rate limit of re-encoding, in bytes per second. A slower source makes the writer end metachunks early.
const MIN_REENCODE_RATE: u64 = 1_000_000;

/// The lowest rate limit of replication, in bytes per second. Below it, concurrent transfers would time out.
const MIN_REPLICATION_RATE: u64 = 100_000;

/// A kind of background work. Stored records identify a worker by its position, so add workers only at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Worker {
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
    /// Actions of lifecycle rules.
    Actions,
    /// Events for webhooks.
    Events,
}

impl Unit {
    /// Its name in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Bytes => "bytes",
            Self::Chunks => "chunks",
            Self::Actions => "actions",
            Self::Events => "events",
        }
    }
}

impl Worker {
    /// Every worker.
    pub const ALL: [Self; 20] = [
        Self::Repair,
        Self::Moves,
        Self::Census,
        Self::Comparison,
        Self::Scrub,
        Self::Removal,
        Self::Deletions,
        Self::Expiry,
        Self::Parts,
        Self::Packs,
        Self::Outbox,
        Self::Liveness,
        Self::Keeper,
        Self::Members,
        Self::Backup,
        Self::Recovery,
        Self::Reencode,
        Self::Lifecycle,
        Self::Notifications,
        Self::Replication,
    ];

    /// The workers that run in gateways.
    pub const IN_GATEWAYS: &[Self] = &[Self::Lifecycle, Self::Notifications, Self::Replication];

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
            Self::Reencode => "reencode",
            Self::Lifecycle => "lifecycle",
            Self::Notifications => "notifications",
            Self::Replication => "replication",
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
            Self::Repair | Self::Moves | Self::Scrub | Self::Reencode | Self::Replication => {
                Some(Unit::Bytes)
            }
            Self::Census | Self::Comparison => Some(Unit::Chunks),
            Self::Lifecycle => Some(Unit::Actions),
            Self::Notifications => Some(Unit::Events),
            _ => None,
        }
    }

    /// The default rate limit in units per second; 0 means no limit.
    pub fn rate(self) -> u64 {
        match self {
            Self::Repair => 100_000_000,
            Self::Moves | Self::Reencode => 50_000_000,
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

    /// Whether an operator can request a pass. A pass of `Moves` is a rebalance, and one of `Reencode` compresses.
    pub fn has_passes(self) -> bool {
        matches!(self, Self::Moves | Self::Reencode | Self::Census | Self::Comparison | Self::Scrub)
    }
}

impl fmt::Display for Worker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl From<JobKind> for Worker {
    fn from(kind: JobKind) -> Self {
        match kind {
            JobKind::Lifecycle => Self::Lifecycle,
            JobKind::Notifications => Self::Notifications,
        }
    }
}

impl FromStr for Worker {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self, Error> {
        Self::ALL.into_iter().find(|worker| worker.name() == name).ok_or_else(|| {
            let name: String = name.chars().take(80).collect();
            Error::invalid(format!(
                "unknown worker {name:?}; the workers are {}",
                worker_names(|_| true)
            ))
        })
    }
}

fn worker_names(filter: fn(Worker) -> bool) -> String {
    let workers = Worker::ALL.into_iter().filter(|kind| filter(*kind));
    workers.map(Worker::name).collect::<Vec<_>>().join(", ")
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

/// The settings of all workers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WorkerSettings(pub BTreeMap<Worker, WorkerSetting>);

impl WorkerSettings {
    /// The settings of one worker.
    pub fn of(&self, worker: Worker) -> WorkerSetting {
        self.0.get(&worker).copied().unwrap_or_default()
    }

    /// Replaces the settings of one worker.
    pub fn set(&mut self, worker: Worker, setting: WorkerSetting) {
        self.0.insert(worker, setting);
    }

    /// The workers that have settings.
    pub fn iter(&self) -> impl Iterator<Item = (Worker, WorkerSetting)> {
        self.0.iter().map(|(worker, setting)| (*worker, *setting))
    }

    /// The end of a worker's pause, if it is paused at `now`.
    pub fn pause(&self, worker: Worker, now: u64) -> Option<u64> {
        self.of(worker).paused_until.filter(|until| now < *until)
    }

    /// A worker's rate limit in units per second; 0 means no limit.
    pub fn rate(&self, worker: Worker) -> u64 {
        self.of(worker).rate.unwrap_or(worker.rate())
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
    /// record.
    pub fn of_settings(self, worker: Worker) -> Self {
        Self { run: self.run && worker != Worker::Backup, ..self }
    }

    /// Rejects a setting that is out of range or that the worker does not support.
    pub fn check(&self, worker: Worker) -> Result<(), Error> {
        let require = |is_set: bool, supports: fn(Worker) -> bool, problem: &str| match is_set
            && !supports(worker)
        {
            true => Err(Error::invalid(format!(
                "worker {worker} {problem}; only {}",
                worker_names(supports)
            ))),
            false => Ok(()),
        };
        require(self.pause_seconds.is_some(), Worker::can_pause, "cannot be paused")?;
        require(self.rate.is_some(), |kind| kind.unit().is_some(), "has no rate")?;
        require(self.period_seconds.is_some(), |kind| kind.period().is_some(), "has no period")?;
        require(self.run, Worker::has_passes, "makes no passes")?;
        if self.pause_seconds > Some(Worker::MAX_PAUSE.as_secs()) {
            return Err(Error::invalid("a worker pauses for 7 days at most: renew the pause then"));
        }
        if self.period_seconds == Some(Some(0)) {
            return Err(Error::invalid("a worker's period must be a second or more"));
        }
        if worker == Worker::Reencode && matches!(self.rate, Some(Some(1..MIN_REENCODE_RATE))) {
            return Err(Error::invalid(
                "the rate of worker reencode must be 1 MB/s or more; pause the worker instead",
            ));
        }
        if worker == Worker::Replication && matches!(self.rate, Some(Some(1..MIN_REPLICATION_RATE)))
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
        for (position, worker) in Worker::ALL.into_iter().enumerate() {
            assert_eq!(worker as usize, position);
            assert_eq!(worker.name().parse::<Worker>().unwrap(), worker);
            settings.set(worker, WorkerSetting { rate: Some(worker as u64), ..Default::default() });
        }
        assert_eq!((settings.rate(Worker::Recovery), settings.rate(Worker::Reencode)), (15, 16));
    }

    #[test]
    fn reencoding_has_a_minimum_rate() {
        for (rate, is_valid) in [(0, true), (1, false), (999_999, false), (1_000_000, true)] {
            let change = WorkerChange { rate: Some(Some(rate)), ..Default::default() };
            assert_eq!(change.check(Worker::Reencode).is_ok(), is_valid, "{rate}");
            assert!(change.check(Worker::Moves).is_ok());
        }
    }
}
