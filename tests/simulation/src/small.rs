//! Small objects, whose data is first stored inline in the metadata and later moved into packs.
//!
//! `settings` makes packs tiny and short-lived, `tracker` follows each object, `blobs` reads packs from the disks, and
//! `delayed_puts` delays PUTs.

pub mod blobs;
pub mod delayed_puts;
pub mod settings;
pub mod tracker;

/// A marker within the workload's data, by which a disk recognizes that it is writing object data.
pub const DATA_MARKER: &[u8] = b"<content>";
