//! The commands that operate a cluster: status and health, members, volumes, policies and background work.

pub mod alert;
mod clock;
pub mod cluster;
mod compression;
pub mod garbage;
mod health;
pub mod host;
pub mod join;
pub mod member;
mod min_parity;
pub mod moves;
pub mod policy;
mod rebuild;
pub mod redundancy;
mod sets;
pub mod status;
pub mod usage;
pub mod volume;
mod wipe;
pub mod worker;
