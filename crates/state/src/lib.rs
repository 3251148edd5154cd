//! The metadata state machine: records, commands, listings.
//!
//! A metadata partition is the result of applying a sequence of [`Entry`]s to an empty store.
//! [`apply`] turns one entry and a view of the state into the changes to write and a reply; the
//! functions in [`read`] run queries on a view. Both are pure: no clock, no randomness, no I/O but
//! the view, no unordered map. The proposer decides time, ids and placement and puts them in the
//! command, so replicas that applied the same entries hold the same bytes, which they can compare
//! with [`read::state_hash`].
//!
//! A rejected command changes nothing but log time and its recorded reply. An unknown command or a
//! corrupt record is [`Fatal`]: the replica halts, and never skips it.
//!
//! [`mod@format`] documents the keys and values byte by byte. Each kind of record has a file in
//! `kv`, and each family of commands a file in `machine`. `reason` lists the rejections and their messages, and
//! `replay` the rules that old entries lack.
//!
//! Terms: a *revision* is a version or a delete marker, and has a *version record*. A *chunk map*
//! holds the chunk locations of each metachunk of an extent. *Log time* is the partition's monotonic
//! clock, taken from its entries. The *directory* is partition 0, with the cluster map and the users.
#![forbid(unsafe_code)]

mod added;
mod answer;
mod batch;
mod codec;
mod command;
mod counter;
mod digest;
mod entry;
mod error;
#[doc = include_str!("../FORMAT.md")]
pub mod format {}
mod kv;
mod machine;
pub mod read;
mod reason;
mod replay;
pub mod restore;
#[cfg(test)]
mod tests;
mod time;
mod txn;

pub use answer::{CommandResponse, Reply, StoredVersion};
pub use batch::EntryBatch;
pub use command::{
    AbortUpload, AccessKeyRef, Adoption, AdvanceWorker, AnnouncedChunk, BeginRecovery,
    ChunkMapSource, ClaimBucket, Command, Commit, CommitExtent, CommitMode, CompleteUpload,
    ContainerCounters, ContainerState, Conversion, CorrectCounters, CreateContainer,
    CreateSnapshot, CreateUpload, DamagedChunk, DatedState, DeleteObject, DeletionKey,
    DescribeObject, DiscardSnapshot, Drain, DropImported, ExpectedJob, Expire, FinishTransition,
    Flush, FlushUnlocked, ImportBody, ImportExtras, ImportObject, ImportVersion, InitCluster,
    IntactPositions, LockContainer, LockObject, MAX_EVENT_BATCH, MAX_EXPIRED, MAX_EXTENTS,
    MAX_INLINE_METACHUNKS, MAX_LOST, MAX_METACHUNKS, MAX_MOVES, MAX_PACK_CONTENTS,
    MAX_PACK_METACHUNKS, MAX_REMOVED, METACHUNKS_PER_PAGE, MakeCurrent, OpenVolume, PackCursor,
    PackMove, PartCursor, PartId, PostponedDeletion, PropertyChanges, PublishSnapshot, Purge,
    PurgeCursor, PutAccessKey, PutDocument, PutIdentity, PutMasterKey, PutUser, QueueTransition,
    RatedConversion, RecordJob, RecordReplication, RecordScan, RegisterVolume, RemoveObject,
    RemoveParts, RepairKey, ReplaceExtent, Reserved, ScanCursor, ScanStep, SelectedParts,
    SetFrozen, SetGoal, SetMembers, SetReplica, SetReplication, SetWorker, SmallVersion, StagePage,
    StoreExtras, StoreObject, StorePack, StorePart, SwapChunk, SyncObject, SyncedVersion, Truncate,
    Unpack, UpdateContainer, UpdateObject, VersionKey, VersionPayload, VolumeMark, WithinQuota,
};
pub use command::{HealData, MarkQuotas, PutExpiringKey, SetSuspended, SuspensionTarget};
pub use command::{SetBucketSite, SetSite, Share};
pub use counter::Underflow;
pub use digest::StateHash;
pub use entry::{Entry, MAX_ENTRY_BYTES};
pub use error::{Failure, Fatal};
pub use kv::format1::{VERSIONS_ENABLED, pointed_version};
pub use kv::{DRIVER_PREFIX, SHORT_LIVED_KINDS};
pub use machine::containers::planned_scans::{ContainerScans, planned_scans, scans_container};
pub use machine::{AppliedEntry, apply};
pub use time::{Date, LockClock, LogTime, UnixSeconds, micros};
pub use txn::overlaid;
