//! Reports on the use of space. Nothing here proposes a command.
//!
//! - `usage` adds up the sizes of buckets and accounts, and `gauges` publishes the largest as metrics.
//! - `measure` and `files` explain the difference between those sizes and the bytes on the disks.
//! - `history` keeps the samples for the forecast of when the disks are full.
//! - `reads` reads the partitions for these reports.

mod files;
pub(super) mod gauges;
pub(crate) mod history;
pub(crate) mod measure;
pub(crate) mod reads;
pub(crate) mod usage;
