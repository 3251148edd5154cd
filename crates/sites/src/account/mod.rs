//! The job of a mirrored account. It follows the role that an operator or the other site has ordered.
//!
//! `schedule` runs a `job` for each account that has work, and `roles` has its loop.
//! At a source, each `pass` sends the `identities` and gives every
//! bucket a replica and a rule; the replication jobs of the buckets do the rest. `switch` hands the account over.
//! `report` tells the source what the replica's site could serve. Before a site follows a new source, `descent` checks that
//! nothing is lost, and `unsent_settings` saves what that source has never got. Until then, `fenced` brings it that source's
//! revocations.
//!
//! No step depends on the lease, which only saves work: the buckets and the mirror's record reject the changes of an
//! earlier order, and the other site those of an earlier checkpoint.

pub mod descent;
pub mod fenced;
mod held;
mod identities;
pub mod job;
mod pass;
pub mod report;
mod roles;
mod schedule;
pub mod swift_grants;
mod switch;
mod unsent_settings;

pub use identities::NO_MARK;
pub use schedule::run;
