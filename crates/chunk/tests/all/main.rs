//! The integration tests share one program, because each program takes time to link.
//! `crash` is apart, because it kills a copy of itself.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod buckets;
mod capabilities;
mod control;
mod faults;
mod heartbeats;
mod http;
mod loopback;
mod power;
mod rebuild;
#[path = "../support/mod.rs"]
mod support;
mod volumes;
