//! Routing and retries of metadata calls.
//!
//! A call is sent to the partition's last known leader, follows leader hints, and is retried on other servers
//! until the deadline. A server that is silent for a second may be hung or just busy, so the others are tried
//! concurrently and the first response wins. A retried mutation keeps its request ID and is applied only once.

mod caller;
mod calls;
mod expiry;
mod failover;
mod inline_limits;
mod map_cache;
mod name_owner;
mod rejection;

pub use caller::WaitingCaller;
pub use rejection::AttemptError;
pub(crate) use rejection::explain_older_release;

use crate::{
    Error,
    error::network_advice,
    random::RandomSource,
    rpc::{links::LinkTracker, session::AuthSession},
};
use caller::{CALLER_HAS_GONE, Outage};
use failover::{CallFailure, HEDGE_DELAY, MAX_BACKOFF};
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use map_cache::CachedMap;
use model::{
    AccountName, ClusterMap, ContainerId, ContainerName, ErrorCause, ErrorKind, PartitionId, Slot,
    TraceId,
};
use parking_lot::Mutex;
use rejection::explain_timeout;
use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet},
    future::Future,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, timeout_at};
use tonic::{
    Extensions, Request, Response, Status, metadata::MetadataMap,
    service::interceptor::InterceptedService,
};
use transport::{
    AuthInterceptor, ClusterTime, Connect,
    activity::{RequestProgress, Wait},
};

/// A connection to one metadata node.
pub type NodeChannel = InterceptedService<transport::Channel, AuthInterceptor>;

/// The type-erased response of any call.
type AnyResponse = Box<dyn Any + Send>;

/// Sends a call to one node.
type SendFn<'a> =
    &'a (dyn Fn(NodeChannel) -> BoxFuture<'a, Result<Response<AnyResponse>, Status>> + Sync);

/// A chunk map can have 8 MiB, and so can a listing page of release 0.5.
pub const MAX_MESSAGE_BYTES: usize = 16 << 20;

/// Ends the error of a call whose servers all present a key that the client does not trust.
const CHECK_PUBLIC_KEY: &str = "; check the address and the secret. After a change of the secret, \
    give credentials the new `public_key` from `cairn secret status FILE`";

/// Selects the partition whose leader receives a call.
#[derive(Debug, Clone, Copy)]
pub enum CallRoute<'a> {
    /// The partition that has the container. The errors of the call use these names.
    Container(&'a AccountName, &'a ContainerName, Slot),
    /// The partition that owns the slot.
    Slot(Slot),
    /// This partition.
    Partition(PartitionId),
}

impl<'a> CallRoute<'a> {
    pub(crate) fn container(account: &'a AccountName, container: &'a ContainerName) -> Self {
        Self::Container(account, container, ContainerId::of(account, container).slot())
    }

    fn partition(self, map: &ClusterMap) -> PartitionId {
        match self {
            Self::Container(.., slot) | Self::Slot(slot) => map.slots.partition_of(slot),
            Self::Partition(partition) => partition,
        }
    }
}

/// The route to the leader of the directory partition.
pub const DIRECTORY: CallRoute<'static> = CallRoute::Partition(PartitionId::DIRECTORY);

/// Whether a call changes state, which matters when its outcome is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallEffect {
    /// The call only reads.
    Read,
    /// The call changes state, at most once per request ID.
    Write,
}

/// Sends a metadata RPC with routing and retries: `call!(metadata, route, effect, Client::method, request)`. For a
/// request that the previous release does not know, pass the feature level that it needs as the last argument.
#[doc(hidden)]
#[macro_export]
macro_rules! metadata_call {
    ($metadata:expr, $route:expr, $effect:ident, $client:ident :: $method:ident, $request:expr
     $(, $level:expr)?) => {{
        let request = $request;
        $metadata.call($route, $crate::rpc::metadata::CallEffect::$effect, move |channel| {
            let request = $crate::rpc::metadata::with_level(request.clone());
            async move {
                $client::new(channel)
                    .max_decoding_message_size($crate::rpc::metadata::MAX_MESSAGE_BYTES)
                    .max_encoding_message_size($crate::rpc::metadata::MAX_MESSAGE_BYTES)
                    .$method(request)
                    .await
                    $(.map_err(|status| $crate::rpc::metadata::explain_older_release(status, $level)))?
            }
        })
    }};
}
pub use metadata_call as call;

