//! The adapter against real servers. `tests/run --long object-store` builds the binary and runs these.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod access_keys;
mod behaviour;
mod conformance;
mod failures;
mod s3;
mod server;
