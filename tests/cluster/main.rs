//! End-to-end tests: the real binary runs as separate daemons on real files, and is killed with real signals.
//!
//! A test starts its daemons in a [`harness::Scene`], which keeps everything in a temporary directory, and prints the
//! daemons' logs if the test fails. Daemons that a test leaves running are killed. A test that needs a program or a
//! privilege declares it with [`harness::needs`].
//!
//! Tests wait for conditions, with a timeout, and not for a fixed time. Only a timeout fails with a message that starts
//! with `not within`, because `tests/run` repeats such a test.
#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "allowed in tests")]
#![forbid(unsafe_code)]

mod activity;
mod activity_totals;
mod advice;
mod apply;
mod cli;
mod cluster_status;
mod crashes;
mod dashboards;
mod data_loss;
mod decisions;
mod disk_faults;
mod disk_sleep;
mod erasure_coding;
mod feature_levels;
mod gateway;
mod harness;
mod library;
mod maintenance;
mod membership;
mod memory;
mod metadata;
mod monitoring;
mod objects;
mod packages;
mod power_cuts;
mod released;
mod remote_volumes;
mod repair;
mod replication;
mod s3_clients;
mod server;
mod small_objects;
mod users;
mod volume_classes;
