//! The node's data directory: its identity, boot records, state stores, copies and free space, and the health of its disk.
//!
//! The Raft log and the snapshots are in [`crate::consensus`].

pub(crate) mod applied_state;
pub(crate) mod boot_records;
pub(crate) mod copies;
pub(crate) mod fence;
pub(crate) mod free_space;
pub(crate) mod goal_watch;
pub(crate) mod grant_scan;
pub(crate) mod hang;
pub(crate) mod identity;
pub(crate) mod log_time;
pub(crate) mod pre_upgrade_copy;
pub(crate) mod replica_record;
pub(crate) mod scan_pool;
pub(crate) mod state_stores;
