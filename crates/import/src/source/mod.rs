//! Reads a foreign store.

mod attributes;
mod bucket;
pub mod documents;
pub mod drives;
mod minio;
mod pages;
pub mod parts;
mod sorter;
mod store;
pub mod swift;

pub use self::minio::ScannedCounts;
pub use attributes::Attributes;
pub use bucket::Bucket;
pub use pages::{Pages, invalid_listing};
pub use sorter::{Sorted, Sorter};
pub use store::{Dialect, Store, http_time};
