//! PUTs of small objects that arrive after their client has retried or given up.
//!
//! A stalled link cannot simulate this, because the client's cancellation follows its request on the same connection.
//! So requests are held in front of a metadata node, as a proxy might hold them.

use crate::{invariant::Invariant, machine::ClusterContext, random::Rng};
use axum::{
    body::{Body, to_bytes},
    extract::Request,
    middleware::{Next, from_fn},
    response::Response,
};
use model::{Error, ErrorKind, Subject};
use parking_lot::Mutex;
use proto::{
    Message,
    v1::{StoreSmallRequest, metadata_client::MetadataClient, small_response::Outcome},
};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;
use tonic::service::{Routes, interceptor::InterceptedService};
use transport::{AuthInterceptor, Channel};

/// The number of early requests that are redelivered minutes later.
const MAX_SAVED: usize = 6;

/// The size of the prefix before the message in a gRPC body.
const PREFIX_BYTES: usize = 5;

/// How long a redelivered request waits for one node's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The delayed requests. Cheap to clone; clones share their state.
#[derive(Clone, Default)]
pub struct DelayedPuts(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    delays: Option<Rng>,
    saved: Vec<StoreSmallRequest>,
}

impl DelayedPuts {
    /// Delays half of the requests by up to four seconds, or none with `None`.
    pub fn hold(&self, delays: Option<Rng>) {
        self.0.lock().delays = delays;
    }

    /// Records a request. Returns its delay, if it is to be delayed.
    fn arrive(&self, body: &[u8]) -> Option<Duration> {
        let state = &mut *self.0.lock();
        if state.saved.len() < MAX_SAVED {
            state.saved.extend(StoreSmallRequest::decode(body.get(PREFIX_BYTES..)?));
        }
        let rng = state.delays.as_mut()?;
        rng.one_in(2).then(|| Duration::from_millis(1 << rng.within(3..13)))
    }
}

/// Wraps the routes of a metadata node in the layer that delays requests.
pub fn intercept(routes: Routes, context: &ClusterContext) -> Routes {
    let context = Arc::new(context.clone());
    let layer = from_fn(move |request: Request, next: Next| pass(context.clone(), request, next));
    routes.into_axum_router().layer(layer).into()
}

async fn pass(context: Arc<ClusterContext>, request: Request, next: Next) -> Response {
    if !request.uri().path().ends_with("/StoreSmall") {
        return next.run(request).await;
    }
    let broken = || proto::to_status(&Error::indeterminate("the connection broke")).into_http();
    let (head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, usize::MAX).await else { return broken() };
    let delay = context.delayed_puts.arrive(&body);
    let served = next.run(Request::from_parts(head, Body::from(body)));
    let Some(delay) = delay else { return served.await };
    context.observer.count("PUT held for seconds");
    tokio::spawn(async move {
        sleep(delay).await;
        served.await
    });
    broken()
}

/// Redelivers the saved requests, minutes after they were sent. None may create a version at `log_time` or later. With
/// `hides_age`, they claim to be new.
pub async fn deliver(
    context: &ClusterContext,
    log_time: u64,
    hides_age: bool,
) -> Result<(), Error> {
    let saved = std::mem::take(&mut context.delayed_puts.0.lock().saved);
    let connect = |meta: &String| {
        transport::channel(context.connector.clone(), meta, &context.key(), RESPONSE_TIMEOUT)
            .map(MetadataClient::new)
    };
    let mut nodes = context.metas.iter().map(connect).collect::<Result<Vec<_>, _>>()?;
    for mut request in saved {
        if let (true, Some(object)) = (hides_age, &mut request.object) {
            object.first_sent = log_time;
        }
        match send(&mut nodes, &request).await {
            Some(Outcome::Stored(stored)) if stored.version >= log_time => {
                let fault = format!("a PUT that was minutes old stored version {}", stored.version);
                context.observer.report_violation(Invariant::Linearizable, fault);
            }
            Some(Outcome::Untimely(_)) => context.observer.count("PUT held for minutes: too old"),
            _ => context.observer.count("PUT held for minutes: deduplicated"),
        }
    }
    Ok(())
}

/// Returns the leader's response, or `None` if the state machine rejects the request.
async fn send(
    nodes: &mut [MetadataClient<InterceptedService<Channel, AuthInterceptor>>],
    request: &StoreSmallRequest,
) -> Option<Outcome> {
    let is_transient = |error: Error| {
        error.subject == Subject::Partition
            || matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate)
    };
    loop {
        match nodes[0].store_small(request.clone()).await {
            Ok(reply) => return reply.into_inner().outcome,
            Err(status) if !is_transient(proto::from_status(&status)) => return None,
            _ => nodes.rotate_left(1),
        }
    }
}
