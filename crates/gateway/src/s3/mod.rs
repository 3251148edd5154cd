//! The handlers of the S3 API. The crate `s3` has the protocol's pure functions.
//!
//! - `serve` passes a request through `authenticate`, `bucket_lookup` and `rate_limit` to the handler that `dispatch`
//!   selects.
//! - `call` is the request and `body` its verified bytes; `response` and `error` build responses.
//! - `authorize`, `object_lookup` and `target_rights` authorize the caller, and only then give access to the cluster.
//! - `bucket`, `object`, `object_acl`, `multipart` and `listing` are the operations; `grants` has the ACLs they set.
//! - `aliases` translates the IDs of imported versions, and `site` leads mirrors and imports to the replica API.
//! - `cors`, `form` and `website` serve browsers.
//! - `health` serves health checks.

mod aliases;
pub mod authenticate;
mod authorize;
pub mod body;
mod bucket;
pub mod bucket_lookup;
pub mod call;
mod cors;
mod dispatch;
pub mod error;
mod form;
mod grants;
mod health;
mod leading_slashes;
mod listing;
mod memory;
mod multipart;
mod object;
mod object_acl;
mod object_lookup;
mod rate_limit;
pub mod response;
pub(crate) mod serve;
pub mod site;
mod target_rights;
pub(crate) mod website;
