//! The operator's calls of the object store Cairn: the cluster, its health and its background work, and rewinding. They
//! build on the client library, which has users, keys and replication.
//!
//! **This crate is not promised:** any release may change it. Scripts should use the command line's `--json`.
//!
//! | Job | Start with |
//! |---|---|
//! | Volumes, policies, health, workers, members, backups | [`ClientExt::cluster`] |
//! | The facts that a report on health needs | [`health::collect`] |
//! | Undo a container's changes since a time | [`ClientExt::rewind_container`] |
//! | Find out which failures an object survives | [`explain_object`] |
//!
//! No read or write of an object spends its time here, so the crate needs no optimisation. What a gateway calls for each
//! request is `#[inline]`.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

mod activity;
mod activity_reporter;
mod alerts;
mod availability;
mod client_ext;
mod clock;
mod cluster;
mod explain;
mod features;
mod gateway_workers;
mod goal;
pub mod health;
mod level;
mod links;
mod maintenance;
mod members;
mod outage;
mod recovery;
mod rewind;
mod salvage;
mod sets;
mod sites;
mod space;
mod speed;
mod survey;

pub use client_ext::ClientExt;
pub use cluster::{Cluster, NodeReport, problems};
pub use diagnosis::{
    Advice, DiskStatus, DrainPlan, Explanation, Finding, GoalPlan, GoalRequest, GoalStatus, Health,
    Kind, NodeStatus, Note, RebalancePlan, RecoveryReport, RepairStatus, ReplicaStatus, Report,
    SearchStatus, StopVerdict, Survey, Topic, Verdict, WaitingStatus, WorkerHealth, advice,
};
pub use explain::{Explained, Fitness, explain_object};
pub use level::Levels;
pub use members::OneTimeToken;
pub use model::report::LostObject;
pub use rewind::{
    EditedObject, IrreversibleChange, KeptObject, RewindContainer, RewindFailure, RewindReport,
};
pub use sets::SetOrder;

// For the daemons and the command line.
#[doc(hidden)]
pub use {
    activity::RequestTrace,
    activity_reporter::ActivityReporter,
    availability::{Availability, GatewayFault, GatewayReport},
    members::Welcome,
    model::report::WorkerLimits,
    recovery::{KeepReason, LostEntry, LostPage},
    sites::Sites,
};

#[cfg(test)]
mod tests;
