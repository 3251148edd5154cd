//! The chunk server: volumes, the on-disk chunk format, HTTP for data and gRPC for control.
//!
//! The modules form layers, and each imports only those listed before it:
//!
//! - [`error`]; `paths`: the layout of a volume's directory; [`identity`]: its identity file; `inspect`: what a
//!   path contains; [`index`]: the list of a volume's chunks; [`config`]: settings.
//! - [`engine`]: the storage backends, for disks and for providers' buckets, and their health.
//! - [`volume`]: opens volumes, and keeps their state.
//! - `jobs`: heartbeats, disk probes, scrubs, rebuilds and reloads.
//! - `api`: HTTP for chunk data, and gRPC for control.
//! - [`server`]: assembles all of them.
//!
//! A chunk server is passive: it knows no objects, decides no placement, and initiates only heartbeats and
//! the reads of a requested rebuild. It never replaces a chunk, and a name exists only with its complete
//! data. It stores chunks as they were sent, after verifying every block and the footer. Only the engine
//! assumes files, and all files except the index's are accessed through [`disk::Disk`].
//!
#![doc = include_str!("../FORMAT.md")]
#![forbid(unsafe_code)]

mod api;
pub mod config;
pub mod engine;
pub mod error;
pub mod identity;
pub mod index;
mod inspect;
mod jobs;
mod paths;
pub mod server;
mod state_file;
pub mod volume;

pub use api::{grpc, http};
pub use config::{ChunkDependencies, Config, RemoteConfig, VolumeConfig};
pub use engine::{files, health};
pub use error::{VolumeError, VolumeOpenError};
pub use jobs::{
    heartbeat::{
        DirectoryApi, DirectoryConnection, HeartbeatReply, RegistrationReply, VolumeHeartbeat,
        VolumeRegistration,
    },
    rebuild,
};
pub use model::absence::DISK_VOLUME;
pub use paths::SHARE_FILE;
pub use server::ChunkServer;
pub use state_file::CommittedEntry;
pub use volume::{set::VolumeSet, wipe::OfflineVolume};
