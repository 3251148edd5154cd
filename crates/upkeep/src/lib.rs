//! Looks after the data that a cluster has stored: repairs and moves chunks, compares the volumes with the metadata,
//! recovers after a restore, and reports on health and space.
//!
//! All of this runs in metadata nodes, on top of [`meta`]. No read or write of an object waits for it.
#![forbid(unsafe_code)]

mod service;
mod worker;

pub use service::routes;
pub use worker::run;