/// Adds the feature level header, which tells a server this client's release.
pub fn with_level<T>(message: T) -> Request<T> {
    Request::from_parts(level_header(), Extensions::new(), message)
}

/// Not generic, so that it is compiled once rather than for each request type.
#[inline(never)]
fn level_header() -> MetadataMap {
    let mut headers = MetadataMap::new();
    headers.insert(proto::LEVEL_HEADER, model::level::HIGHEST.into());
    headers
}

/// Extends the last error of a call in a cluster with several replica sets. There, the last server is often one of a set
/// that is down, while another server has explained the failure.
fn add_cause(
    message: &mut String,
    explanation: Option<String>,
    map: &ClusterMap,
    partition: PartitionId,
) {
    let may_have_sets = map.nodes.len() > model::MAX_VOTERS;
    match explanation {
        _ if !may_have_sets => {}
        Some(explanation) if explanation == *message => {}
        Some(explanation) => *message += &format!("; before that: {explanation}"),
        None => {
            *message +=
                &format!("; no leader of partition {partition} responds: see `cairn member list`")
        }
    }
}

/// The client for the metadata nodes of a cluster.
pub struct MetadataRpc {
    shared: Arc<MetadataConnections>,
    session: Arc<AuthSession>,
    /// The trace ID sent with all calls, if set.
    trace: Option<TraceId>,
    /// An absolute deadline for all calls, in addition to each call's timeout.
    absolute_deadline: Option<Instant>,
    /// Whether account quotas apply to the calls, regardless of the caller's role.
    within_quotas: bool,
    /// Whether errors leave out which quota a write exceeds.
    hides_quotas: bool,
    /// Whether the calls are marked as a gateway's.
    is_gateway: bool,
    /// Whether look-ups accept a recent view in place of a linearizable one.
    accepts_recent: bool,
    /// Whether a new container needs a name that no other account has in S3.
    needs_unique_names: bool,
    /// The source of the copy that the calls make.
    copy_of: Option<Arc<str>>,
    /// When the attempt that this handle sends expires, by its server's clock.
    expires: Option<u64>,
    /// The client of a gateway for which the calls are made.
    caller: Option<Arc<dyn WaitingCaller>>,
    /// Whether the calls give up early on a partition that has long been out of reach.
    fails_fast: bool,
    /// The request at a gateway that waits for the calls.
    progress: Option<Arc<RequestProgress>>,
}

impl std::ops::Deref for MetadataRpc {
    type Target = MetadataConnections;
    fn deref(&self) -> &MetadataConnections {
        &self.shared
    }
}

/// The state that a client shares with the clients derived from it. A gateway derives a client for each request.
pub struct MetadataConnections {
    connector: Arc<dyn Connect>,
    seeds: Arc<[String]>,
    call_timeout: Duration,
    random: RandomSource,
    channels: Mutex<BTreeMap<String, transport::Channel>>,
    leaders: Mutex<BTreeMap<PartitionId, String>>,
    /// Servers that did not respond to their last call within the hedge delay. They are tried last.
    unresponsive: Mutex<BTreeSet<String>>,
    /// Servers that have presented a key which the client does not trust.
    untrusted: Mutex<BTreeSet<String>>,
    /// The partitions whose calls get no response from a leader.
    outages: Mutex<BTreeMap<PartitionId, Outage>>,
    map: Mutex<CachedMap>,
    pub links: Arc<LinkTracker>,
    /// The cluster time, from the timestamps in cluster maps.
    pub time: ClusterTime,
    /// The clocks of the servers that have reported theirs.
    clocks: Mutex<BTreeMap<String, ClusterTime>>,
}

