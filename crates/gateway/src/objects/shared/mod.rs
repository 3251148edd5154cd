//! The state that a gateway's requests share: caches, access keys, the cluster's feature level and limits.
//! `request_scope` and `reservation` are the state of one request.

pub mod access_key;
pub(crate) mod activity_reports;
pub(crate) mod caches;
pub(crate) mod caller_limits;
mod checks;
pub(crate) mod key_uses;
pub(crate) mod level;
pub mod oidc;
pub mod rate_limiter;
pub(crate) mod request_scope;
pub mod reservation;
pub(crate) mod session_tokens;
pub(crate) mod vault;
pub(crate) mod watchdog;
pub mod workers;
