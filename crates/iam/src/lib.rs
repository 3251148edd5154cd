//! The IAM and STS APIs of a gateway, and the query protocol that they share. The crate `s3` parses the calls.
//!
//! - `serve` authenticates a `call`, and passes it to STS or to `respond`.
//! - `access` authorizes the caller and finds identities; `change` and `credentials` write. The console uses them too.
//! - `sts` issues temporary keys.
//! - `minio` translates the calls of `mc admin`.

pub mod access;
mod call;
mod change;
mod credentials;
pub mod minio;
mod names;
mod respond;
mod serve;
pub mod sts;

use futures::future::BoxFuture;
use gateway::{
    Gateway,
    http::{linger::RequestBody, request_info::RequestInfo},
};
use http::{Request, Response};

/// Handles a call of IAM or STS, for [`gateway::Handlers`].
pub fn handle<'a>(
    gateway: &'a Gateway,
    info: &'a RequestInfo,
    request: Request<RequestBody>,
) -> BoxFuture<'a, Response<transport::Body>> {
    Box::pin(serve::handle(gateway, info, request, |call| Box::pin(sts::run(call))))
}
