//! Stores, daemons and clients for the tests, and ways to break them.

mod cli;
mod cluster;
mod content;
mod copies;
mod daemon;
mod drive;
mod http;
mod link;
mod load;
mod mixed;
mod mount;
mod ports;
mod replicas;
mod scene;
mod shell;
mod volume;
mod wait;
mod writers;

pub use cli::{Answer, limited, program};
pub use cluster::{Cluster, Role, Store, names, server_arguments, server_arguments_with};
pub use content::content;
pub use copies::{copy, replace};
pub use daemon::{Daemon, Refusal};
pub use drive::{Drive, Format};
pub use http::{exchange, get, request};
pub use link::Link;
pub use load::{Done, Load};
pub use mixed::Mixed;
pub use mount::Mount;
pub use replicas::{caught_up, leader_of, leaders};
pub use scene::Scene;
pub use shell::Shell;
pub use volume::{chunk_files, chunk_path, empty_volume, numbered, volumes_of};
pub use wait::{as_soon_as, eventually, within};
pub use writers::{Numbered, Writers};
