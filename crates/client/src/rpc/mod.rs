//! Requests to servers: connections, authentication, routing and retries.
//!
//! [`metadata`] calls the metadata nodes over gRPC, and `chunk_servers` sends HTTP requests for single chunks.
//! `context` holds both, with the other state that the clones of a client share.

pub(crate) mod body_queue;
pub(crate) mod capabilities;
pub(crate) mod chunk_servers;
pub(crate) mod container_handle;
pub(crate) mod context;
pub(crate) mod links;
pub mod metadata;
pub(crate) mod request_ids;
pub(crate) mod session;
mod unreachable;
pub(crate) mod upload_handle;
pub(crate) mod volume_health;