impl MetadataRpc {
    pub(crate) fn new(
        connector: Arc<dyn Connect>,
        session: Arc<AuthSession>,
        seeds: Vec<String>,
        deadline: Duration,
        random: RandomSource,
        links: Arc<LinkTracker>,
    ) -> Self {
        let shared = MetadataConnections {
            connector,
            seeds: seeds.into(),
            call_timeout: deadline,
            random,
            channels: Mutex::default(),
            leaders: Mutex::default(),
            unresponsive: Mutex::default(),
            untrusted: Mutex::default(),
            outages: Mutex::default(),
            map: Mutex::default(),
            links,
            time: ClusterTime::default(),
            clocks: Mutex::default(),
        };
        Self {
            shared: Arc::new(shared),
            session,
            trace: None,
            absolute_deadline: None,
            within_quotas: false,
            hides_quotas: false,
            is_gateway: false,
            accepts_recent: false,
            needs_unique_names: false,
            copy_of: None,
            caller: None,
            fails_fast: false,
            progress: None,
            expires: None,
        }
    }

    /// All known metadata nodes, rotated to a random start.
    pub fn known_servers(&self) -> Vec<String> {
        let cached_map = self.known_map();
        let nodes = cached_map.iter().flat_map(|map| map.nodes.iter().map(|n| n.address.clone()));
        let mut addresses: Vec<String> = nodes.chain(self.seeds.iter().cloned()).collect();
        let turn = self.random.below(addresses.len().max(1) as u64) as usize;
        addresses.rotate_left(turn);
        addresses
    }

    /// Adds jitter to a delay.
    pub(crate) fn jitter(&self, pause: Duration) -> Duration {
        self.random.jitter(pause)
    }

    /// Returns a handle whose calls must finish by `deadline`.
    pub fn until(&self, deadline: Instant) -> Self {
        self.with_deadline(Some(
            self.absolute_deadline.map_or(deadline, |earlier| earlier.min(deadline)),
        ))
    }

    /// Returns a handle that can determine an outcome after the absolute deadline has passed, or the caller has gone.
    pub(crate) fn without_deadline(&self) -> Arc<Self> {
        Arc::new(Self { caller: None, ..self.with_deadline(None) })
    }

    /// Returns a handle that sends this trace ID with all calls.
    pub(crate) fn traced(&self, trace: &TraceId) -> Self {
        Self { trace: Some(trace.clone()), ..self.with_deadline(self.absolute_deadline) }
    }

    /// Returns a handle that authenticates with another session.
    pub(crate) fn with_session(&self, session: AuthSession) -> Self {
        Self { session: Arc::new(session), ..self.with_deadline(self.absolute_deadline) }
    }

    /// Returns a handle whose calls are subject to account quotas.
    pub(crate) fn within_quotas(&self) -> Self {
        Self { within_quotas: true, ..self.with_deadline(self.absolute_deadline) }
    }

    /// Returns a handle whose errors name no quota.
    pub(crate) fn hiding_quotas(&self) -> Self {
        Self { hides_quotas: true, ..self.with_deadline(self.absolute_deadline) }
    }

    /// Returns a handle whose calls are marked as a gateway's.
    pub(crate) fn of_gateway(&self) -> Self {
        Self { is_gateway: true, ..self.with_deadline(self.absolute_deadline) }
    }

    /// Returns a handle whose look-ups accept a recent view.
    pub(crate) fn accepting_recent(&self) -> Self {
        Self { accepts_recent: true, ..self.with_deadline(self.absolute_deadline) }
    }

    /// Returns a handle that creates no container whose name another account has in S3.
    pub(crate) fn needing_unique_names(&self) -> Self {
        Self { needs_unique_names: true, ..self.with_deadline(self.absolute_deadline) }
    }

