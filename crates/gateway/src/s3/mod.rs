//! The handlers of S3's API. The crate `s3` has the protocol's pure functions.
//!
//! - `serve` leads a request from `authenticate` by `buckets` to the handler that `dispatch` names.
//! - `call` is the request, `body` its verified bytes, `reply` and `refusal` its answer.
//! - `permit` and `locate` check the caller's rights, and only then give access to the store.
//! - `bucket`, `object`, `object_acl`, `upload` and `listing` are the operations.
//! - `cors`, `form` and `site` serve browsers.
//! - `jobs` applies lifecycle rules and delivers notifications.

mod authenticate;
mod body;
mod bucket;
mod buckets;
mod call;
mod cors;
mod dispatch;
mod form;
mod grants;
pub mod jobs;
mod listing;
mod locate;
mod named;
mod object;
mod object_acl;
mod permit;
mod rate_limit;
mod refusal;
mod reply;
pub mod serve;
pub mod site;
mod upload;
