//! Uploads from browsers: the fields of a form, and the signed policy that limits them.

mod fields;
mod policy;
mod success;
#[cfg(test)]
mod tests;

pub use fields::{Fields, MAX_FIELD_BYTES, too_long};
pub use policy::check_policy;
pub use success::Success;
