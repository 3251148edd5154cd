//! Operations on buckets and their settings.

pub mod create;
pub mod delete;
pub mod head;
pub mod list;
pub mod replication;
pub mod settings;
