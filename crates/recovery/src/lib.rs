//! The procedures of an operator after a disaster. The command line and the simulation both run them, so they reach
//! disks, the network and the clock only through their arguments, and return what is to be printed.

pub mod drop_lost;
pub mod orphan_blob;
pub mod put_back;
pub mod restore;
pub mod salvage;
pub mod segments;
pub mod steps;

/// Receives a line about the progress, or a warning.
pub type Notes<'a> = &'a (dyn Fn(&str) + Sync);
