//! The jobs that gateways share: lifecycle passes and event delivery. The crate `sites` schedules replication in the same way.
//!
//! Jobs are stored in the metadata. A gateway finds a due job (`schedule`) and leases it for a turn of some
//! seconds (`lease`). Any gateway can run the next turn.

mod abandoned_uploads;
mod bucket_jobs;
mod circuit_breaker;
mod deliver;
mod event_lane;
mod lease;
mod lifecycle;
pub mod schedule;
mod workers;

pub use lifecycle::listed_version;
pub use workers::run;
