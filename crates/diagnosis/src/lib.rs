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
//!
//! The safety of the data is judged in the same way, from the leaders' counts:
//!
//! - `tally`: the count of a partition's metachunks; `survey`: the counts of all partitions.
//! - `health`, `finding`, `workers`: the verdict, and everything that deserves a look.
//! - `plan`, `stop`, `explain`: the effect of a drain, rebuild or rebalance, of a host's stop, and on one object.
//! - `advice`: the words for all of these values; [`words`] has those for sizes and times.
#![forbid(unsafe_code)]

mod advice;
mod examine;
mod explain;
mod finding;
mod health;
mod plan;
mod problem;
mod rebuild;
mod status;
mod stop;
mod survey;
mod tally;
mod waiting;
pub mod words;
mod workers;

#[cfg(test)]
mod tests;

pub use advice::{Advice, Note, Topic, advice, pass_counts, volume_state};
pub use examine::{Report, problems, write_problems};
pub use explain::{Explanation, UsableChunks};
pub use finding::{Finding, VolumeName};
pub use health::{DomainHealth, Health, PolicyHealth, Room, Verdict};
pub use plan::{DrainPlan, Obstacle, RebalancePlan, RebuildPlan};
pub use problem::{Kind, Problem};
pub use rebuild::Rebuild;
pub use status::{
    DiskStatus, Leaders, NodeStatus, RepairStatus, ReplicaStatus, SearchStatus, WaitingStatus,
    leaders,
};
pub use stop::{Objection, StopVerdict};
pub use survey::{Survey, domain, volumes_in};
pub use tally::Tally;
pub use workers::WorkerHealth;
