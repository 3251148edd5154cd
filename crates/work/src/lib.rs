//! The runner of all background work, in metadata nodes, chunk servers and gateways.
//!
//! A worker is a [`BackgroundTask`] that proceeds in bounded steps. [`run`] runs the steps while the worker is active,
//! and survives its errors and panics: a process that exited over one bad record would hit it again, and so would the
//! next leader. A [`WorkMeter`] reports the worker's state, and a [`RateLimiter`] limits its rate.
//!
//! Two leaders may overlap briefly, so every step must be idempotent.
#![forbid(unsafe_code)]

mod meter;
mod rate_limiter;
mod runner;

pub use meter::{MeterReading, WorkMeter};
pub use rate_limiter::RateLimiter;
pub use runner::{BackgroundTask, NextStep, panic_message, run};
