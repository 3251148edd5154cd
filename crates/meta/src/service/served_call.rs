//! What every call does before and after its handler. Almost nothing here is generic, so it is compiled once and not
//! for each RPC.

use super::{
    Services,
    auth::rights::{RequestChecks, check_request},
    error_status,
    release::check_release,
};
use crate::consensus::partition::RequestError;
use metrics::{Counter, Histogram};
use std::{sync::OnceLock, time::Duration};
use tokio::time::Instant;
use tonic::{Extensions, Request, Response, Status, metadata::MetadataMap};

/// The metric handles of one method: a look-up by labels costs more than the update. A daemon installs its recorder
/// before it serves calls.
pub struct CallMetrics {
    call: &'static str,
    seconds: OnceLock<Histogram>,
    ok: OnceLock<Counter>,
    refused: OnceLock<Counter>,
}

impl CallMetrics {
    pub const fn new(call: &'static str) -> Self {
        Self { call, seconds: OnceLock::new(), ok: OnceLock::new(), refused: OnceLock::new() }
    }

    fn record(&self, duration: Duration, is_ok: bool) {
        let call = self.call;
        let seconds = || metrics::histogram!("cairn_metadata_seconds", "call" => call);
        self.seconds.get_or_init(seconds).record(duration);
        let (calls, outcome) = if is_ok { (&self.ok, "ok") } else { (&self.refused, "refused") };
        let calls = calls.get_or_init(|| {
            metrics::counter!("cairn_metadata_calls_total", "call" => call, "outcome" => outcome)
        });
        calls.increment(1);
    }
}

/// A call that has passed its checks.
pub struct ServedCall {
    /// The services for its handler, which know its expiry and its sender.
    pub services: Services,
    metrics: &'static CallMetrics,
    started: Instant,
}

impl ServedCall {
    /// Checks a request.
    #[inline(never)]
    pub fn begin(
        services: &Services,
        metrics: &'static CallMetrics,
        headers: MetadataMap,
        extensions: Extensions,
        message: &mut dyn RequestChecks,
    ) -> Result<Self, Status> {
        let started = Instant::now();
        let head = Request::from_parts(headers, extensions, ());
        services.node.check_is_member().map_err(error_status)?;
        check_release(&head, &*message).map_err(error_status)?;
        check_request(&head, message).map_err(error_status)?;
        Ok(Self { services: services.for_call(&head), metrics, started })
    }

    /// Records the handler's result, and converts it to a response.
    pub fn end<T>(self, result: Result<T, impl Into<RequestError>>) -> Result<Response<T>, Status> {
        match result {
            Ok(message) => {
                self.succeed();
                Ok(Response::new(message))
            }
            Err(error) => Err(self.fail(error.into())),
        }
    }

    #[inline(never)]
    fn succeed(self) {
        self.metrics.record(self.started.elapsed(), true);
    }

    #[inline(never)]
    fn fail(self, error: RequestError) -> Status {
        self.metrics.record(self.started.elapsed(), false);
        self.services.with_clock(error_status(error))
    }
}
