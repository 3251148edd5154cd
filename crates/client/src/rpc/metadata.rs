//! Reaching the metadata: which partition, which server, and again until the deadline.
//!
//! A call goes to the leader of its partition as last heard of, follows the hint of a server
//! that is not the leader, and is repeated elsewhere until the deadline. A server that is silent for
//! a second may hang or be at work: the others are asked as well, and the first answer counts. A
//! repeated mutation carries the same request id, so servers apply it once.

mod intake;
mod map;
mod refusal;
mod turns;

pub(crate) use refusal::{Refusal, explain_older};

use crate::{Error, random::Random, session::Session};
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use map::CachedMap;
use model::{ClusterMap, ErrorKind, PartitionId, Slot, TraceId};
use parking_lot::Mutex;
use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet},
    future::Future,
    pin::pin,
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, timeout_at};
use tonic::{
    Request, Response, Status, metadata::MetadataValue, service::interceptor::InterceptedService,
};
use transport::{Authenticated, ClusterTime, Connect};
use turns::{LONGEST_PAUSE, SILENCE, Unanswered};

/// A connection to one metadata node.
pub(crate) type Channel = InterceptedService<transport::Channel, Authenticated>;

/// The answer of any call.
type Answer = Box<dyn Any + Send>;

/// Sends a call to one node.
type Sender<'a> = &'a (dyn Fn(Channel) -> BoxFuture<'a, Result<Response<Answer>, Status>> + Sync);

/// Listing pages have up to 8 MiB of entries; chunk tables can be as large.
pub(crate) const MAX_MESSAGE_BYTES: usize = 16 << 20;

/// Whose leader a call is for.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Route {
    /// The partition that owns the slot.
    Slot(Slot),
    /// This partition.
    Partition(PartitionId),
}

impl Route {
    fn partition(self, map: &ClusterMap) -> PartitionId {
        match self {
            Self::Slot(slot) => map.slots.partition_of(slot),
            Self::Partition(partition) => partition,
        }
    }
}

/// The leader of the directory.
pub(crate) const DIRECTORY: Route = Route::Partition(PartitionId::DIRECTORY);

/// Whether repeating a call can matter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    /// It only reads.
    Read,
    /// It changes something, once per request id.
    Write,
}

/// Calls the metadata or directory service: `ask!(metadata, route, effect, client method,
/// request)`. A request that the first release does not know has its feature level as last argument.
macro_rules! ask {
    ($metadata:expr, $route:expr, $effect:ident, $client:ident :: $method:ident, $request:expr
     $(, $level:expr)?) => {{
        let request = $request;
        $metadata.call($route, $crate::metadata::Effect::$effect, move |channel| {
            let request = $crate::metadata::with_level(request.clone());
            async move {
                $client::new(channel)
                    .max_decoding_message_size($crate::metadata::MAX_MESSAGE_BYTES)
                    .max_encoding_message_size($crate::metadata::MAX_MESSAGE_BYTES)
                    .$method(request)
                    .await
                    $(.map_err(|status| $crate::metadata::explain_older(status, $level)))?
            }
        })
    }};
}
pub(crate) use ask;

/// A request that metadata nodes can tell from those of the first release.
pub(crate) fn with_level<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request
        .metadata_mut()
        .insert(proto::LEVEL_HEADER, MetadataValue::from_static(proto::KNOWN_LEVEL));
    request
}

/// The metadata servers of a cluster, as a client sees them.
pub(crate) struct Metadata {
    shared: Arc<Shared>,
    session: Arc<Session>,
    /// The request of the application that all calls are for, if it was said.
    trace: Option<TraceId>,
    /// When every call must have ended, whatever the deadline of one of them.
    end: Option<Instant>,
}

impl std::ops::Deref for Metadata {
    type Target = Shared;
    fn deref(&self) -> &Shared {
        &self.shared
    }
}

/// The state that a client shares with those derived from it. A gateway derives one for each request.
pub(crate) struct Shared {
    connector: Arc<dyn Connect>,
    seeds: Arc<[String]>,
    deadline: Duration,
    random: Random,
    channels: Mutex<BTreeMap<String, transport::Channel>>,
    leaders: Mutex<BTreeMap<PartitionId, String>>,
    /// Servers that left their last call unanswered for [`SILENCE`]. They are asked last.
    silent: Mutex<BTreeSet<String>>,
    map: Mutex<CachedMap>,
    /// The cluster's time, as the maps told it.
    pub(crate) time: ClusterTime,
}

