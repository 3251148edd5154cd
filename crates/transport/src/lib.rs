//! The network as every daemon needs it: listening, connecting, identifying callers, and reporting
//! health.
//!
//! One listener serves everything a process does: gRPC over HTTP/2, bodies of chunks over
//! HTTP/1.1, `/health/live`, `/health/ready` and `/metrics`. Servers take any [`Listener`] and
//! a shutdown future, clients take any [`Connect`]: in production these are TCP, in one process
//! they are direct calls and pipes ([`LocalConnector`]), in a simulation they are simulated.
//!
//! The crate knows no service: what is served comes in as an [`App`].
#![forbid(unsafe_code)]

mod app;
mod auth;
mod capability;
mod channel;
mod connect;
mod gate;
mod greeting;
mod listen;
mod local;
mod pool;
mod seal;
mod secret;
mod time;
mod tls;
mod token;
mod trace;

pub use app::{App, Body, BoxError, Health, HttpHandler, Plain, Warnings, full_body};
pub use auth::{AccessKey, Keys, SecretError, read_private, write_private};
pub use capability::{
    ANY_VOLUME, CAPABILITY, Capability, CapabilityKey, DESTINATION_CAPABILITY, Verbs,
};
pub use channel::Channel;
pub use connect::{Authenticated, BoxIo, Connect, Io, LocalConnector, TcpConnector, channel};
pub use gate::{Admitted, Bearer, Caller, Gate, Seconds, denied};
pub use listen::{Listener, MAX_CONNECTIONS, accept, serve, serve_tcp};
pub use pool::{HttpPool, PoolError, SHORT_READ, SHORT_READ_BYTES};
pub use seal::SealingKey;
pub use secret::Secret;
pub use time::ClusterTime;
pub use tls::{PublicKey, TlsConnector};
pub use token::{Claims, TokenKey};
