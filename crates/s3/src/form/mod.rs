//! Uploads from browsers: the fields of a form, and the signed policy that limits them.

mod fields;
mod policy;
mod success;
#[cfg(test)]
mod tests;

pub use fields::{MAX_FIELD_BYTES, PostFields, fields_too_long};
pub use policy::check_policy;
pub use success::PostSuccess;
