//! The integration tests share one program, because each program takes time to link.
//! `allocation` is apart, because it replaces the allocator.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod encode;
mod reconstruct;
