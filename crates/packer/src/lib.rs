//! Moves the inline data of small objects from the metadata into packs, compacts packs, and re-encodes stored data.
//!
//! A [`Packer`] runs in the process of a metadata node and serves the partitions that the node leads. It also reads
//! packed objects for users, and unpacks an object into its own chunks when a call needs them.
//!
//! Every pack has the same steps: check each object's BLAKE3, write a blob with the usual quorum, read it back and
//! compare, and only then propose the new locations. A command moves an object only if it is still where it was read.
//! Once a command is proposed, chunks are deleted only after a successful abort. So the packer keeps no state that a
//! crash could lose, and two concurrent packers do no harm.
//!
//! | module | purpose |
//! |---|---|
//! | [`mod@format`] | the format of a pack (pure) |
//! | `backlog` | when inline objects are packed (pure) |
//! | `compaction` | when packs are compacted (pure) |
//! | `draft` | gathers the objects of a new pack |
//! | `blobs` | writes a blob and reads it back; reads objects from packs |
//! | `job` | creates one pack |
//! | `worker` | the jobs of one partition |
//! | `service` | reads and unpacks for the node's callers |
//! | `recovery` | objects in packs that are newer than a restored backup |
//! | `reencode` | rewrites stored data for transitions and redundancy goals |
//! | `packer` | startup and shutdown |
#![forbid(unsafe_code)]

mod backlog;
mod blobs;
mod compaction;
mod config;
mod draft;
pub mod format;
mod job;
mod packer;
mod recovery;
mod reencode;
mod service;
mod worker;

pub use config::Config;
pub use packer::{Packer, PackerHandle};
