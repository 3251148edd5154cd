//! The public calls for operators and gateways: the cluster, its background work, users, access keys and jobs.

pub(crate) mod access_check;
pub(crate) mod access_key;
pub(crate) mod activity;
pub(crate) mod activity_reporter;
pub(crate) mod availability;
mod clock;
pub(crate) mod cluster;
mod copies;
pub(crate) mod gateway_workers;
pub(crate) mod goal;
pub(crate) mod iam;
pub(crate) mod job;
pub(crate) mod level;
mod links;
pub(crate) mod maintenance;
pub(crate) mod members;
mod outage;
pub(crate) mod recovery;
pub(crate) mod replication;
mod salvage;
pub(crate) mod sets;
pub(crate) mod sites;
mod space;
mod speed;
pub(crate) mod survey;
mod suspension;
pub(crate) mod user;
