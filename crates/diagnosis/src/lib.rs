//! Diagnoses a cluster, as a pure function of the cluster map and the metadata nodes' reports. The crate does no I/O
//! and reads no clock.
//!
//! [`Report::new`] is the one judge of health. It turns [`Facts`] into a [`State`], a verdict on the data, and
//! [findings](Finding), each with a [`Severity`] and a next step. Commands, the console, metrics and alerts only render
//! that report. A new finding takes a line in `finding/kinds.rs`, a rule, and a sentence in `advice/wording.rs`.
//!
//! - `status`: the report of a metadata node; `tally`: the census (redundancy scan) of one partition; `survey`: the
//!   reports of all partitions.
//! - `finding`: the table of findings; `rules`: what finds them; `report`: the judgement.
//! - `health`, `workers`: the losses that the data survives, and the state of the background work.
//! - `rebuild`: how much of a volume that is out still has to be rebuilt elsewhere.
//! - `plan`, `stop`: the effect of a drain, rebuild, rebalance or host stop.
//! - `node_hosts`: the hosts that metadata nodes run on.
//! - `voters`, `quorums`, `sets`: the majorities and the findings of a cluster with several replica sets.
//! - [`outage`]: what to do when the metadata, or one replica set, has no majority.
//! - `links`: the hosts that reach each other poorly or not at all.
//! - `goal`: the plan for a redundancy goal, and whether a goal is met.
//! - `replication`: the state of a bucket's copy at another site.
//! - [`declarations`]: the reports of daemons that could not apply all their declarations.
//! - `space`: when the store is full at the recent rate.
//! - `explain`: the loss tolerance of one object.
//! - `speed`: [`SpeedReport`] answers "why is it slow?", from the recent requests and the same reports.
//! - `advice`: renders these values as text. [`BriefReport`] is the short form of a report.
//! - [`words`]: formats sizes, counts and durations.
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
mod plan;
mod quorums;
mod rebuild;
mod replication;
mod report;
mod rules;
mod sets;
mod space;
mod speed;
mod status;
mod stop;
mod survey;
pub mod takeover;
mod tally;
mod voters;
pub mod words;
mod workers;

#[cfg(test)]
mod tests;

pub use advice::{
    Advice, BriefReport, Context, Headline, Impact, Note, PolicyRow, RecoveryProgress,
    RecoveryReport, SafetyLevel, SpeedReport, Step, Topic, Wording, advice, note_heading,
    pass_counts, problem_lines, problem_text, unregistered_text, volume_state,
};
pub use explain::{Explanation, UsableChunks};
pub use finding::{Finding, FullPart, Kind, List, Severity, details::RecoveryStep};
pub use goal::{GoalPlan, GoalRefusal, GoalRemedy, GoalRequest, GoalStatus};
pub use health::{DomainHealth, Health, PolicyHealth, Room, Verdict};
pub use links::link_warnings;
pub use links::{FaultyLink, LinkFault};
pub use model::report::{
    AbsentGateway, CopyStatus, DiskStatus, GatewayWorker, NodeStatus, PolicyUse, RepairStatus,
    ReplicaStatus, SearchStatus, ShareStatus, UnregisteredServer, VaultStatus, WaitingStatus,
};
pub use node_hosts::{is_loopback, nodes_left, possible_hosts};
pub use plan::{DrainPlan, Obstacle, RebalancePlan, RebuildPlan};
pub use rebuild::RebuildProgress;
pub use replication::{ReplicationReport, replication_warnings};
pub use report::{Facts, MAX_FINDINGS_PER_ACCOUNT, Records, Report, State};
pub use rules::daemons::{daemon_findings, unresponsive_disks};
pub use rules::events::MAX_ACCOUNT_EVENTS;
pub use rules::stall::{STALL_SECONDS, StallDetector, listing_stall_trouble, stall_trouble};
pub use rules::unserved::{unopened_volumes, unused_path_text};
pub use rules::writable::{
    MAX_NAMED_BUCKETS, reached_quota, unwritable_after_lock, unwritable_policy,
};
pub use rules::{StatusResponse, problems, unwritable_reason, write_problems};
pub use space::{SpaceSample, forecast, forecast_text, space_notes};
pub use speed::{SpeedCause, clients::across_accounts};
pub use status::{Leaders, leaders};
pub use stop::{Objection, StopVerdict};
pub use survey::{Survey, domain, successor, volumes_in};
pub use tally::CensusBuilder;
pub use words::text::{Part, Text};
pub use words::volume_name::{Vacancy, VolumeLabel, VolumeName};
pub use workers::WorkerHealth;
