//! The commands that work on stored data: accounts, containers and objects.

pub mod account;
pub mod container;
pub mod object;
mod stale_counts;
