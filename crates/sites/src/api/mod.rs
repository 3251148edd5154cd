//! The replica API, through which a mirror or an import writes a bucket. The crate `replication` has the format and the
//! client.

pub mod account;
mod body;
mod error;
mod heal;
mod kept;
mod list;
pub mod serve;
mod session;
mod settings;
mod sync;
mod upload;
