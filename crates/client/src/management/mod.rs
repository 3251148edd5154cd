//! The public calls with which gateways and operators manage identities, jobs and replication.

pub(crate) mod access_check;
pub(crate) mod access_key;
mod console;
pub(crate) mod iam;
pub(crate) mod job;
pub(crate) mod replication;
pub(crate) mod sites;
mod suspension;
pub(crate) mod user;
