//! Tests with whole nodes in this process: bootstrap, addresses, restarts, snapshots, clocks and disks.

mod addresses;
mod admission;
mod backups;
mod clocks;
mod cluster_time;
mod conversion;
mod copies;
mod disk;
mod expiry;
mod foreign;
mod free_space;
mod goals;
mod hangs;
mod harness;
mod incarnations;
mod leaders;
mod pre_upgrade_copy;
mod recounts;
mod released;
mod restarts;
mod revocation;
mod scans;
mod small;
mod snapshots;
mod stalls;
