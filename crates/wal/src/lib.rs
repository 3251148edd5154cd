//! The write-ahead log shared by all partitions of a process, with group commit.
//!
//! A [`Wal`] stores the logs of many *groups* in one sequence of append-only segment files with one writer.
//! Everything queued during a sync shares the next sync. Besides its entries, a group has small registers
//! (for a vote, say) and a purge marker, in the same log and the same syncs.
//!
//! The crate knows nothing of consensus: groups and indexes are numbers, payloads are bytes. A failed
//! write or sync stops the log, and [`Wal::failed`] signals the process to exit. Only a write to a full disk is
//! repeated, after [the caller has freed space](Wal::set_space_release). The log never
//! repairs: damage to durable data is reported and left untouched.
//!
//! When a call has succeeded, everything accepted before it is durable, in order. After a crash the log
//! holds every call that succeeded, and a prefix of the later ones.
//!
//! # Parts
//! - pure: `frame` (encoding), `record` (meaning of frames), `image` (the resulting state)
//! - files: `segment`, `recover` (replay), `storage` (writing), `compact`
//! - memory: `view` (the state visible to callers), `shared`, `controls`, the task `writer`, the handle `wal`
//!
#![doc = include_str!("../FORMAT.md")]
#![forbid(unsafe_code)]

mod compact;
mod config;
mod controls;
mod error;
mod frame;
mod image;
mod record;
mod recover;
mod segment;
mod shared;
mod size;
mod storage;
mod view;
mod wal;
mod writer;

pub use config::Config;
pub use controls::SpaceRelease;
pub use error::Error;
pub use recover::last_sequence;
pub use segment::{SyncedLog, SyncedSegment};
pub use shared::CompletionCallback;
pub use wal::{
    LogEntry, LogSpace, LogStats, MAX_APPEND_BYTES, MAX_ENTRY_BYTES, MAX_VALUE_BYTES, Wal,
};
