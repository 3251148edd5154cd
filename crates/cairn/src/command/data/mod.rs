//! The commands that work on stored data: accounts, containers and objects, and the verbs for files.

pub mod account;
pub mod container;
pub mod files;
pub mod object;
mod report;
mod stale_counts;
