//! Requests to an app of the same process, without a connection.
//!
//! They pass the same gate as any other. A handler begins in its caller's task, where most reads also
//! end. A handler that has to wait moves to a task of its own, as behind a connection: it may hold
//! locks or permits, so it must go on while its caller is busy with something else.

use crate::{App, Body};
use futures::FutureExt;
use http::{Request, Response};
use std::{panic::AssertUnwindSafe, time::Duration};
use tokio::{
    task::{self, JoinHandle},
    time::Instant,
};

/// After a handler that computed this long, its caller lets other tasks run.
const LONG: Duration = Duration::from_millis(1);

/// The answer of `app`; `None` if its handler panics or the runtime ends. Dropping the future cancels
/// the handler.
pub(crate) async fn answer(
    app: App,
    mut request: Request<tonic::body::Body>,
) -> Option<Response<Body>> {
    task::coop::consume_budget().await;
    // No connection would carry them, and handlers trust them.
    request.extensions_mut().clear();
    let started = Instant::now();
    let mut handler = app.answer_traced(request).boxed();
    let Some(ended) = AssertUnwindSafe(&mut handler).catch_unwind().now_or_never().map(Result::ok)
    else {
        let mut task = AbortOnDrop(tokio::spawn(handler));
        return (&mut task.0).await.ok();
    };
    if started.elapsed() > LONG {
        task::yield_now().await;
    }
    ended
}

struct AbortOnDrop(JoinHandle<Response<Body>>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests;
