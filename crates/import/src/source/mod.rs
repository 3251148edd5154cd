//! Reads a foreign store.

mod attributes;
mod bucket;
mod minio;
pub mod parts;
mod store;
pub mod swift;

pub use attributes::Attributes;
pub use bucket::Bucket;
pub use store::{Dialect, Store};
