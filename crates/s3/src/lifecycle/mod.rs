//! Lifecycle rules: when versions, delete markers and open uploads of a bucket are removed, and when versions move to
//! another storage class.

mod configuration;
mod day;
mod filter;
mod forecast;
mod rule;
mod scan;
mod schedule;
#[cfg(test)]
mod tests;
mod transition;

pub use configuration::LifecycleConfig;
pub use day::LifecycleDay;
pub use forecast::{DeletionPlan, Deletions, LifecycleForecast};
pub use scan::{DueActions, DueTransition, ExpiredVersion, LifecycleScan, ListedVersion};

/// Defaults are omitted from the stored form, so that a thousand rules fit into its size limit.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
