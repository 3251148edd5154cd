//! The link between the sites: a proxy that loses responses, corrupts data, and delivers requests after their sender has
//! given up. It runs inside each gateway's process, because an extra host would slow down every tick.

use super::Site;
use crate::{
    buckets::signer::SECRET,
    gateway_http::exchange,
    network::{S3_PORT, SimConnect},
    observer::Observer,
    random::Rng,
    small::DATA_MARKER,
    workload::ACCOUNT,
};
use bytes::Bytes;
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use gateway::{OutboundNetwork, RemoteConfig, ReplicationTuning, S3Config};
use http::{Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use model::ReplicationMode;
use parking_lot::Mutex;
use provider::ProviderKey;
use std::{io, sync::Arc, time::Duration};
use tokio::time::sleep;
use transport::{BoxError, BoxIo, Connect};

/// The link. Cheap to clone; clones share their state.
#[derive(Clone)]
pub struct SiteLink {
    /// The intervals and the page size of all replication jobs.
    pub tuning: ReplicationTuning,
    observer: Observer,
    state: Arc<Mutex<State>>,
}

struct State {
    rng: Rng,
    /// One in this many writes gets a fault, and fewer of the other requests; with 0, none does.
    fault_odds: u64,
    is_cut: bool,
    /// The requests that will arrive late, with their times.
    late: Vec<(u64, Request<Bytes>)>,
    /// The number of late requests that have no response yet.
    unanswered: usize,
    /// The paths of the late requests that change tags.
    late_tags: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LinkFault {
    Slow,
    SlowResponse,
    Late,
    ResponseLost,
    BitFlipped,
}

/// The name of a site as a remote.
pub fn remote_name(site: Site, mode: ReplicationMode) -> String {
    format!("{mode:?}-{site:?}").to_lowercase()
}

/// The URL of a site's S3 API.
pub fn site_url(site: Site) -> String {
    format!("http://{}:{S3_PORT}", site.machine("gateway", 0))
}

impl SiteLink {
    /// Creates a link without faults.
    pub fn new(observer: &Observer, mut rng: Rng) -> Self {
        let tuning = ReplicationTuning {
            poll: Duration::from_millis(rng.within(300..600)),
            lease: Duration::from_millis(rng.within(1500..3000)),
            turn: Duration::from_millis(rng.within(1500..8000)),
            idle: Duration::from_secs(3),
            max_retry: Duration::from_secs(1),
            compare_every: Duration::from_secs(if rng.one_in(5) { 5 } else { 24 * 3600 }),
            page: [2, 3, 7, 1000][rng.below(4) as usize],
        };
        let state = State {
            rng,
            fault_odds: 0,
            is_cut: false,
            late: Vec::new(),
            unanswered: 0,
            late_tags: Vec::new(),
        };
        Self { tuning, observer: observer.clone(), state: Arc::new(Mutex::new(state)) }
    }

    /// The S3 settings of a gateway that can reach each site in each mode.
    pub fn settings(&self) -> S3Config {
        let key = || Ok(ProviderKey { key_id: ACCOUNT.into(), key: SECRET.into(), token: None });
        let remote = |site: Site, mode| RemoteConfig {
            name: remote_name(site, mode),
            url: site_url(site),
            region: "us-east-1".to_owned(),
            key: Arc::new(key),
            accounts: Vec::from_iter(ACCOUNT.parse()),
            mode,
            ca_file: None,
            tags: true,
            encrypt: true,
        };
        let modes = [ReplicationMode::Mirror, ReplicationMode::Copy];
        S3Config {
            remotes: Site::BOTH.map(|site| modes.map(|mode| remote(site, mode))).concat(),
            replication: self.tuning,
            outbound: OutboundNetwork::new(Arc::new(self.clone())),
            // A proxy can then report that a request was sent over TLS, which SSE-C requires.
            public_url: Some("https://site.invalid".to_owned()),
            ..S3Config::default()
        }
    }

    /// Starts or stops the faults. Late requests still arrive afterwards.
    pub fn set_faulty(&self, is_faulty: bool) {
        let state = &mut *self.state.lock();
        state.fault_odds = if is_faulty { state.rng.within(2..5) } else { 0 };
    }

    /// Fails every request in either direction, or none.
    pub fn set_cut(&self, is_cut: bool) {
        self.state.lock().is_cut = is_cut;
    }

    /// Whether a late request may still take effect.
    pub fn has_late_requests(&self) -> bool {
        self.state.lock().unanswered > 0
    }

    /// Whether a late request may have left old tags on a copied object.
    pub fn has_delayed_tags(&self, path: &str) -> bool {
        self.state.lock().late_tags.iter().any(|late| late == path)
    }

    /// Delivers the late requests when they are due. Must run on a host that never crashes.
    pub async fn deliver_late_requests(self) {
        loop {
            sleep(Duration::from_millis(100)).await;
            let now = self.observer.now();
            for (_, request) in self.state.lock().late.extract_if(.., |(at, _)| *at <= now) {
                let link = self.clone();
                tokio::spawn(async move {
                    let response = link.forward(request).await;
                    let is_served = response.is_ok_and(|response| response.status().is_success());
                    let fate = if is_served { "served" } else { "rejected or lost" };
                    link.observer.count(&format!("late requests {fate}"));
                    link.state.lock().unanswered -= 1;
                });
            }
        }
    }

    fn draw_fault(&self, request: &Request<Bytes>) -> Option<(LinkFault, Duration)> {
        use LinkFault::*;
        let State { rng, fault_odds, .. } = &mut *self.state.lock();
        let fault = *rng.pick(&[Slow, SlowResponse, Late, Late, Late, ResponseLost, BitFlipped])?;
        let delay = Duration::from_millis(rng.within(100..5000));
        let is_write = [Method::PUT, Method::DELETE].contains(request.method())
            || request.uri().query().is_some_and(|query| query.ends_with("=sync"));
        let odds = *fault_odds * if is_write { 1 } else { 5 };
        (odds > 0 && rng.one_in(odds)).then_some((fault, delay))
    }

    async fn relay(self, request: Request<Incoming>) -> Result<Response<Bytes>, BoxError> {
        if self.state.lock().is_cut {
            return Err("the link is cut".into());
        }
        let (head, body) = request.into_parts();
        let request = Request::from_parts(head, body.collect().await?.to_bytes());
        let Some((fault, delay)) = self.draw_fault(&request) else {
            return self.forward(request).await;
        };
        self.observer.count(&format!("link fault {fault:?}"));
        match fault {
            LinkFault::Slow => return sleep(delay).then(|()| self.forward(request)).await,
            LinkFault::SlowResponse => return tokio::join!(self.forward(request), sleep(delay)).0,
            // Only a mirror's requests are POSTs. A copy relies on TLS.
            LinkFault::BitFlipped if request.method() == Method::POST => {
                return Ok(self.forward(request.map(flip_data_bit)).await?.map(flip_data_bit));
            }
            LinkFault::BitFlipped => return self.forward(request).await,
            LinkFault::Late => {
                let state = &mut *self.state.lock();
                if request.uri().query() == Some("tagging=") {
                    state.late_tags.push(request.uri().path().to_owned());
                }
                state.late.push((self.observer.now() + delay.as_micros() as u64, request));
                state.unanswered += 1;
            }
            LinkFault::ResponseLost => drop(self.forward(request).await),
        }
        if self.state.lock().rng.one_in(2) {
            return Err("the proxy closed the connection".into());
        }
        Ok(Response::builder().status(StatusCode::GATEWAY_TIMEOUT).body(Bytes::new())?)
    }

    async fn forward(&self, request: Request<Bytes>) -> Result<Response<Bytes>, BoxError> {
        let (mut parts, body) = request.into_parts();
        let host = parts.headers.remove(header::HOST).ok_or("the request has no host")?;
        parts.headers.remove(header::CONTENT_LENGTH);
        let line = format!("{} {} ({} bytes)", parts.method, parts.uri, body.len());
        let head = Request::builder().method(parts.method).uri(parts.uri);
        let head = parts.headers.iter().fold(head, |head, (name, value)| head.header(name, value));
        let response = exchange(&SimConnect::default(), host.to_str()?, head, body).await;
        let status = response.as_ref().map(Response::status);
        self.observer.note(format_args!("link to {host:?}: {line}: {status:?}"));
        Ok(response.map_err(|(_, reason)| reason)?)
    }
}

/// Corrupts the object data in a body, if it has any in plaintext.
fn flip_data_bit(body: Bytes) -> Bytes {
    let mut body = body.to_vec();
    if let Some(at) = body.windows(DATA_MARKER.len()).position(|bytes| bytes == DATA_MARKER) {
        body[at] ^= 1;
    }
    body.into()
}

impl Connect for SiteLink {
    fn connect(&self, _: &str) -> BoxFuture<'static, io::Result<BoxIo>> {
        let (link, (near, far)) = (self.clone(), tokio::io::duplex(1 << 16));
        let service = service_fn(move |request| {
            link.clone().relay(request).map_ok(|response| response.map(Full::new))
        });
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(far), service));
        async { Ok(Box::new(near) as BoxIo) }.boxed()
    }
}
