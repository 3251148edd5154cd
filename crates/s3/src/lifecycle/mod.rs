//! Lifecycle rules: when versions, delete markers and open uploads of a bucket are removed.
//!
//! Transitions are rejected. Cairn cannot re-encode a version in place, and a copy would have another ID, age and
//! position among the versions.

mod configuration;
mod day;
mod filter;
mod rule;
mod scan;
#[cfg(test)]
mod tests;

pub use configuration::LifecycleConfig;
pub use day::LifecycleDay;
pub use scan::{ExpiredVersion, ExpiryScan, ListedVersion};

/// Defaults are omitted from the stored form, so that a thousand rules fit into its size limit.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
