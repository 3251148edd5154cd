//! Imports MinIO's users, groups, policies and access keys.
//!
//! Rights are never widened: a key whose rights cannot be kept is left out or disabled, and reported as a difference.

mod apply;
mod comparison;
mod export;
mod report;
#[cfg(test)]
mod tests;
mod translation;

pub use crate::rights::{
    bucket_arns::add_bucket_arns, compare::Changes, names::BucketNames,
    version_actions::add_version_actions,
};
pub(crate) use apply::first_created;
pub(crate) use export::export_error;
pub use export::{EXPORT_PATH, MAX_EXPORT_BYTES};
pub use report::UsersReport;
pub use translation::{Destination, Users, translate, translate_files};
