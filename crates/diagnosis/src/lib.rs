//! Diagnoses a cluster, as a pure function of the cluster map and the metadata nodes' reports.
//!
//! `cairn cluster status`, the metrics and commands that wait for a healthy cluster all call [`problems()`], so that
//! they agree. The crate does no I/O and reads no clock.
//!
//! - `status`: the report of a metadata node.
//! - `problem`: the kinds of problems, each with its name in JSON and in metrics.
//! - `rebuild`: how much of a volume that is out still has to be rebuilt elsewhere.
//! - `packing`: detects stalled packing of inline data.
//! - `rules`: finds the problems. A new kind of problem is a line in `problem` and a rule here.
//!
//! Data safety is computed in the same way, from the leaders' censuses (redundancy scans):
//!
//! - `tally`: the census of one partition; `survey`: the reports of all partitions.
//! - `health`, `finding`, `warning`, `workers`: the verdict, and the conditions that need attention.
//! - `plan`, `stop`: the effect of a drain, rebuild, rebalance or host stop.
//! - `node_hosts`: the hosts that metadata nodes run on.
//! - `voters`, `quorums`, `sets`: the majorities and the warnings of a cluster with several replica sets.
//! - [`outage`]: what to do when the metadata, or one replica set, has no majority.
//! - `links`: the hosts that reach each other poorly or not at all.
//! - `goal`: the plan for a redundancy goal, and whether a goal is met.
//! - `replication`: the state of a bucket's copy at another site.
//! - [`declarations`]: the reports of daemons that could not apply all their declarations.
//! - `space`: when the store is full at the recent rate.
//! - `explain`: the loss tolerance of one object.
//! - `advice`: renders these values as text. [`SafetyReport`] is the answer to "is my data safe?" that the command line
//!   and the console show, and [`BriefReport`] is its short form.
//! - [`words`]: formats sizes, counts and durations.
//!
//! [`SpeedReport`] (`speed`) answers "why is it slow?", from the recent requests and the same reports.
//!
//! A [`Problem`] is a fault of a daemon or volume that makes the cluster unhealthy. A [`Finding`] is any condition that
//! needs attention, including the problems. A [`Warning`] concerns the layout, a goal, access or replication.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

mod advice;
pub mod declarations;
mod explain;
mod finding;
mod gateway_workers;
mod goal;
mod health;
mod links;
mod node_hosts;
pub mod outage;
mod packing;
mod plan;
mod problem;
mod quorums;
mod rebuild;
mod replication;
mod rules;
mod sets;
mod space;
mod speed;
mod status;
mod stop;
mod survey;
mod tally;
mod vault;
mod voters;
mod warning;
pub mod words;
mod workers;

#[cfg(test)]
mod tests;

pub use advice::{
    Advice, BriefReport, Headline, Note, PolicyRow, RecoveryProgress, RecoveryReport, RecoveryStep,
    SafetyLevel, SafetyReport, SpeedReport, Topic, UnregisteredServer, advice, note_heading,
    pass_counts, problem_lines, recovery_problem, volume_state,
};
pub use explain::{Explanation, UsableChunks};
pub use finding::Finding;
pub use gateway_workers::GatewayWorker;
pub use goal::{GoalPlan, GoalRequest, GoalStatus};
pub use health::{DomainHealth, Health, PolicyHealth, Room, Verdict};
pub use links::{FaultyLink, LinkFault, link_warnings, remove_link_symptoms};
pub use node_hosts::{is_loopback, nodes_left, possible_hosts};
pub use plan::{DrainPlan, Obstacle, RebalancePlan, RebuildPlan};
pub use problem::{Kind, Problem};
pub use rebuild::RebuildProgress;
pub use replication::{ReplicationReport, replication_warnings};
pub use rules::stall::{STALL_SECONDS, StallDetector, listing_stall_trouble, stall_trouble};
pub use rules::unserved::{unopened_volumes, unused_path_text};
pub use rules::writable::{
    MAX_NAMED_BUCKETS, PolicyUse, reached_quota, unwritable_after_lock, unwritable_policy,
};
pub use rules::{
    StatusResponse, problems, problems_naming_buckets, unwritable_reason, write_problems,
};
pub use space::{SpaceSample, forecast, forecast_text, space_notes};
pub use speed::{SpeedCause, clients::across_accounts};
pub use status::{
    DiskStatus, Leaders, NodeStatus, RepairStatus, ReplicaStatus, SearchStatus, WaitingStatus,
    leaders,
};
pub use stop::{Objection, StopVerdict};
pub use survey::{Survey, domain, successor, volumes_in};
pub use tally::CensusBuilder;
pub use vault::VaultStatus;
pub use warning::events::MAX_ACCOUNT_EVENTS;
pub use warning::{Warning, copies::CopyStatus, secret::ShareStatus};
pub use words::volume_name::{Vacancy, VolumeName};
pub use workers::WorkerHealth;
