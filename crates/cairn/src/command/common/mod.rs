//! Helpers that several commands share: the session, input validation, prompts, batches, listings and waiting.

pub mod batch;
pub mod confirm;
pub mod delete_markers;
pub mod encryption;
pub mod input;
pub mod jobs;
pub mod listing;
pub mod literal_names;
pub mod local_changes;
pub mod locks;
pub mod missing;
pub mod readiness;
pub mod session;
pub mod swift_properties;
pub mod timestamp;
pub mod unworkable;
pub mod waiting;
