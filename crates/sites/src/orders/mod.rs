//! The procedures of `cairn replication`. They need only a client, so the simulation runs the code that operators run.
//!
//! Only gateways reach the other site. So a procedure orders a role or a step, and waits until a gateway has carried it
//! out. An interrupted one loses nothing, and can be run again.

mod account;
mod bucket;
mod health;
mod proof;
mod replica;
mod source;
mod waiting;

pub use account::{Account, Outcome};
pub use bucket::{Bucket, BucketVerdict, activity, is_stuck};
pub use health::SiteHealth;
pub use proof::AccountVerdict;
pub use replica::{Accept, Failover};
pub use waiting::{OnWait, OrderError};
