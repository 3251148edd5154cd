//! Replication of partitions with Raft.
//!
//! [`partition`] is the interface for proposing commands and reading state. [`proposals`] batches the commands, and
//! [`raft`] integrates openraft.

mod clock;
pub(crate) mod partition;
pub(crate) mod proposals;
pub(crate) mod raft;
