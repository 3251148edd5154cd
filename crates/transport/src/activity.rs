//! Counts the requests of a gateway or a metadata node, for `cairn top`, `cairn trace` and the metrics.
//!
//! The steps of a request write to its [`RequestProgress`]. The server's [`Recorder`] adds the requests up until the
//! next report. The recorder's lock is taken before that of a request.

mod progress;
mod recorder;
mod series;
mod sums;
#[cfg(test)]
mod tests;
mod watches;

pub use progress::{RequestProgress, Wait, WaitGuard};
pub use recorder::{ActiveRequest, Recorder};
