//! Everything that a gateway does for a second site, apart from the HTTP handlers in `s3::replica`.
//!
//! - `bucket`: the job that sends a bucket's changes to a replica or a copy.
//! - `account`: the job of a mirrored account.
//! - `replica`: brings a site's buckets in line with its role.
//! - `orders`: the procedures of `cairn replication`.
//! - `source_settings`: what a source sends of a bucket's settings.
//! - `stored_data`: the bytes that the sites check and heal.

pub mod account;
pub mod bucket;
pub mod orders;
pub mod replica;
pub mod source_settings;
pub mod stored_data;
