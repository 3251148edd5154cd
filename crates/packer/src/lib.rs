//! Moves small contents from the metadata into packs, and empties worn packs.
//!
//! A [`Packer`] runs in the process of a metadata node and serves the partitions that the node leads. It
//! also reads packed contents for users, and gives a content chunks of its own when a call needs them.
//!
//! Every move has the same steps: check each content's BLAKE3, write a blob with the usual quorum, read it
//! back and compare, and only then propose the new places. A command moves a content only from the place
//! at which it was read. Once a command was proposed, chunks are deleted only after a granted abort. So
//! the packer keeps no state that a crash could lose, and two packers at once do no harm.
//!
//! | module | contents |
//! |---|---|
//! | [`mod@format`] | the bytes of a pack (pure) |
//! | `backlog` | when waiting contents are packed (pure) |
//! | `wear` | when packs are emptied (pure) |
//! | `draft` | gathering the contents of a new pack |
//! | `blobs` | writing a blob and reading it back; reading contents of packs |
//! | `job` | making one pack |
//! | `worker` | the jobs of one partition |
//! | `service` | reading and unpacking for the node's callers |
//! | `recovery` | contents in packs that a restored backup does not know |
//! | `packer` | starting and stopping |
#![forbid(unsafe_code)]

mod backlog;
mod blobs;
mod config;
mod draft;
pub mod format;
mod job;
mod packer;
mod recovery;
mod service;
mod wear;
mod worker;

pub use config::Config;
pub use packer::{Handle, Packer};