    /// Returns a handle whose calls name the source of a copy, for the audit log.
    pub(crate) fn copy_of(&self, source: String) -> Arc<Self> {
        Arc::new(Self {
            copy_of: Some(source.into()),
            ..self.with_deadline(self.absolute_deadline)
        })
    }

    pub(crate) fn session(&self) -> &AuthSession {
        &self.session
    }

    /// The user as of the last login.
    pub(crate) fn user(&self) -> Option<model::User> {
        self.session.user()
    }

    /// The account that the credentials name, or else the user's. Logs in if necessary.
    pub(crate) async fn own_account(&self) -> Result<Option<model::AccountName>, Error> {
        self.session.ensure_token(self, self.call_deadline()).await?;
        Ok(self.session.account())
    }

    fn with_deadline(&self, deadline: Option<Instant>) -> Self {
        let (shared, session) = (self.shared.clone(), self.session.clone());
        Self {
            shared,
            session,
            trace: self.trace.clone(),
            absolute_deadline: deadline,
            within_quotas: self.within_quotas,
            hides_quotas: self.hides_quotas,
            is_gateway: self.is_gateway,
            accepts_recent: self.accepts_recent,
            needs_unique_names: self.needs_unique_names,
            copy_of: self.copy_of.clone(),
            caller: self.caller.clone(),
            fails_fast: self.fails_fast,
            progress: self.progress.clone(),
            expires: None,
        }
    }

    /// The absolute deadline, if set.
    pub(crate) fn absolute_deadline(&self) -> Option<Instant> {
        self.absolute_deadline
    }

    /// Whether the absolute deadline has passed.
    pub(crate) fn is_past_deadline(&self) -> bool {
        self.absolute_deadline.is_some_and(|deadline| deadline <= Instant::now())
    }

    /// Completes the error of a whole call. For a missing container, it asks which account has the name.
    pub(crate) async fn explained_error(&self, route: CallRoute<'_>, error: Error) -> Error {
        let name_owner = match error {
            Error::NoSuchContainer(_) => Box::pin(self.name_owner(route)).await,
            _ => None,
        };
        self.final_error(route, error, name_owner.as_ref())
    }

    /// Converts a failure embedded in a response.
    pub(crate) fn embedded_error(
        &self,
        route: CallRoute<'_>,
        failure: proto::v1::Failure,
    ) -> Error {
        self.final_error(route, Error::from(model::Error::from(failure)), None)
    }

    /// Adds the container's names and the trace ID to the error of a call, and tells the request's statistics about an
    /// exceeded quota. A gateway words errors for its own protocol.
    fn final_error(
        &self,
        route: CallRoute<'_>,
        mut error: Error,
        name_owner: Option<&AccountName>,
    ) -> Error {
        if let CallRoute::Container(account, container, _) = route
            && !self.is_gateway
        {
            error = error.with_container_names(account, container, name_owner);
            if self.session.has_access_key() {
                error = error.with_denied_container(account, container);
            }
        }
        if let (Some(progress), Error::Exhausted(cause)) = (&self.progress, &error) {
            progress.note_error(cause);
        }
        if let Error::Exhausted(rejection) = &mut error
            && let Some(model::ErrorCause::QuotaExceeded(excess)) = &mut rejection.cause
            && self.hides_quotas
        {
            *excess = None;
            rejection.message = "the write exceeds a quota".to_owned();
        }
        error.traced(self.trace.as_ref())
    }

    /// The deadline of a call that starts now.
    pub fn call_deadline(&self) -> Instant {
        let deadline = Instant::now() + self.call_timeout;
        self.absolute_deadline.map_or(deadline, |earlier| earlier.min(deadline))
    }

    /// Generates a request ID.
    pub fn request_id(&self) -> Vec<u8> {
        self.random.bytes::<16>().to_vec()
    }

    /// Generates random bytes, for an ID or a key.
    pub fn random_bytes<const N: usize>(&self) -> [u8; N] {
        self.random.bytes()
    }

