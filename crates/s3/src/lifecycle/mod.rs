//! Lifecycle rules: when versions, delete markers and open uploads of a bucket are removed.
//!
//! Transitions are refused. The store cannot give a version other chunks, and a copy would have
//! another id, age and place among the versions.

mod configuration;
mod day;
mod filter;
mod rule;
#[cfg(test)]
mod tests;
mod walk;

pub use configuration::Configuration;
pub use day::Day;
pub use walk::{Expired, Revision, Walk};

/// Defaults are left out of the stored form, so that a thousand rules fit into a document.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
