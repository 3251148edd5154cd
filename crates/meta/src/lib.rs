//! Metadata servers: partitions as Raft groups, their services and their workers.
//!
//! A [`Node`] hosts a replica of the directory and of every data partition. The rules of the
//! metadata are in the [`state`] crate, which is pure; this crate drives it: it puts commands
//! through consensus, answers reads that are linearizable, and does what a partition asks for
//! (delivers its outbox, deletes chunks, says which volumes answer).
//!
//! It knows no formats of chunks, sends no bytes of contents, and keeps nothing in memory that a
//! restart would miss, except the volumes' latest reports.
//!
//! | module | contents |
//! |---|---|
//! | `node` | a node's replicas and their shared state |
//! | `founding`, `joining`, `circle` | how a cluster comes to be, how a node joins it, and who is in it |
//! | [`backup`] | backups, and new clusters out of them |
//! | `keys` | checking the keys of users |
//! | `earlier` | a copy of a single server's metadata for the release that wrote them |
//! | `admission`, `standing`, `witness` | that a node put back to an older state takes no part |
//! | `place` | new addresses, and that a node started twice takes no part |
//! | `clocks` | whether this node's clock is as its peers' |
//! | [`packs`] | the door for the packer of small contents |
//! | `partition` | proposing commands and reading state |
//! | `policies` | which policies the containers name, for status |
//! | `proposals` | putting commands into the log, in batches |
//! | `hang` | whether the disk of the log hangs, and others should lead |
//! | `raft` | all that knows the consensus library: log, state machine, snapshots, network |
//! | `room` | the free space on the disk, and which commands it allows |
//! | `registry` | the cluster map and the volumes' latest reports |
//! | `service` | the gRPC services, a file for each kind of thing |
//! | `status` | the status of this node, for operators and metrics |
//! | `survey` | the reports of all nodes on their background work |
//! | `volumes` | calls to chunk servers |
//! | `worker` | work in the background on the leaders |
#![forbid(unsafe_code)]

mod admission;
mod backlog;
pub mod backup;
mod circle;
mod clocks;
mod config;
mod earlier;
mod error;
mod founding;
mod hang;
mod identity;
mod joining;
mod keys;
mod logtime;
mod node;
pub mod packs;
mod partition;
mod peers;
mod place;
mod policies;
mod proposals;
mod raft;
mod reached;
mod registry;
mod room;
mod service;
mod standing;
mod status;
mod stores;
mod survey;
#[cfg(test)]
mod tests;
mod volumes;
mod witness;
mod worker;

pub use config::Config;
pub use earlier::keep_earlier;
pub use error::Error;
pub use identity::partitions_of;
pub use node::{Clock, Node, OpenStores, PartitionStores, Random, Seams};
pub use service::Services;
pub use stores::FjallStores;
