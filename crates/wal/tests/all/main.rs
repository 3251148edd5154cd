//! The integration tests share one program, because each program takes time to link.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod damage;
mod failure;
mod log;
mod power;
mod support;
