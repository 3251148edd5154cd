//! The S3 features that Swift lacks: signatures, bucket names that accounts compete for, and notifications. S3 object
//! requests are in [`versions`](crate::versions).

pub mod name_race;
pub mod signer;
pub mod webhook;
