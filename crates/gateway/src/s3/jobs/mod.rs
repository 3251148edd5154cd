//! The `workers` that gateways share: lifecycle passes, event delivery and replication.
//!
//! Jobs are stored in the metadata. A gateway finds a due job (`schedule`) and leases it for a turn of some
//! seconds (`lease`). Any gateway can run the next turn.

mod abandoned_uploads;
mod account;
mod bucket_jobs;
mod circuit_breaker;
mod deliver;
mod lease;
mod lifecycle;
pub mod replicate;
mod schedule;
pub mod webhook;
mod workers;

pub use lifecycle::listed_version;

pub use workers::run;
