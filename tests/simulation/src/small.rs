//! Small contents on their way through the log and through packs.
//!
//! `settings` makes packs tiny and short-lived, `trail` follows each content, `blobs` reads packs from
//! the disks, and `stragglers` holds PUTs back.

pub mod blobs;
pub mod settings;
pub mod stragglers;
pub mod trail;

/// Bytes within the contents of workers, by which a disk knows that it writes one.
pub const MARK: &[u8] = b"<content>";

/// A step in the life of a small content. Steps are counted, and faults are aimed at them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// A log has written it and not synced it. Seen only where a fault waits for it.
    Unsynced,
    /// The first replica has applied its command.
    Waiting,
    /// A pack is on its volumes and not stored.
    PackWritten,
    /// A pack is stored, and later commands are to move more contents into it.
    PackPartlyStored,
    /// Two packs that are not stored hold it.
    TakenTwice,
    /// It was removed while its pack was written.
    RemovedMeanwhile,
    /// Its lock or its properties changed while its pack was written.
    ChangedMeanwhile,
    /// It is in a stored pack, and in a new one that is not stored.
    Emptying,
    /// It has moved into its first pack.
    Packed,
    /// It has moved from one pack to another.
    Moved,
    /// It has got chunks of its own.
    Unpacked,
    /// It was removed while it waited.
    RemovedWaiting,
    /// It was removed from a pack.
    RemovedPacked,
    /// A pack has got a rebuilt chunk.
    PackRepaired,
    /// A pack has lost its last content.
    PackDiscarded,
}

impl Stage {
    /// The stages at which a content is between two places.
    pub const CRITICAL: [Self; 10] = [
        Self::Unsynced,
        Self::Waiting,
        Self::PackWritten,
        Self::PackPartlyStored,
        Self::TakenTwice,
        Self::RemovedMeanwhile,
        Self::ChangedMeanwhile,
        Self::Emptying,
        Self::Moved,
        Self::Unpacked,
    ];
}
