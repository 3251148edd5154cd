//! Networking for all daemons and clients: listening, connecting, authenticating callers, and health endpoints.
//!
//! One listener serves all of a process's traffic: gRPC over HTTP/2, chunk data over HTTP/1.1, `/health/live`,
//! `/health/ready` and `/metrics`. Servers accept any `Listener` and a shutdown future, and clients any [`Connect`].
//! In production these use TCP, within one process direct calls and pipes ([`LocalConnector`]), and in a simulation a
//! simulated network.
//!
//! The crate implements no service itself; daemons pass theirs in as an [`App`]. Listening and serving need the
//! feature `server`, which the client library leaves off.
#![forbid(unsafe_code)]

pub mod activity;
#[cfg(feature = "server")]
mod app;
mod authenticator;
mod budget;
mod buffers;
mod cache;
mod capability;
mod channel;
mod connect;
mod exchange;
mod forwarded;
mod guarded_body;
mod interceptor;
mod io;
mod keys;
pub mod load;
mod local;
#[cfg(not(feature = "server"))]
mod no_app;
mod pool;
mod relay;
mod renewable;
mod seal;
mod secret;
mod task;
mod time;
mod tls;
mod token;
mod trace;
mod volume_queue;

#[cfg(feature = "server")]
pub use app::{
    App, Health, PeerAddress, PlaintextMarker, Warnings,
    listen::{
        Listener, MAX_CONNECTIONS, MIN_BUFFER_BYTES, accept, limit_connections, read_buffer_bytes,
        serve, serve_tcp,
    },
};
pub use authenticator::{
    AdmittedCall, Bearer, Caller, Gate, OlderCallers, Seconds, SupervisedCall, UserSupervisor,
    denied, denied_to_access_key, revoked,
};
pub use budget::{ACCOUNT_HEADER, AccountTag, Budget, Permit, Tenant, network};
pub use buffers::{BUFFERS, Buffer, BufferPool, BufferUse};
pub use cache::{Cache, CacheCharge, Interner, InternerMemory, sweep_caches};
pub use capability::{
    ANY_VOLUME, CAPABILITY, Capability, CapabilityKey, DESTINATION_CAPABILITY, Verbs,
};
pub use channel::Channel;
pub use connect::{Connect, LocalConnector, TcpConnector};
pub use exchange::{Body, BoxError, HttpHandler, full_body};
pub use forwarded::is_forwarded;
pub use guarded_body::guarded_body;
pub use interceptor::{AuthInterceptor, channel};
pub use io::{BoxIo, Io};
pub use keys::{AccessKey, Keys, SecretError, read_private, write_private};
pub use local::InProcessMarker;
#[cfg(not(feature = "server"))]
pub use no_app::App;
pub use pool::{
    ERROR_KIND, HttpPool, PoolError, ProbeResponse, ProbeSize, SHORT_READ, SHORT_READ_BYTES,
};
pub use relay::{Relay, relay_path};
pub use renewable::Renewable;
pub use seal::SealingKey;
pub use secret::Secret;
pub use task::in_own_task;
pub use time::ClusterTime;
pub use tls::{KeyExchange, PublicKey, TlsConnector, connection_problem};
pub use token::{Claims, Delegation, KeyClaim, TokenKey, login_proof};
pub use volume_queue::VolumeQueue;
