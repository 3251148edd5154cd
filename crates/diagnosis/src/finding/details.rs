//! The values that findings about a recovery or an outage carry. `advice` and `outage` have their words.

use model::{NodeId, PartitionId, VolumeId, report::UnregisteredServer};
use serde::Serialize;
use std::collections::BTreeSet;

/// What an operator does next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "step", rename_all = "snake_case")]
pub enum RecoveryStep {
    /// Wait until the volumes switch to the restored cluster.
    Switch {
        /// The volumes that belong to the old cluster.
        volumes: Vec<VolumeId>,
        /// The addresses of its metadata nodes.
        nodes: Vec<String>,
    },
    /// Wait until volumes register that the restored metadata lacks.
    Register {
        /// Their servers.
        servers: Vec<UnregisteredServer>,
    },
    /// Wait for the search.
    Search {
        /// The volumes that are being searched.
        volumes: Vec<VolumeId>,
    },
    /// Start chunk servers, or mark their volumes out.
    StartVolumes {
        /// The volumes that do not respond; empty if no volume is known yet.
        volumes: Vec<VolumeId>,
    },
    /// Mount disks, or mark their volumes out.
    MarkOut {
        /// The volumes that their running servers cannot open.
        volumes: Vec<VolumeId>,
    },
    /// Put back the objects that the restored metadata lacks.
    PutBack,
    /// Drop the versions whose data is gone.
    DropLost {
        /// Whether that gives up unread blobs.
        force: bool,
    },
    /// Finish the recovery. That needs force unless both counts are 0.
    Finish {
        /// The unread blobs.
        unread: u64,
        /// The unclaimed chunks of containers with object lock.
        locked: u64,
    },
    /// After the recovery: choose between this cluster's data and that of the other site.
    CheckReplication,
    /// After the recovery: look at the objects that are still unreadable.
    ListLost,
    /// After the recovery: add metadata nodes.
    AddMembers,
    /// After the recovery: confirm a restored goal, which rewrites nothing until then.
    ConfirmGoal {
        /// The options of `cairn redundancy set`.
        flags: String,
    },
    /// After the recovery: replace dead disks.
    AddDisks {
        /// How many volumes the widest policy lacks.
        lacking: usize,
    },
    /// Nothing is left to do.
    Done,
}

/// A replica set that has no majority.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetOutage {
    /// The partitions that it holds.
    pub partitions: BTreeSet<PartitionId>,
    pub(crate) members: BTreeSet<NodeId>,
    pub(crate) advice: RestoreAdvice,
}

/// The steps for metadata that has lost its majority. Each field is empty where it is not known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RestoreAdvice {
    /// The nodes that do not run with their data.
    pub missing: Vec<String>,
    /// The nodes that do.
    pub survivors: Vec<String>,
    /// The command, with the values of the machine that prints it.
    pub command: Option<String>,
}
