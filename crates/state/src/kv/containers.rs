//! Records of containers: settings and counters, bucket configurations, jobs and pending events.

pub(crate) mod configuration;
pub(crate) mod container;
pub(crate) mod event;
pub(crate) mod history;
pub(crate) mod irreversible;
pub(crate) mod job;
