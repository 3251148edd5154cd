//! The types of the clock and the random source that other crates accept as arguments, so that a simulation can
//! supply its own.

use std::sync::Arc;

/// Returns the current time, in microseconds since the Unix epoch.
pub type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Fills a buffer with random bytes.
pub type Random = Arc<dyn Fn(&mut [u8]) + Send + Sync>;
