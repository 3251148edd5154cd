//! Reads of chunks through a third server, around a broken link.
//!
//! On three hosts, a metachunk that was written at one end of a broken link has too few chunks within reach of the other end.

use crate::{
    Body, Caller, HttpHandler, HttpPool, VolumeQueue,
    exchange::{boxed, full_body, text},
};
use futures::future::BoxFuture;
use http::{Method, Request, Response, StatusCode};

const PREFIX: &str = "/relay/";

/// The path at which a relay serves what `address` has at `path`.
pub fn relay_path(address: &str, path: &str) -> String {
    format!("{PREFIX}{address}{path}")
}

/// Relays the requests that ask for it through `pool`, and passes the others to `handler`.
pub struct Relay<H> {
    /// Serves this server's own chunks.
    pub handler: H,
    /// Reaches the other servers.
    pub pool: HttpPool,
}

impl<H: HttpHandler> HttpHandler for Relay<H> {
    fn handle(&self, request: Request<Body>) -> BoxFuture<'_, Response<Body>> {
        match request.uri().path().starts_with(PREFIX) {
            true => Box::pin(relay(&self.pool, request.map(drop))),
            false => self.handler.handle(request),
        }
    }

    fn queues(&self) -> Vec<VolumeQueue> {
        self.handler.queues()
    }
}

/// Passes a daemon's GET of a chunk to its server, and streams the response back.
async fn relay(pool: &HttpPool, mut request: Request<()>) -> Response<Body> {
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
