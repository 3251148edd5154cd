//! The state that a gateway's requests share: caches, access keys, the cluster's feature level, the rate limiter, and
//! reservations in the memory budget.

pub mod access_key;
pub mod caches;
pub mod level;
pub mod rate_limiter;
pub mod reservation;
