//! The HTTP gateway: the S3 and OpenStack Swift APIs, built on the client library.
//!
//! A [`Gateway`] is stateless: users, settings and data are in the cluster, and tokens are signed. Its caches
//! (`objects::shared::caches`) can be dropped at any time, so any number of gateways can serve a cluster. Gateways use
//! only the client library, not the protocols between daemons.
//!
//! # Modules
//!
//! - `serve`: maps a listener to its protocol.
//! - `env`: the clock and random source, which are injected like the listener and the client.
//! - `http`: HTTP building blocks, independent of the cluster and of the protocols.
//! - `objects`: protocol-independent reading, writing and deleting of objects and versions.
//! - `webhook`: sends the messages of notifications.
//! - `s3`: the S3 handlers. The crate `s3` has the protocol's pure functions.
//! - `swift`: the Swift handlers.
//! - `public`: whether any API opens a bucket to strangers.
//!
//! The crates `iam`, `jobs`, `sites` and `console` build on the public modules.
#![forbid(unsafe_code)]

mod config;
mod env;
pub mod http;
pub mod objects;
mod public;
pub mod s3;
mod serve;
pub mod swift;
pub mod webhook;

pub use crate::http::{
    media_type,
    outbound::OutboundNetwork,
    presence::SocketState,
    server::ClientConnection,
    tls::{TlsCertificate, TlsError},
};
pub use crate::s3::site::ReplicaApi;
pub use ::s3::access::CidrRange;
pub use config::{
    CONSOLE_KEY_PROPERTY, CdnConfig, Config, ConsoleConfig, DECLARED_USER, OidcConfig,
    OperatorPair, RateLimits, RemoteConfig, ReplicationTuning, S3Config, SingleSignOnConfig,
    VaultConfig, WebhookConfig,
};
pub use env::GatewayEnv;
pub use model::{Clock, Random};
pub use objects::{
    bucket::{check_no_archive, mistyped_prefix, rule_prefixes, unworkable_rules},
    gateway::Gateway,
    internal_metadata, resolve,
    shared::level::NotReadyError,
};
pub use public::public_apis;
pub use serve::{
    ApiHandler, ConsoleHandler, Handlers, ListenerKind, MinioHandler, serve, serve_tcp,
};
