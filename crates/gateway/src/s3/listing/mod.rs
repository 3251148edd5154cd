//! Listings of the objects and versions of a bucket.

pub mod metadata;
pub mod objects;
mod page;
pub mod versions;