impl Metadata {
    pub(crate) fn new(
        connector: Arc<dyn Connect>,
        session: Arc<Session>,
        seeds: Vec<String>,
        deadline: Duration,
        random: Random,
    ) -> Self {
        let shared = Shared {
            connector,
            seeds: seeds.into(),
            deadline,
            random,
            channels: Mutex::default(),
            leaders: Mutex::default(),
            silent: Mutex::default(),
            map: Mutex::default(),
            time: ClusterTime::default(),
        };
        Self { shared: Arc::new(shared), session, trace: None, end: None }
    }

    /// Every metadata node known, in turn by chance.
    pub(crate) fn known_servers(&self) -> Vec<String> {
        let known = self.known_map();
        let nodes = known.iter().flat_map(|map| map.nodes.iter().map(|n| n.address.clone()));
        let mut addresses: Vec<String> = nodes.chain(self.seeds.iter().cloned()).collect();
        let turn = self.random.below(addresses.len().max(1) as u64) as usize;
        addresses.rotate_left(turn);
        addresses
    }

    /// Spreads a pause.
    pub(crate) fn jitter(&self, pause: Duration) -> Duration {
        self.random.jitter(pause)
    }

    /// The same servers, for calls that end by `end`.
    pub(crate) fn until(&self, end: Instant) -> Self {
        self.ending(Some(self.end.map_or(end, |earlier| earlier.min(end))))
    }

    /// The same servers, for calls that have only their own deadline: what must be found out
    /// when another has passed.
    pub(crate) fn without_end(&self) -> Arc<Self> {
        Arc::new(self.ending(None))
    }

    /// The same servers, which are shown that all calls are for this request.
    pub(crate) fn traced(&self, trace: &TraceId) -> Self {
        Self { trace: Some(trace.clone()), ..self.ending(self.end) }
    }

    /// The same servers, for another caller.
    pub(crate) fn of_session(&self, session: Session) -> Self {
        Self { session: Arc::new(session), ..self.ending(self.end) }
    }

    fn ending(&self, end: Option<Instant>) -> Self {
        let (shared, session) = (self.shared.clone(), self.session.clone());
        Self { shared, session, trace: self.trace.clone(), end }
    }

    /// When its calls must have ended, if that was said.
    pub(crate) fn end(&self) -> Option<Instant> {
        self.end
    }

    /// Whether that time has passed.
    pub(crate) fn is_late(&self) -> bool {
        self.end.is_some_and(|end| end <= Instant::now())
    }

    /// The error for a refusal that came inside an answer.
    pub(crate) fn refusal(&self, failure: proto::v1::Failure) -> Error {
        Error::from(model::Error::from(failure)).traced(self.trace.as_ref())
    }

    /// When a call that begins now is given up.
    pub(crate) fn end_of_call(&self) -> Instant {
        let end = Instant::now() + self.deadline;
        self.end.map_or(end, |earlier| earlier.min(end))
    }

    /// A new request id.
    pub(crate) fn request_id(&self) -> Vec<u8> {
        self.random.bytes::<16>().to_vec()
    }

    /// Random bytes, for an id.
    pub(crate) fn random_bytes<const N: usize>(&self) -> [u8; N] {
        self.random.bytes()
    }

