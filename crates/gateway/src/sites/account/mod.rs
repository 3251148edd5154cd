//! The job of a mirrored account. It follows the role that an operator or the other site has ordered.
//!
//! `schedule` runs a `job` for each account that has work, and `roles` has its loop.
//! At a source, each `pass` sends the `identities` and gives every
//! bucket a replica and a rule; the replication jobs of the buckets do the rest. `switch` hands the account over.
//!
//! No step depends on the lease, which only saves work: the buckets and the mirror's record reject the changes of an
//! earlier order, and the other site those of an earlier checkpoint.

mod held;
mod identities;
mod job;
mod pass;
mod roles;
mod schedule;
mod switch;

pub use schedule::run;
