//! Cairn as it runs: the real binary, as daemons of their own over real files, killed for real.
//!
//! A test starts its daemons in a [`harness::Scene`], which bounds the number of concurrent tests, keeps
//! everything in a temporary directory, and shows the daemons' logs when the test fails.
//! Daemons that a test leaves running are killed. Nothing waits for a fixed time: what is
//! waited for has a deadline.
#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a test may")]
#![forbid(unsafe_code)]

mod addresses;
mod backups;
mod buckets;
mod classes;
mod clients;
mod codes;
mod commands;
mod crashes;
mod dashboards;
mod disks;
mod documents;
mod expiry;
mod front;
mod hangs;
mod harness;
mod levels;
mod library;
mod listings;
mod locks;
mod losses;
mod members;
mod memory;
mod operations;
mod packages;
mod parts;
mod power;
mod refusals;
mod released;
mod repair;
mod replicas;
mod server;
mod small;
mod status;
mod tables;
mod trees;
mod upkeep;
mod users;
mod versions;
