//! User data: accounts, containers, objects and their versions, with their metadata, locks and ACLs, and the chunk
//! maps that locate their bytes.

mod address;
pub(crate) mod bucket;
pub(crate) mod chunk;
pub(crate) mod description;
pub(crate) mod details;
pub(crate) mod event;
pub(crate) mod filter;
pub(crate) mod job;
pub(crate) mod lock;
pub(crate) mod object;
pub(crate) mod protection;
pub(crate) mod quota;
pub(crate) mod replica;
pub(crate) mod replication;
pub(crate) mod revision;
pub(crate) mod small;
pub(crate) mod superseded;
pub(crate) mod timeline;
pub(crate) mod upload;
pub(crate) mod writer;
