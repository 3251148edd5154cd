//! Tests of the simulator, and tests that use it. They share one binary, because each binary would link all the code
//! under test.

mod buckets;
mod checkers;
mod clocks;
mod disasters;
mod fixed_seeds;
mod linearizability;
mod network;
mod reencode;
mod regressions;
mod renames;
mod replication;
mod responses;
mod rights;
mod scripted;
mod seeds;
mod sets;
mod small;