    /// Calls until there is a definite answer or the deadline passes.
    pub(crate) async fn call<T, F, Fut>(
        self: &Arc<Self>,
        route: Route,
        effect: Effect,
        send: F,
    ) -> Result<T, Error>
    where
        T: Send + 'static,
        F: Fn(Channel) -> Fut + Sync,
        Fut: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let erase = |response: Response<T>| response.map(|answer| Box::new(answer) as Answer);
        let answer =
            self.call_erased(route, effect, &|channel| send(channel).map_ok(erase).boxed()).await?;
        Ok(*answer.downcast().expect("the answer is that of `send`"))
    }

    /// Compiled once. A copy of the retries for each call and each crate took over 8 MB of the binary.
    #[inline(never)]
    fn call_erased<'a>(
        self: &'a Arc<Self>,
        route: Route,
        effect: Effect,
        send: Sender<'a>,
    ) -> BoxFuture<'a, Result<Answer, Error>> {
        let answer = self.call_until_answered(route, effect, send);
        answer.map_err(|error| error.traced(self.trace.as_ref())).boxed()
    }

    async fn call_until_answered(
        self: &Arc<Self>,
        route: Route,
        effect: Effect,
        send: Sender<'_>,
    ) -> Result<Answer, Error> {
        let end = self.end_of_call();
        if end <= Instant::now() {
            // A fast server must not make what is too late succeed.
            return Err(Error::unavailable("the deadline had passed before the call"));
        }
        let first = self.map_before(end).await?;
        // The map may change while the call goes on.
        let place = || {
            let map = self.known_map().unwrap_or_else(|| first.clone());
            let partition = route.partition(&map);
            (map, partition)
        };
        let start = self.random.below(1 << 16) as usize;
        let servers = |turn| {
            if turn > 0 {
                self.refresh_soon();
            }
            let (map, partition) = place();
            self.servers(&map, partition, start)
        };
        let (place, send) = (&place, &send);
        let ask = |address: String| async move {
            let answer = self.attempt(&address, end, send).await;
            let leader = match &answer {
                Ok(_) => Some(address),
                Err(refusal) if refusal.repeat => {
                    refusal.leader.clone().filter(|leader| *leader != address)
                }
                Err(_) => return answer,
            };
            self.note_leader(place().1, leader);
            answer
        };
        let Unanswered { refusal, unknown } = match self.ask_in_turn(end, servers, ask).await {
            Ok((_, answer)) => return Ok(answer),
            Err(unanswered) => unanswered,
        };
        // A write that was sent and not answered may still be applied, even if other servers refuse
        // it.
        let unknown = unknown && effect == Effect::Write;
        if refusal.repeat {
            return Err(self.given_up(refusal.error, unknown));
        }
        let knows = refusal.is_by_the_partition();
        let error = Error::from(refusal.error);
        Err(match unknown && !knows {
            true => Error::indeterminate(format!("an earlier try was not answered; {error}")),
            false => error,
        })
    }

    /// Asks one server, as the user of this client; once more where it does not take the token.
    pub(crate) async fn attempt<T, F, Fut>(
        &self,
        address: &str,
        end: Instant,
        send: &F,
    ) -> Result<T, Refusal>
    where
        F: Fn(Channel) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let mut again = true;
        loop {
            let number = self.session.ready(self, end).await.map_err(Refusal::before)?;
            let answer = self.ask_server(address, end, send).await;
            match &answer {
                Err(refusal)
                    if again
                        && refusal.error.kind == ErrorKind::Unauthenticated
                        && self.session.refused(number) =>
                {
                    again = false;
                }
                _ => return answer,
            }
        }
    }

    /// Asks one server with what there is to show.
    pub(crate) async fn ask_server<T, F, Fut>(
        &self,
        address: &str,
        end: Instant,
        send: &F,
    ) -> Result<T, Refusal>
    where
        F: Fn(Channel) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let channel = self.channel(address).map_err(|error| Refusal {
            error,
            repeat: true,
            unknown: false,
            leader: None,
        })?;
        let mut sent = pin!(send(channel));
        let answer = match timeout_at(end.min(Instant::now() + SILENCE), &mut sent).await {
            Ok(answer) => {
                self.silent.lock().remove(address);
                Ok(answer)
            }
            Err(_) => {
                self.silent.lock().insert(address.to_owned());
                timeout_at(end, sent).await
            }
        };
        match answer {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => {
                let mut refusal = Refusal::of(&status);
                if refusal.repeat {
                    refusal.error.message = format!("{address}: {}", refusal.error.message);
                }
                Err(refusal)
            }
            Err(_) => Err(self.unanswered(address)),
        }
    }

    /// A call that was not answered before its deadline.
    fn unanswered(&self, address: &str) -> Refusal {
        let connected = self.channels.lock().get(address).is_some_and(|c| c.has_connected());
        let error = match connected {
            true => {
                model::Error::indeterminate(format!("{address} did not answer before the deadline"))
            }
            false => model::Error::unavailable(format!(
                "no connection to {address} came about before the deadline"
            )),
        };
        Refusal { error, repeat: true, unknown: connected, leader: None }
    }

    fn given_up(&self, last: model::Error, indeterminate: bool) -> Error {
        let message = match self.end {
            Some(end) if end <= Instant::now() + LONGEST_PAUSE => {
                format!("given up before the deadline; the last try: {last}")
            }
            _ => format!("given up after {:?}; the last try: {last}", self.deadline),
        };
        if indeterminate { Error::indeterminate(message) } else { Error::unavailable(message) }
    }

    pub(crate) fn note_leader(&self, partition: PartitionId, leader: Option<String>) {
        let mut leaders = self.leaders.lock();
        match leader {
            Some(leader) => leaders.insert(partition, leader),
            None => leaders.remove(&partition),
        };
    }

    /// The servers to ask: the leader as last heard of, then the members from the one at `start`
    /// on.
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

    pub(crate) fn channel(&self, address: &str) -> Result<Channel, model::Error> {
        let mut channels = self.channels.lock();
        let channel = match channels.get(address) {
            Some(channel) => channel.clone(),
            None => {
                let new = transport::Channel::to(self.connector.clone(), address, self.deadline)?;
                channels.insert(address.to_owned(), new.clone());
                new
            }
        };
        Ok(channel.shows(self.session.bearer(), self.trace.as_ref()))
    }
}
