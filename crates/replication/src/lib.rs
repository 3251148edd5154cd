//! The replica API, through which a mirror or an import writes a bucket.
//!
//! An [`Entry`] describes a version on either side. [`digest`] and [`differences`] compare entries, a [`Planner`] turns
//! the differences of one object into [`Change`]s, and a [`Session`] sends those. All but the session is pure. The server
//! and the replication job are in the gateway.
//!
#![doc = include_str!("../FORMAT.md")]

pub mod account;
mod change;
mod compare;
mod entry;
mod error;
mod locks;
mod notice;
mod planner;
mod revoked;
mod session;
pub mod wire;

pub use change::{Action, Change, Data, Encoding, MAX_REMOVALS, OpenUpload, PartInfo, TransferKey};
pub use compare::{Difference, RangeDigest, differences, digest};
pub use entry::{Cipher, Current, Entry, EntryKind, Page};
pub use error::{ERROR_HEADER, Error, ErrorKind, Result};
pub use locks::ReplicaLocks;
pub use model::VersionPosition as Position;
pub use notice::Notice;
pub use planner::Planner;
pub use provider::api::ByteStream;
pub use revoked::keep_revocations;
pub use session::Session;
pub use wire::{MAX_INLINE_BYTES, Open};

#[cfg(test)]
mod tests;
