//! The integration tests share one program, because each program takes time to link.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod chunk;
mod common;
mod document;
mod frames;
mod geometry;
