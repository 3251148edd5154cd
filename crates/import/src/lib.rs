//! Imports buckets from MinIO, another S3 store or Swift, while that store keeps serving.
//!
//! Each bucket becomes a replica, which the import writes through a gateway. A *pass* walks the listings of both sides
//! and writes the difference, so the import keeps no state and can be killed at any time. A pass that finds nothing to
//! write is the proof of equality. The source is only read.

mod config;
mod error;
mod names;
mod pass;
mod plan;
mod report;
mod run;
mod settings;
mod source;
mod target;
mod transfer;
pub mod users;

pub use config::{Config, Mode, SourceLogin};
pub use report::{BucketReport, BucketState, Difference, Event, Phase};
pub use run::run;
pub use source::swift::parse_listing as parse_swift_listing;
