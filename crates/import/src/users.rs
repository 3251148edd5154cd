//! Imports MinIO's users, groups, policies and access keys.
//!
//! Rights are never widened: a key whose rights cannot be kept is left out, and reported as a difference.

mod apply;
mod bucket_arns;
mod export;
mod policy;
#[cfg(test)]
mod tests;
mod translation;
mod version_actions;

pub use bucket_arns::add_bucket_arns;
pub use export::{EXPORT_PATH, MAX_EXPORT_BYTES};
pub use translation::{Users, UsersReport, translate, translate_files};
pub use version_actions::add_version_actions;
