//! AWS's IAM API, and the query protocol that it shares with STS. The crate `s3` parses the calls.
//!
//! - `serve` authenticates a `call`, and passes it to STS or to `respond`.
//! - `access` authorizes the caller and finds identities; `change` and `credentials` write. The console uses them too.

pub mod access;
pub(crate) mod call;
mod change;
mod credentials;
pub(crate) mod names;
mod respond;
mod serve;

pub(crate) use serve::handle;
