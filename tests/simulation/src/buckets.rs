//! The parts of S3 that Swift lacks: signatures, names that accounts compete for, and notifications.
//! S3's requests about objects are in [`versions`](crate::versions).

pub mod names;
pub mod signer;
pub mod webhook;
