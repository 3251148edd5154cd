//! Imports MinIO's users, groups, policies and access keys.
//!
//! Rights are never widened: a key whose rights cannot be kept is left out or disabled, and reported as a difference.

mod apply;
mod comparison;
mod export;
mod policy_file;
mod report;
#[cfg(test)]
mod tests;
mod translation;

pub use crate::rights::{compare::Changes, names::BucketNames, policy::minio_rules};
pub(crate) use apply::first_created;
pub use export::{EXPORT_PATH, MAX_EXPORT_BYTES};
pub(crate) use export::{Files, export_error, unpack};
pub use policy_file::{TranslatedPolicy, is_built_in, translate_policy};
pub use report::UsersReport;
pub use translation::{RULES, Users, translate, translate_files};
