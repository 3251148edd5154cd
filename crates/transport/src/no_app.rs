//! Stands in for the module `app` without the feature `server`, so that the code of callers needs no conditions.

use crate::{Body, Io};
use http::{Request, Response};
use std::convert::Infallible;

/// The server of a process. Without the feature `server`, no value of this type exists.
#[derive(Clone)]
pub struct App(Infallible);

impl App {
    /// Serves one connection until it closes.
    pub async fn serve_connection(self, _: impl Io) {
        match self.0 {}
    }

    pub(crate) async fn handle_traced<B>(self, _: Request<B>) -> Response<Body> {
        match self.0 {}
    }
}
