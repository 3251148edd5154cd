//! The invariants of the design, with one checker per file.
//!
//! Most are checked during the run, from the disks and state stores. The others are checked at the end, from the
//! clients' history and a final read. A checker returns a description of the violation, or `None`.

pub mod addresses;
pub mod agreement;
pub mod aliases;
pub mod all_partitions;
pub mod atomic_renames;
pub mod bucket_owner;
pub mod caught_up;
pub mod convergence;
pub mod counters;
pub mod dated;
pub mod durable_commit;
pub mod event_delivery;
pub mod expiry_index;
pub mod forward;
pub mod gc_safety;
pub mod goal_met;
pub mod healed;
pub mod health_tolerance;
pub mod kept_vote;
pub mod layout_only;
pub mod linearizable;
pub mod locked_redundancy;
pub mod logged_by_majority;
pub mod mirrored;
pub mod mirrored_renames;
pub mod moves_end;
pub mod newest_state;
pub mod no_resurrection;
pub mod null_version;
pub mod numbered_versions;
pub mod object_lock;
pub mod one_report;
pub mod orphan_parts;
pub mod pack_usage;
pub mod queued;
pub mod quota;
pub mod read_integrity;
pub mod readable;
pub mod redundancy;
pub mod replicas;
pub mod reported_losses;
pub mod responses;
pub mod rewound;
pub mod self_healing;
pub mod small_data;
pub mod spare_voters;
pub mod switched;
pub mod timely_denial;
pub mod true_verdict;
pub mod two_writers;
pub mod uninterrupted_reads;
pub mod whole_objects;

use std::fmt;

/// The invariants, by their numbers in the design.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// 1: an acknowledged version is readable, byte for byte.
    Readable = 1,
    /// 2: a deleted or overwritten version never reappears.
    NoResurrection = 2,
    /// 3: committed metadata never references a chunk that was not durable at the commit.
    DurableCommit = 3,
    /// 4: no chunk that committed metadata references is removed.
    GcSafety = 4,
    /// 5: replicas with the same applied index have the same state.
    Replicas = 5,
    /// 6: a reader never sees wrong bytes, a truncated body, or a partial commit.
    ReadIntegrity = 6,
    /// 7: a command is applied at most once, and an acknowledged command is never lost.
    Linearizable = 7,
    /// 8: once faults stop, the cluster regains full redundancy and becomes idle.
    Convergence = 8,
    /// 9: all responses follow the rules of versioning, expiry and object lock.
    Responses = 9,
    /// 10: an object has at most one null version or null delete marker.
    Null = 10,
    /// 11: no locked version is removed or changed.
    Locked = 11,
    /// 12: a PUT or DELETE without a version id removes no numbered version.
    NumberedVersions = 12,
    /// 13: the expiry index and the containers' counters match the version records.
    ExpiryIndex = 13,
    /// 14: each stored part, pack or re-encoded blob is referenced or deleted.
    OrphanParts = 14,
    /// 15: a bucket name belongs to one account.
    BucketOwner = 15,
    /// 16: each event is delivered or counted as dropped.
    EventDelivery = 16,
    /// 17: the data of every small object is readable at all times.
    SmallData = 17,
    /// 18: pack usage and the counters of inline data match the version records.
    PackUsage = 18,
    /// 19: once a loss has been observed, the reported fault tolerance never exceeds the actual one.
    HealthTolerance = 19,
    /// 20: a step of re-encoding changes only a version's layout and policy.
    LayoutOnly = 20,
    /// 21: equal addresses hold equal bytes.
    Addresses = 21,
    /// 22: re-encoding fails no read.
    UninterruptedReads = 22,
    /// 23: a redundancy goal that is reported as met is met, and each goal is reached when faults stop.
    GoalMet = 23,
    /// 24: no request that starts five seconds after an acknowledged Deny succeeds.
    TimelyDenial = 24,
    /// 25: each change of a replicated object is queued in its own log entry.
    Queued = 25,
    /// 26: a replica has everything that its source reports as sent.
    Mirrored = 26,
    /// 27: a replica follows the order of its source's changes.
    Forward = 27,
    /// 28: a rewind restores each object's earlier state, and removes no version.
    Rewound = 28,
    /// 29: aliases match the foreign ids of the version records.
    Aliases = 29,
    /// 30: once faults stop, the target catches up, and a comparison finds exactly the differences.
    CaughtUp = 30,
    /// 31: a locked version never loses bytes or promised redundancy.
    LockedRedundancy = 31,
    /// 32: after a clock is corrected, new versions carry the right time.
    Dated = 32,
    /// 33: EQUAL implies that neither site knows of an unreadable version, and after reading the data that none exists.
    TrueVerdict = 33,
    /// 34: every version that is whole at one site becomes whole at both.
    Healed = 34,
    /// 35: a switch loses no acknowledged write.
    Switched = 35,
    /// 36: an account never exceeds its quota, and can use all of it.
    Quota = 36,
    /// 37: after a host has stopped with the cluster's consent, reads and writes continue.
    MayStop = 37,
    /// 38: each committed entry is on the synced disks of a majority of its group's voters.
    LoggedByMajority = 38,
    /// 39: a node's vote in a partition never falls.
    KeptVote = 39,
    /// 40: a list of jobs and a backup cover all partitions, or fail.
    AllPartitions = 40,
    /// 41: once faults stop, moves of partitions end, and each node has exactly the replicas of its set.
    MovesEnd = 41,
    /// 42: a recovery keeps every change that a surviving node or backup has, unless its data is gone.
    NewestState = 42,
    /// 43: a recovery returns only whole objects of clients, in their order, or says that it cannot tell.
    WholeObjects = 43,
    /// 44: a recovery reports every loss, and drops nothing that is readable or locked.
    ReportedLosses = 44,
    /// 45: the partitions of a restored cluster agree with each other.
    PartitionsAgree = 45,
    /// 46: no command of replication loses an acknowledged object, lock or user without an order.
    KeptByMirror = 46,
    /// 47: a deleted key never returns unannounced.
    StaysRevoked = 47,
    /// 48: sites that reach each other do not both take writes.
    OneWriter = 48,
    /// 49: after EQUAL, each mirrored key gets the same answers at both sites.
    SameAnswers = 49,
    /// 50: a rename takes effect at one instant.
    AtomicRenames = 50,
    /// 51: a replica has each renamed object under at least one name.
    MirroredRenames = 51,
    /// 52: all renderings of a cluster's health agree.
    OneReport = 52,
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invariant {} ({self:?})", *self as u8)
    }
}

/// A violation of an invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The violated invariant.
    pub invariant: Invariant,
    /// When the violation was detected, in simulated microseconds.
    pub at_micros: u64,
    /// A description of the violation.
    pub message: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {:.3} s: {}", self.invariant, self.at_micros as f64 / 1e6, self.message)
    }
}
