//! Objects and their versions, as any protocol finds, reads, writes and deletes them.
//!
//! The handler of a request first has the caller's rights checked, and gets an [`Authority`]. Only
//! that reaches objects, lists or changes anything: the gateway's client is private to this module.
//! Without one there are only the look-ups of `cache` and `documents`, which the check needs.
//!
//! The store decides about versions. Each change is one command, unless the container has an archive.
//!
//! [`Authority`]: authority::Authority

pub mod archive;
pub mod authority;
pub mod bucket;
pub mod cache;
pub mod content;
pub mod delete;
pub mod documents;
pub mod encryption;
pub mod entry;
pub mod error;
pub mod flat;
pub mod gateway;
pub mod inflow;
pub mod kept;
pub mod known_key;
pub mod large;
pub mod level;
pub mod listing;
pub mod md5;
pub mod pace;
pub mod parts;
pub mod place;
pub mod properties;
pub mod quota;
pub mod reader;
pub mod remembered;
pub mod request;
pub mod rights;
pub mod whole;
pub mod write;
