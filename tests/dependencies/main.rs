//! Dependencies point one way, both between crates and between the modules of a crate.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod advice;
mod crates;
mod debug_forms;
mod image;
mod imports;
mod levels;
mod modules;
mod sentences;
