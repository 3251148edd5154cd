//! Metadata nodes: partitions as Raft groups, their services and their workers.
//!
//! A [`Node`] hosts a replica of the directory (partition 0) and of every data partition of its replica set. The
//! rules of the metadata are in the pure [`state`] crate. This crate replicates their commands, serves linearizable
//! reads, and runs each partition's side effects (delivering its outbox, deleting chunks, recording which
//! volumes are up).
//!
//! It knows no chunk formats and transfers no chunk data. Apart from the volumes' latest reports, it keeps
//! nothing in memory that would be missed after a restart.
//!
//! The modules are layers. Each imports only those listed before it.
//!
//! | module | contents |
//! |---|---|
//! | `config`, `error`, `seams` | settings, fatal errors, and injected dependencies |
//! | `storage` | the data directory: identity, boot records, state stores, copies, free space |
//! | `peers` | the other metadata nodes: connections, peer set, clock skew, admission state |
//! | `consensus` | partitions as Raft groups: proposing commands and reading state |
//! | `node` | a node's replicas and shared state, the cluster map, and calls to chunk servers |
//! | `startup` | bootstrap, joining, admission, the address check, and the conversion of older stores |
//! | [`backup`] | backups, and a new node from one |
//! | `worker` | the background work that writes and the node itself need, and the status reports |
//! | `service` | the gRPC services |
//! | [`packs`] | the interface to the packer of small objects |
//! | [`upkeep`] | the interface to the crate of repairs, checks and recoveries |
#![forbid(unsafe_code)]

pub mod backup;
mod config;
mod consensus;
mod error;
mod node;
pub mod packs;
mod peers;
mod seams;
mod service;
mod startup;
mod storage;
#[cfg(test)]
mod tests;
pub mod upkeep;
mod worker;

/// The commands that convert an older store, for a restore.
pub mod conversion {
    pub use crate::{
        startup::conversion::commands::{
            UNRECORDED_DECLARATION_MARKS, for_data_partition, for_directory, needs_grantees,
        },
        storage::grant_scan::{Accounts, GrantScan},
    };
}

/// Copies of a single server's metadata on its data disks.
pub mod copies {
    pub use crate::{
        node::copies::RunningCopies,
        storage::copies::{
            CopySettings, CopyTarget, DIRECTORY, FoundCopy, Lag, Start, Takeover, VolumeDir,
            find_copies, has_quorum, newest_directory, plan_start,
        },
    };
}

pub use config::{Config, LogEvent, PlantedFault, TestHooks};
pub use error::Error;
pub use model::{Clock, Random};
pub use node::Node;
pub use seams::{OpenStores, PartitionStores, Seams};
pub use service::Services;
pub use storage::{
    identity::{cluster_of, has_peers, is_new, may_have_metadata, partitions_of},
    pre_upgrade_copy::copy_before_upgrade,
    state_stores::FjallStores,
};
