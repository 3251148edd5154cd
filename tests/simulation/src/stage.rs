//! The stages that data passes on its way from one location to another.

/// A stage in the life of a small object, or of a conversion. Stages are counted, and faults are targeted at them.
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
    /// A request for another policy is queued.
    TransitionQueued,
    /// A redundancy goal is set.
    GoalSet,
    /// A step of re-encoding has stored its first chunk.
    SegmentStarted,
    /// A step has stored all its chunks, but is not committed.
    SegmentWritten,
    /// A write-ahead log has written a step's command but not synced it. Detected only while a fault waits for this.
    SwapUnsynced,
    /// The first replica has swapped in the new blob.
    Swapped,
    /// The swap replaced only the last segment of an extent.
    SwappedTail,
    /// The swap replaced a part of a multipart version.
    SwappedPart,
    /// A replaced chunk is deleted.
    OldChunkDeleted,
    /// A step was aborted after it had stored all its chunks.
    StepRejected,
    /// A step was aborted before that.
    StepFailed,
    /// Inline data has got another policy.
    InlineRelabelled,
    /// A small object has moved into a pack of another policy.
    Repacked,
    /// A recovery has adopted a re-encoded blob.
    BlobAdopted,
    /// A chunk of compressed data is stored.
    Compressed,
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

    /// The stages of a conversion.
    pub const REENCODING: [Self; 13] = [
        Self::TransitionQueued,
        Self::GoalSet,
        Self::SegmentStarted,
        Self::SegmentWritten,
        Self::SwapUnsynced,
        Self::Swapped,
        Self::SwappedTail,
        Self::SwappedPart,
        Self::OldChunkDeleted,
        Self::StepRejected,
        Self::InlineRelabelled,
        Self::Compacting,
        Self::Repacked,
    ];
}
