//! Requests to a server ([`App`]) in the same process, without a connection.
//!
//! They are authenticated like any other request. A handler starts in its caller's task, where most reads also finish.
//! A handler that has to wait moves to its own task, as it would behind a connection: it may hold locks or permits, so
//! it must keep running while its caller is busy with something else. Only the handler of an upload stays.

use crate::{App, Body, BoxError, task::AbortOnDrop};
use bytes::Bytes;
use futures::{FutureExt, future::BoxFuture};
use http::{Request, Response};
use hyper::body::Frame;
use std::{
    panic::AssertUnwindSafe,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};
use tokio::{task, time::Instant};

/// If a handler ran longer than this without waiting, its caller yields to other tasks.
const YIELD_THRESHOLD: Duration = Duration::from_millis(1);

/// A request extension that marks a request from the same process.
#[derive(Debug, Clone, Copy)]
pub struct InProcessMarker;

fn handler(
    app: App,
    mut request: Request<tonic::body::Body>,
) -> BoxFuture<'static, Response<Body>> {
    // Drop the caller's extensions: handlers trust extensions, and a real connection would not carry them.
    request.extensions_mut().clear();
    request.extensions_mut().insert(InProcessMarker);
    app.handle_traced(request).boxed()
}

/// Like [`call_in_process`], for a caller that keeps polling: the handler stays in its task. So one thread receives all
/// blocks of a stripe, while they are in its processor's cache.
pub(crate) async fn call_in_task(
    app: App,
    request: Request<tonic::body::Body>,
) -> Option<Response<Body>> {
    AssertUnwindSafe(handler(app, request)).catch_unwind().await.ok()
}

/// Returns the response of `app`; `None` if its handler panics or the runtime shuts down. Dropping the
/// future cancels the handler.
pub(crate) async fn call_in_process(
    app: App,
    request: Request<tonic::body::Body>,
) -> Option<Response<Body>> {
    task::coop::consume_budget().await;
    let started = Instant::now();
    let mut handler = handler(app, request);
    let Some(response) =
        AssertUnwindSafe(&mut handler).catch_unwind().now_or_never().map(Result::ok)
    else {
        let mut task = AbortOnDrop(tokio::spawn(handler));
        return (&mut task.0).await.ok();
    };
    if started.elapsed() > YIELD_THRESHOLD {
        task::yield_now().await;
    }
    response
}

/// The body of an upload, as its handler would get it from a connection.
///
/// The first read stands for `100 Continue`. The frames are the sender's own buffers, and the sender stalls while a
/// handler keeps them.
pub(crate) struct UploadBody<F> {
    pub(crate) body: Body,
    pub(crate) on_continue: Option<F>,
}

impl<F: FnOnce() + Unpin> hyper::body::Body for UploadBody<F> {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if let Some(on_continue) = self.on_continue.take() {
            on_continue();
        }
        Pin::new(&mut self.body).poll_frame(cx)
    }
}

#[cfg(test)]
mod tests;
