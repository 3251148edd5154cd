//! The chunk server: volumes, the chunk format on disk, HTTP for bodies and gRPC for control.
//!
//! - [`server`]: a server put together, from a [`Config`]; [`volume`] is one disk of it; `opening`
//!   leaves out those that do not open, and `reload` changes the list while it serves.
//! - [`engine`]: what a volume can do; [`files`] does it with one file per chunk, `remote` in a bucket.
//! - [`http`](mod@crate::http): PUT, GET, HEAD, DELETE and COPY of bodies; [`service`]: gRPC for control.
//! - [`rebuild`]: a lost chunk made anew from those that are left.
//! - [`directory`]: registration and heartbeats; [`health`]: failures and the score; `watch`:
//!   disks that hang.
//! - `allegiance`: the metadata nodes that it obeys, before and after a restore.
//! - [`identity`] and [`index`]: the identity of a volume, and the list of its chunks.
//! - `scrub`: reads every chunk in its period; `standing`: its position, and the volume's starts.
//!
//! A chunk server is passive: it knows no objects, decides no placement and starts no traffic but
//! its heartbeats and the reads of a rebuild it was asked for. It never replaces a chunk, and a
//! name exists only with its whole content. It stores chunks as they were sent, after every block
//! and the footer were checked. Nothing outside of the engine assumes files, and every file but the
//! index's is reached through [`disk::Disk`].
//!
#![doc = include_str!("../FORMAT.md")]
#![forbid(unsafe_code)]

mod allegiance;
mod buffers;
pub mod config;
pub mod directory;
pub mod engine;
pub mod error;
pub mod files;
pub mod health;
pub mod http;
pub mod identity;
pub mod index;
mod opening;
pub mod rebuild;
mod reload;
mod remote;
mod scrub;
pub mod server;
pub mod service;
mod standing;
mod verify;
pub mod volume;
mod watch;
mod wipe;

pub use config::{BucketConfig, Config, Seams, VolumeConfig};
pub use directory::{Beat, Directory, DirectoryApi, Heard, Registered, Registration};
pub use error::{OpenError, VolumeError};
pub use server::{ChunkServer, Volumes};
pub use wipe::Unserved;
