//! The state that a gateway's requests share: `caches` (with `access_key`), the cluster's feature `level`, the
//! `rate_limiter`, and each request's `reservation` in the memory budget.

pub mod access_key;
pub mod caches;
pub mod level;
pub mod rate_limiter;
pub mod reservation;
