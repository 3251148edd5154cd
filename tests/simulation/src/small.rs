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

/// A stage in the life of a small object. Stages are counted, and faults are targeted at them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// A write-ahead log has written the object but not synced it. Detected only while a fault waits for this stage.
    Unsynced,
    /// The first replica has applied the PUT, and the data is inline.
    Inline,
    /// A pack is written to its volumes, but not committed.
    PackWritten,
    /// A pack is committed, and later commands will move more objects into it.
    PackPartlyStored,
    /// Two uncommitted packs contain the object.
    InTwoPacks,
    /// The object was removed while its pack was being written.
    RemovedDuringPacking,
    /// The object's lock or properties changed while its pack was being written.
    ChangedDuringPacking,
    /// The object is in a committed pack, and in a new uncommitted one.
    Compacting,
    /// The object has moved into its first pack.
    Packed,
    /// The object has moved from one pack to another.
    Moved,
    /// The object has got its own chunks.
    Unpacked,
    /// The object was removed while its data was inline.
    RemovedInline,
    /// The object was removed from a pack.
    RemovedPacked,
    /// A chunk of a pack was rebuilt.
    PackRepaired,
    /// The last object of a pack was removed or moved.
    PackDiscarded,
}

impl Stage {
    /// The stages at which an object's data is between two locations.
    pub const CRITICAL: [Self; 10] = [
        Self::Unsynced,
        Self::Inline,
        Self::PackWritten,
        Self::PackPartlyStored,
        Self::InTwoPacks,
        Self::RemovedDuringPacking,
        Self::ChangedDuringPacking,
        Self::Compacting,
        Self::Moved,
        Self::Unpacked,
    ];
}
