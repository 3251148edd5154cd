//! Starts daemons and clients for the tests, and injects faults.

mod cli;
mod cluster;
mod copies;
mod daemon;
mod http;
mod load;
mod mixed_workload;
mod mount;
mod ports;
mod power_cut_drive;
mod replicas;
mod scene;
mod shell;
mod slow_link;
mod test_data;
mod volume;
mod wait;
mod writers;

pub use cli::{CliOutput, program, spawn_with_memory_limit};
pub use cluster::{DaemonId, Store, TestCluster, names, server_arguments, server_arguments_with};
pub use copies::{copy, replace};
pub use daemon::{Daemon, DaemonExit};
pub use http::{exchange, get, request};
pub use load::{WriteHistory, WriteLoad};
pub use mixed_workload::MixedWorkload;
pub use mount::TestMount;
pub use power_cut_drive::{DriveFormat, PowerCutDrive};
pub use replicas::{caught_up, leader_of, leaders};
pub use scene::Scene;
pub use shell::TestShell;
pub use slow_link::SlowLink;
pub use test_data::{CHUNKED_BYTES, seeded_bytes};
pub use volume::{chunk_files, chunk_path, empty_volume, read_volume_id, volumes_of};
pub use wait::{as_soon_as, eventually, within};
pub use writers::{NumberedObject, ObjectWriters};
