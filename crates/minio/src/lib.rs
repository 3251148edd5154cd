//! Reads the drives of a stopped MinIO. Nothing is ever written, and all calls block.
//!
//! - `drives` identifies the drives, and `drive` opens files without leaving one.
//! - `meta` parses the file `xl.meta`, which has all versions of an object.
//! - `objects` finds the objects, and decides by a vote of the drives which versions they have.
//! - `data` joins the shards of a version, decrypts them with `keys` and `packets`, and decompresses them.
//! - `settings` and `users` read the objects in which MinIO keeps its own state.
//!
//! `FORMAT.md` describes the files.

mod data;
mod drive;
mod drives;
pub mod fragments;
mod keys;
mod meta;
mod objects;
mod packets;
mod pieces;
mod settings;
mod survey;
#[cfg(test)]
mod tests;
mod users;

pub use data::decompress;
pub use drive::SYSTEM_BUCKET;
pub use drives::{Drives, has_data};
pub use keys::{Encryption, MasterKey};
pub use objects::{Content, Object, Version, Walk};
pub use pieces::Pieces;
pub use settings::BucketSettings;
pub use survey::Survey;

use std::io;

/// The error for files that cannot be used.
fn invalid(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.into())
}
