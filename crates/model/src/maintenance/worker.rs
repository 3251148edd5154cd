//! The background workers of a cluster, and an operator's settings for them.

use crate::Error;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt, str::FromStr, time::Duration};

const DAY: Duration = Duration::from_secs(24 * 3600);

/// A kind of background work. Records know it by its number, so new ones come last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Worker {
    /// Rebuilds lost chunks.
    Repair,
    /// Drains volumes and rebalances them.
    Moves,
    /// Counts the losses that each metachunk survives.
    Census,
    /// Compares disks and metadata: finds missing chunks and garbage.
    Comparison,
    /// Reads every chunk.
    Scrub,
    /// Removes volumes that are lost and empty.
    Removal,
    /// Deletes the chunks of deleted objects.
    Deletions,
    /// Removes versions whose time has come.
    Expiry,
    /// Removes the parts of aborted uploads.
    Parts,
    /// Moves small contents into packs.
    Packs,
    /// Tells accounts the counters of their containers.
    Outbox,
    /// Records which volumes answer.
    Liveness,
    /// Syncs a metadata node's stores, takes snapshots, cuts its log and sets its gauges.
    Keeper,
    /// Adds and removes metadata nodes, and spreads the lead over them.
    Members,
    /// Stores a backup of the metadata in the cluster.
    Backup,
    /// Finds chunks that moved since the backup, after a restore.
    Recovery,
}

/// The thing that a worker's rate counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Unit {
    /// Bytes of chunks, for each volume.
    Bytes,
    /// Chunks, for each metadata node.
    Chunks,
}

impl Worker {
    /// Every worker.
    pub const ALL: [Self; 16] = [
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
    ];

    /// The longest pause. A pause that was forgotten must end.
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

    /// The unit of its rate, if it can have one.
    pub fn unit(self) -> Option<Unit> {
        match self {
            Self::Repair | Self::Moves | Self::Scrub => Some(Unit::Bytes),
            Self::Census | Self::Comparison => Some(Unit::Chunks),
            _ => None,
        }
    }

    /// Its default rate in units a second; 0 is no limit.
    pub fn rate(self) -> u64 {
        match self {
            Self::Repair => 100_000_000,
            Self::Moves => 50_000_000,
            // A pass over 10^9 objects of nine chunks takes five days on one node.
            Self::Comparison => 20_000,
            _ => 0,
        }
    }

    /// Whether the cluster can do without it for a while.
    pub fn can_pause(self) -> bool {
        !matches!(self, Self::Census | Self::Liveness | Self::Keeper | Self::Members)
    }

    /// Whether an operator can ask for a pass. A pass of the moves is a rebalance.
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
        Self::ALL.into_iter().find(|worker| worker.name() == name).ok_or_else(|| {
            let name: String = name.chars().take(80).collect();
            Error::invalid(format!("there is no worker {name:?}; there are {}", names(|_| true)))
        })
    }
}

fn names(is: fn(Worker) -> bool) -> String {
    Worker::ALL.into_iter().filter(|it| is(*it)).map(Worker::name).collect::<Vec<_>>().join(", ")
}

/// An operator's settings for one worker. Absent ones have their defaults.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerSetting {
    /// Until when it is paused, in microseconds since 1970.
    pub paused_until: Option<u64>,
    /// Units a second; 0 is no limit.
    pub rate: Option<u64>,
    /// Its period in seconds.
    pub period_seconds: Option<u64>,
    /// The epoch of the map in which a pass was last asked for; 0 if none was.
    pub requested: u64,
}

/// The settings of all workers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WorkerSettings(pub BTreeMap<Worker, WorkerSetting>);

impl WorkerSettings {
    /// Those of one worker.
    pub fn of(&self, worker: Worker) -> WorkerSetting {
        self.0.get(&worker).copied().unwrap_or_default()
    }

    /// The end of a worker's pause, if it is paused at `now`.
    pub fn pause(&self, worker: Worker, now: u64) -> Option<u64> {
        self.of(worker).paused_until.filter(|until| now < *until)
    }

    /// A worker's rate in units a second; 0 is no limit.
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
    /// Pauses it for so many seconds; 0 ends a pause.
    pub pause_seconds: Option<u64>,
    /// Its rate; `Some(None)` is the default.
    pub rate: Option<Option<u64>>,
    /// Its period; `Some(None)` is the default.
    pub period_seconds: Option<Option<u64>>,
    /// Asks for a pass now.
    pub run: bool,
}

impl WorkerChange {
    /// Refuses a setting that the worker would not obey.
    pub fn check(&self, worker: Worker) -> Result<(), Error> {
        let needs = |asked: bool, can: fn(Worker) -> bool, lacks: &str| match asked && !can(worker)
        {
            true => Err(Error::invalid(format!("worker {worker} {lacks}; only {}", names(can)))),
            false => Ok(()),
        };
        needs(self.pause_seconds.is_some(), Worker::can_pause, "cannot be paused")?;
        needs(self.rate.is_some(), |it| it.unit().is_some(), "has no rate")?;
        needs(self.period_seconds.is_some(), |it| it.period().is_some(), "has no period")?;
        needs(self.run, Worker::has_passes, "makes no passes")?;
        if self.pause_seconds > Some(Worker::MAX_PAUSE.as_secs()) {
            return Err(Error::invalid("a worker pauses for 7 days at most: renew the pause then"));
        }
        if self.period_seconds == Some(Some(0)) {
            return Err(Error::invalid("a worker's period must be a second or more"));
        }
        Ok(())
    }
}
