//! Imports buckets from MinIO, another S3 store or Swift, while that store keeps serving, or from the drives of a
//! stopped MinIO.
//!
//! Each bucket becomes a replica, which the import writes through a gateway. A *pass* walks the listings of both sides
//! and writes the difference, so the import keeps no state and can be killed at any time. A pass that finds nothing to
//! write, and a second listing that has nothing more, are the proof of equality. The source is only read.

mod config;
mod destination;
mod error;
mod names;
mod order;
mod pass;
mod plan;
mod report;
mod retry;
mod rights;
mod run;
mod settings;
mod source;
mod transfer;
pub mod users;
mod witness;

pub use config::{Config, LoginReader, Mode, SourceLogin};
pub use report::{
    BucketReport, BucketSize, BucketState, Difference, Estimate, Event, Phase, user_difference_id,
};
pub use run::run;
pub use source::swift::parse_listing as parse_swift_listing;
