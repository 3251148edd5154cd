//! PUTs of small contents that arrive after their client has tried again or given up.
//!
//! A held link cannot show that: the client's cancellation follows its request on the same connection.
//! So tries are held at the door of a metadata node, as a proxy would hold them.

use crate::{invariant::Invariant, machine::Site, random::Rng};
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
use transport::{Authenticated, Channel};

/// The first so many tries are sent again minutes later.
const KEPT: usize = 6;

/// Bytes before the message in the body of a gRPC call.
const PREFIX_BYTES: usize = 5;

/// How long a late try waits for the answer of one node.
const PATIENCE: Duration = Duration::from_secs(2);

/// The tries that are held. Cheap to clone; clones are the same.
#[derive(Clone, Default)]
pub struct Stragglers(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    delays: Option<Rng>,
    kept: Vec<StoreSmallRequest>,
}

impl Stragglers {
    /// Holds every second try for up to four seconds; none, with `None`.
    pub fn hold(&self, delays: Option<Rng>) {
        self.0.lock().delays = delays;
    }

    /// Notes a try. Gives its delay, if it is held.
    fn arrive(&self, body: &[u8]) -> Option<Duration> {
        let state = &mut *self.0.lock();
        if state.kept.len() < KEPT {
            state.kept.extend(StoreSmallRequest::decode(body.get(PREFIX_BYTES..)?));
        }
        let rng = state.delays.as_mut()?;
        rng.one_in(2).then(|| Duration::from_millis(1 << rng.within(3..13)))
    }
}

/// The routes of a metadata node, behind the door that holds tries.
pub fn intercept(routes: Routes, site: &Site) -> Routes {
    let site = Arc::new(site.clone());
    let door = from_fn(move |request: Request, next: Next| pass(site.clone(), request, next));
    routes.into_axum_router().layer(door).into()
}

async fn pass(site: Arc<Site>, request: Request, next: Next) -> Response {
    if !request.uri().path().ends_with("/StoreSmall") {
        return next.run(request).await;
    }
    let broken = || proto::to_status(&Error::indeterminate("the link has broken")).into_http();
    let (head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, usize::MAX).await else { return broken() };
    let delay = site.stragglers.arrive(&body);
    let served = next.run(Request::from_parts(head, Body::from(body)));
    let Some(delay) = delay else { return served.await };
    site.observer.count("PUT held for seconds");
    tokio::spawn(async move {
        sleep(delay).await;
        served.await
    });
    broken()
}

/// Delivers the kept tries, minutes after they were sent. None may store a version at `log_time` or
/// later. If they are `redated`, they hide their age.
pub async fn deliver(site: &Site, log_time: u64, redated: bool) -> Result<(), Error> {
    let kept = std::mem::take(&mut site.stragglers.0.lock().kept);
    let connect = |meta: &String| {
        transport::channel(site.connector.clone(), meta, &Site::key(), PATIENCE)
            .map(MetadataClient::new)
    };
    let mut nodes = site.metas.iter().map(connect).collect::<Result<Vec<_>, _>>()?;
    for mut request in kept {
        if let (true, Some(object)) = (redated, &mut request.object) {
            object.first_sent = log_time;
        }
        match send(&mut nodes, &request).await {
            Some(Outcome::Stored(stored)) if stored.version >= log_time => {
                let fault = format!("a PUT that was minutes old stored version {}", stored.version);
                site.observer.violated(Invariant::Applied, fault);
            }
            Some(Outcome::Untimely(_)) => site.observer.count("PUT held for minutes: too old"),
            _ => site.observer.count("PUT held for minutes: answered as before"),
        }
    }
    Ok(())
}

/// The leader's answer; `None` for a refusal by the log.
async fn send(
    nodes: &mut [MetadataClient<InterceptedService<Channel, Authenticated>>],
    request: &StoreSmallRequest,
) -> Option<Outcome> {
    let passes = |error: Error| {
        error.subject == Subject::Partition
            || matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate)
    };
    loop {
        match nodes[0].store_small(request.clone()).await {
            Ok(answer) => return answer.into_inner().outcome,
            Err(status) if !passes(proto::from_status(&status)) => return None,
            _ => nodes.rotate_left(1),
        }
    }
}
