//! The replication job: sends a bucket's changes to a remote, and compares the two.
//!
//! `schedule` finds the due jobs. `turn` leases one and opens its `target`, a `mirror` or a `copy`. `worker` then
//! alternates between the `queue` and the `comparison`.
//!
//! Two gateways may both believe that they hold a job. Three rules keep a mirror correct all the same:
//!
//! - The source is read only after the replica has opened a session, which ends all earlier sessions.
//! - Each read and each acknowledgement at the source needs the lease.
//! - A write with an unknown outcome ends the turn, so its name is sent again only in a new session.

mod comparison;
pub mod copy;
mod mirror;
mod queue;
mod retries;
mod schedule;
mod target;
mod turn;
mod worker;

pub use schedule::ReplicationJobs;
