//! Authentication and authorization: users with their roles, S3 access keys, and single-use tokens.

pub(crate) mod access_key;
pub(crate) mod kms_key;
pub(crate) mod suspension;
pub(crate) mod token;
pub(crate) mod user;
