//! The daemons' settings. The precedence is flag, environment variable, file, default.
//!
//! Each section of the settings file has a module that declares its keys, flags and variables with the
//! macro in `section`, validates them, and converts them to the configuration of the crate that uses them.
//! `file` reads the file, and `daemons` combines the sections for each daemon.

mod alerts;
mod audit;
mod cluster;
mod daemons;
mod default_volumes;
mod file;
mod gateway;
mod limits;
mod listeners;
mod log;
mod metadata;
mod metadata_lag;
mod metrics;
mod oidc;
mod peers;
mod policy;
mod remote;
mod remote_volume;
mod s3;
mod section;
mod store_path;
mod units;
mod validate;
mod variables;
mod vault;
mod volume;
mod volume_patterns;

pub use alerts::{AlertFlags, AlertSettings, SecretUrl};
pub use audit::{AuditFlags, AuditSettings};
pub use cluster::{ClusterFlags, TlsMode};
pub use daemons::{
    ChunkFlags, ChunkSettings, DEFAULT_DATA, DEFAULT_LISTEN, GatewaySettings, MetaFlags,
    MetaSettings, ServerFlags, ServerSettings,
};
pub use file::SettingsFile;
pub use gateway::{DEFAULT_CONSOLE, GatewayFlags, HttpFlags};
pub use limits::{LimitsFlags, TransferFlags, call_memory, usable_memory};
pub use listeners::{ListenAddress, ListenAddresses};
pub use log::{LogFlags, LogFormat};
pub use metadata::MetadataFlags;
pub use metrics::{MetricsDetail, MetricsFlags};
pub use peers::Peers;
pub use remote_volume::read_key;
pub use s3::{NewBucketFlags, S3Flags};
pub use section::ArgExt;
pub use store_path::{
    MINIO_MARKER, MOVED_PORT_FILE, MinioStore, is_store, moved_address, reject_minio_data,
    store_directory,
};
pub use units::{ByteSize, RateSetting, TimeSpan};
pub use validate::{base_url, check_path};
pub use variables::{VariableUse, Variables};
pub use volume::{Volume, VolumeSpec, host_location, host_name, resolve as resolve_volumes};
pub use volume_patterns::{MAX_EXPANDED, expand as expand_volumes};

#[cfg(test)]
mod tests;
