//! Commands on whole containers: settings, bucket configurations and their jobs, emptying, purging and snapshots.

pub(crate) mod configuration;
pub(crate) mod container;
pub(crate) mod empty;
pub(crate) mod job;
pub(crate) mod planned_scans;
pub(crate) mod purge;
pub(crate) mod snapshot;
