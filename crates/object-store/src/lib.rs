#![doc = include_str!("../README.md")]
#![warn(missing_docs)]

mod attributes;
mod bucket;
mod copy;
mod delete;
mod error;
mod identifiers;
mod list;
mod multipart;
mod put;
mod read;
mod store;

pub use bucket::CairnStore;
pub use {cairn_client, object_store};
