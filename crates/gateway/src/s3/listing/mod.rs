//! Listings of the objects and versions of a bucket.

mod metadata;
pub mod objects;
mod page;
pub mod versions;
