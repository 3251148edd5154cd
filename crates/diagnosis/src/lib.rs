//! The problems of a cluster: a pure function of its map and of the reports of its metadata nodes.
//!
//! `cairn cluster status`, the metrics and commands that wait for a healthy cluster all ask
//! [`problems()`], so that they agree. The crate does no I/O and asks no clock.
//!
//! - `status`: the report of a metadata node.
//! - `problem`: the kinds of problems, each with its name in JSON and in metrics.
//! - `rebuild`: how much of a volume that is out still has to be rebuilt elsewhere.
//! - `waiting`: the rule for small contents that no pack takes.
//! - `examine`: the rules. A new kind of problem is a line in `problem` and a rule here.
#![forbid(unsafe_code)]

mod examine;
mod problem;
mod rebuild;
mod status;
mod waiting;

#[cfg(test)]
mod tests;

pub use examine::{Report, problems, write_problems};
pub use problem::{Kind, Problem};
pub use rebuild::Rebuild;
pub use status::{
    DiskStatus, Leaders, NodeStatus, RepairStatus, ReplicaStatus, SearchStatus, WaitingStatus,
    leaders,
};
