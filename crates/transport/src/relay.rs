//! Reads of chunks through a third server, around a broken link.
//!
//! On three hosts, a metachunk that was written at one end of a broken link has too few chunks within reach of the other end.

use crate::{
    Body, Caller, HttpPool,
    app::{boxed, full_body, text},
};
use http::{Method, Request, Response, StatusCode};

const PREFIX: &str = "/relay/";

/// The path at which a relay serves what `address` has at `path`.
pub fn relay_path(address: &str, path: &str) -> String {
    format!("{PREFIX}{address}{path}")
}

/// Whether a request is for a relay.
pub(crate) fn is_relayed<B>(request: &Request<B>) -> bool {
    request.uri().path().starts_with(PREFIX)
}

/// Passes a daemon's GET of a chunk to its server, and streams the response back.
pub(crate) async fn relay(pool: &HttpPool, mut request: Request<()>) -> Response<Body> {
    if request.extensions().get() != Some(&Caller::Daemon) {
        return text(StatusCode::FORBIDDEN, "only daemons may read through a relay\n");
    }
    let target = request.uri().path().strip_prefix(PREFIX).and_then(|rest| {
        let (address, path) = rest.split_at(rest.find("/v1/volumes/")?);
        Some((address.to_owned(), path.parse().ok()?))
    });
    let is_read = request.method() == Method::GET;
    let Some((address, path)) = target.filter(|(address, _)| is_read && !address.contains('/'))
    else {
        return text(StatusCode::BAD_REQUEST, "a relay only reads chunks\n");
    };
    *request.uri_mut() = path;
    match pool.send(&address, request.map(|()| full_body(""))).await {
        Ok(response) => response.map(boxed),
        Err(error) => text(StatusCode::BAD_GATEWAY, format!("{error}\n")),
    }
}
