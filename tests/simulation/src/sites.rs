//! Two clusters that replicate one bucket.

mod account_commands;
mod account_switch;
pub mod bucket;
pub mod data;
mod incidents;
pub mod link;
mod lost_disks;
pub mod operator;
mod renames;
pub mod tracker;
mod writer;

use crate::machine::Machine;

/// The bucket at both sites. It is one of the workload's containers, so the checkers of null versions, the expiry index
/// and the counters cover it.
pub const BUCKET: &str = "coded";

/// The objects. They are few, so that changes meet transfers.
const NAMES: [&str; 5] = ["a", "a/b", "b", "c", "d"];

/// One of the two clusters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Site {
    /// The first source, and the only cluster of the other scenarios.
    A,
    /// The first target.
    B,
}

impl Site {
    /// Both sites.
    pub const BOTH: [Self; 2] = [Self::A, Self::B];

    /// The other site.
    pub fn other(self) -> Self {
        Self::BOTH[1 - self as usize]
    }

    /// The name of one of the site's machines.
    pub fn machine(self, role: &str, number: usize) -> String {
        format!("{}{role}-{number}", ["", "b-"][self as usize])
    }

    /// The site's machines among those of both.
    pub fn select(self, machines: &[Machine]) -> Vec<Machine> {
        let is_here = |machine: &&Machine| machine.name().starts_with("b-") == (self == Self::B);
        machines.iter().filter(is_here).cloned().collect()
    }
}

/// What happens in a seed, besides writes and faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Incident {
    /// The replica is changed behind the source's back.
    PlantedDifference,
    /// The replica is over its quota for a while, or the rule is removed and set again.
    Interruption,
    /// The target is a plain bucket, which has no sessions to reject late requests.
    Copy,
    /// The replica is restored from a backup.
    ReplicaRestored,
    /// The replica's machines return to images of their disks.
    ReplicaRolledBack,
    /// The source is restored from a backup.
    SourceRestored,
    /// The source's machines return to images of their disks.
    SourceRolledBack,
    /// The replica is promoted under load, and the source becomes its replica.
    Failover,
    /// The sites swap their roles as planned.
    Switch,
    /// The source is rewound, and that is undone.
    Rewind,
    /// Both sites lose more disks than their parity covers.
    LostDisks,
    /// The whole account is mirrored, and switched under load.
    AccountSwitch,
    /// The whole account is mirrored, and the operator gives any command at either site.
    AccountCommands,
    /// Objects that the replica has are renamed, also while it is over its quota.
    Renames,
}

impl Incident {
    /// All incidents. Consecutive seeds take them in turn. Those that are listed several times are more frequent.
    pub const ALL: [Self; 16] = {
        use Incident::*;
        [
            PlantedDifference,
            Interruption,
            Copy,
            ReplicaRestored,
            ReplicaRolledBack,
            SourceRestored,
            SourceRolledBack,
            Failover,
            Switch,
            Rewind,
            LostDisks,
            LostDisks,
            LostDisks,
            AccountSwitch,
            AccountCommands,
            Renames,
        ]
    };
}

/// For each site, the bucket that a client may create there during a switch.
pub const LATE_BUCKETS: [&str; 2] = ["late-0", "late-1"];

/// How a site loses disks, and whether its operator notices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskLoss {
    /// The volumes die, and empty ones take their place.
    Dead,
    /// The same, and the operator marks the dead volumes out.
    MarkedOut,
    /// The volumes stay up, but their chunk files disappear or are corrupted.
    Corrupted,
    /// The same, and the operator has some versions checked.
    CorruptedAndChecked,
}

impl DiskLoss {
    const ALL: [Self; 4] =
        [Self::Dead, Self::MarkedOut, Self::Corrupted, Self::CorruptedAndChecked];
}
