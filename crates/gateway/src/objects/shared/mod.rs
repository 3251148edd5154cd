//! The state that a gateway's requests share: caches, access keys, the cluster's feature level and limits.
//! `request_scope` and `reservation` are the state of one request.

pub mod access_key;
pub mod activity_reports;
pub mod caches;
pub mod caller_limits;
pub mod key_uses;
pub mod level;
pub mod oidc;
pub mod rate_limiter;
pub mod request_scope;
pub mod reservation;
pub mod session_tokens;
pub mod vault;
pub mod watchdog;
pub mod workers;