    /// Retries a call until it gets a definite response or the deadline passes.
    pub async fn call<T, F, Fut>(
        self: &Arc<Self>,
        route: CallRoute<'_>,
        effect: CallEffect,
        send: F,
    ) -> Result<T, Error>
    where
        T: Send + 'static,
        F: Fn(NodeChannel) -> Fut + Sync,
        Fut: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let erase = |response: Response<T>| response.map(|reply| Box::new(reply) as AnyResponse);
        let reply =
            self.call_erased(route, effect, &|channel| send(channel).map_ok(erase).boxed()).await?;
        Ok(*reply.downcast().expect("the response has the type that `send` returns"))
    }

    /// The retry logic of `call`. It is not generic, so it is compiled once: a copy for each call and crate added over
    /// 8 MB to the binary.
    #[inline(never)]
    fn call_erased<'a>(
        self: &'a Arc<Self>,
        route: CallRoute<'a>,
        effect: CallEffect,
        send: SendFn<'a>,
    ) -> BoxFuture<'a, Result<AnyResponse, Error>> {
        let response = self.call_with_retries(route, effect, send);
        let explain =
            move |error: Error| async move { Err(self.explained_error(route, error).await) };
        response.or_else(explain).boxed()
    }

    async fn call_with_retries(
        self: &Arc<Self>,
        route: CallRoute<'_>,
        effect: CallEffect,
        send: SendFn<'_>,
    ) -> Result<AnyResponse, Error> {
        let deadline = self.call_deadline();
        if deadline <= Instant::now() {
            // A call past its deadline must fail even if the server is fast.
            return Err(Error::unavailable("the deadline had passed before the call"));
        }
        let _wait = self.progress.as_ref().map(|progress| progress.wait(Wait::Metadata));
        let initial_map = self.map_with_deadline(deadline).await?;
        // The map may change during the call.
        let current_route = || {
            let map = self.known_map().unwrap_or_else(|| initial_map.clone());
            let partition = route.partition(&map);
            (map, partition)
        };
        let start = self.random.below(1 << 16) as usize;
        let servers = |turn| {
            if turn > 0 {
                self.refresh_in_background();
            }
            let (map, partition) = current_route();
            self.servers(&map, partition, start)
        };
        let (current_route, send) = (&current_route, &send);
        let is_abandoned = &AtomicBool::new(false);
        let is_overloaded = &AtomicBool::new(false);
        let timed_out = |error| explain_timeout(error, is_overloaded.load(Ordering::Relaxed));
        let try_server = |address: String| async move {
            let response = match effect {
                CallEffect::Read => self.attempt(&address, deadline, send).await,
                CallEffect::Write => {
                    // The expiry comes first, because this process may be suspended after it has checked the caller.
                    let expiring = self.expiring(&address);
                    if self.has_caller_gone().await {
                        is_abandoned.store(true, Ordering::Relaxed);
                        let error = AttemptError::not_sent(Error::unavailable(CALLER_HAS_GONE));
                        return Err(AttemptError { retryable: false, ..error });
                    }
                    expiring.attempt(&address, deadline, send).await
                }
            };
            let response = response.map_err(|failure| self.final_if_pointless(failure));
            let partition = current_route().1;
            if response.as_ref().err().is_none_or(AttemptError::is_from_leader) {
                self.outages.lock().remove(&partition);
            }
            let leader = match &response {
                Ok(_) => Some(address),
                Err(failure) if failure.is_overload() => {
                    is_overloaded.store(true, Ordering::Relaxed);
                    Some(address)
                }
                Err(failure) if failure.retryable => {
                    failure.leader.clone().filter(|leader| *leader != address)
                }
                Err(_) => return response,
            };
            self.record_leader(partition, leader);
            response
        };
        let outcome = tokio::select! {
            biased;
            outcome = self.fail_over(deadline, servers, try_server) => outcome,
            error = self.until_pointless(route.partition(&initial_map), effect) => return Err(timed_out(error)),
        };
        let CallFailure { last_error: mut failure, may_be_applied, explanation } = match outcome {
            Ok((_, response)) => {
                if let Some(progress) = &self.progress {
                    progress.add_answered_call();
                }
                return Ok(response);
            }
            Err(call_failure) => call_failure,
        };
        // A write that was sent without a response may still be applied, even if other servers reject it.
        let may_be_applied = may_be_applied && effect == CallEffect::Write;
        if failure.retryable {
            let (map, partition) = current_route();
            let has_no_leader = explanation.is_none();
            add_cause(&mut failure.error.message, explanation, &map, partition);
            if has_no_leader {
                self.add_set(&mut failure.error.message, partition);
            }
            let servers = self.servers(&map, partition, start);
            let advice = self.never_reached(&servers).map(|address| network_advice(address));
            let error = self.gave_up_error(failure.error, may_be_applied);
            return Err(timed_out(error.with_unreachable_server(advice)));
        }
        let is_final = failure.is_partition_verdict() && !is_abandoned.load(Ordering::Relaxed);
        let error = Error::from(failure.error);
        Err(match may_be_applied && !is_final {
            true => {
                error.restated(ErrorKind::Indeterminate, "an earlier attempt got no response; ")
            }
            false => error,
        })
    }

    /// Calls one server as this client's user. Retries once if the token is rejected.
    pub async fn attempt<T, F, Fut>(
        &self,
        address: &str,
        deadline: Instant,
        send: &F,
    ) -> Result<T, AttemptError>
    where
        F: Fn(NodeChannel) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let mut may_retry = true;
        loop {
            let token_number =
                self.session.ensure_token(self, deadline).await.map_err(AttemptError::not_sent)?;
            let response = self.call_server(address, deadline, send).await;
            match &response {
                Err(failure)
                    if may_retry
                        && failure.error.kind == ErrorKind::Unauthenticated
                        && self.session.invalidate(token_number) =>
                {
                    may_retry = false;
                }
                _ => return response,
            }
        }
    }

    /// Calls one server with the current token, without logging in.
    pub async fn call_server<T, F, Fut>(
        &self,
        address: &str,
        deadline: Instant,
        send: &F,
    ) -> Result<T, AttemptError>
    where
        F: Fn(NodeChannel) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let channel = self.channel(address).map_err(|error| AttemptError {
            error,
            retryable: true,
            may_be_applied: false,
            leader: None,
            is_response: false,
        })?;
        let mut sent = pin!(send(channel));
        let reply = match timeout_at(deadline.min(Instant::now() + HEDGE_DELAY), &mut sent).await {
            Ok(reply) => {
                self.unresponsive.lock().remove(address);
                Ok(reply)
            }
            Err(_) => {
                self.unresponsive.lock().insert(address.to_owned());
                timeout_at(deadline, sent).await
            }
        };
        match reply {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(self.rejected_by(address, &status)),
            Err(_) => Err(self.timeout_error(address)),
        }
    }

    /// The error of an attempt that ended with `status`.
    fn rejected_by(&self, address: &str, status: &Status) -> AttemptError {
        self.record_clock(address, status);
        let mut failure = AttemptError::from_status(status);
        if failure.retryable {
            failure.error.message = format!("{address}: {}", failure.error.message);
        }
        if failure.error.is(ErrorCause::OtherPublicKey) && self.is_last_untrusted(address) {
            failure.error.kind = ErrorKind::Unauthenticated;
            failure.error.message += CHECK_PUBLIC_KEY;
            failure.retryable = false;
        }
        failure
    }

    /// Records that a server has presented another key. Returns whether all have, so that retries are pointless.
    fn is_last_untrusted(&self, address: &str) -> bool {
        let servers = self.known_servers();
        let mut untrusted = self.untrusted.lock();
        untrusted.insert(address.to_owned());
        let is_last = servers.iter().all(|server| untrusted.contains(server));
        if is_last {
            untrusted.clear();
        }
        is_last
    }

    /// One of a partition's servers, if a user has logged in at another address and has never reached any of them.
    fn never_reached<'a>(&self, servers: &'a [String]) -> Option<&'a String> {
        self.user()?;
        let channels = self.channels.lock();
        let was_reached =
            |address: &String| channels.get(address).is_some_and(|c| c.has_connected());
        if servers.iter().any(was_reached) { None } else { servers.first() }
    }

    /// The error of an attempt that got no response before its deadline.
    fn timeout_error(&self, address: &str) -> AttemptError {
        let connected = self.channels.lock().get(address).is_some_and(|c| c.has_connected());
        let error = match connected {
            true => model::Error::indeterminate(format!(
                "{address} did not respond before the deadline"
            )),
            false => model::Error::unavailable(format!(
                "cannot connect to {address} before the deadline"
            )),
        };
        AttemptError {
            error,
            retryable: true,
            may_be_applied: connected,
            leader: None,
            is_response: false,
        }
    }

    fn gave_up_error(&self, last_error: model::Error, indeterminate: bool) -> Error {
        let context = match self.absolute_deadline {
            Some(deadline) if deadline <= Instant::now() + MAX_BACKOFF => {
                "gave up at the deadline; last attempt: ".to_owned()
            }
            _ => format!("gave up after {:?}; last attempt: ", self.call_timeout),
        };
        let kind = if indeterminate { ErrorKind::Indeterminate } else { ErrorKind::Unavailable };
        last_error.restated(kind).prefixed(&context).into()
    }

    pub(crate) fn record_leader(&self, partition: PartitionId, leader: Option<String>) {
        let mut leaders = self.leaders.lock();
        match leader {
            Some(leader) => leaders.insert(partition, leader),
            None => leaders.remove(&partition),
        };
    }

    /// The servers to try, in order: the last known leader, then the members, rotated by `start`.
    fn servers(&self, map: &ClusterMap, partition: PartitionId, start: usize) -> Vec<String> {
        let members = map.partitions.iter().find(|p| p.id == partition).map(|p| &p.members);
        let mut addresses: Vec<&str> = match members {
            Some(members) => {
                members.iter().filter_map(|id| map.node(*id)).map(|n| n.address.as_str()).collect()
            }
            None => map.nodes.iter().map(|n| n.address.as_str()).collect(),
        };
        if addresses.is_empty() {
            addresses = self.seeds.iter().map(String::as_str).collect();
        }
        let start = start % addresses.len().max(1);
        addresses.rotate_left(start);
        let leader = self.leaders.lock().get(&partition).cloned();
        leader.into_iter().chain(addresses.into_iter().map(str::to_owned)).collect()
    }

    pub(crate) fn channel(&self, address: &str) -> Result<NodeChannel, model::Error> {
        let writer = self.writer();
        let mut channels = self.channels.lock();
        let channel = match channels.get(address) {
            Some(channel) => channel.clone(),
            None => {
                let new_channel = transport::Channel::for_address(
                    self.connector.clone(),
                    address,
                    self.call_timeout,
                )?;
                channels.insert(address.to_owned(), new_channel.clone());
                new_channel
            }
        };
        let bearer = self.session.bearer().clone();
        let credentials = AuthInterceptor::new(bearer, self.trace.as_ref(), self.within_quotas)
            .of_gateway(self.is_gateway)
            .accepting_recent(self.accepts_recent)
            .needing_unique_names(self.needs_unique_names)
            .copy_of(self.copy_of.as_deref())
            .written_by(writer.as_ref().map(model::Writer::encoded))
            .expiring_at(self.expires);
        Ok(InterceptedService::new(channel, credentials))
    }

    /// The client of a gateway, if this handle acts for one.
    fn writer(&self) -> Option<model::Writer> {
        let progress = self.progress.as_ref()?;
        Some(match progress.caller() {
            Some((user, key)) => model::Writer::of(&user, key.as_ref()),
            None => model::Writer::anonymous(),
        })
    }
}
