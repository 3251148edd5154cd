//! The gRPC client through which a chunk server reaches the metadata nodes.

use super::{DirectoryApi, HeartbeatReply, RegistrationReply, VolumeHeartbeat, VolumeRegistration};
use crate::{
    CommittedEntry,
    volume::{generation::GenerationFence, set::VolumeSet},
};
use async_trait::async_trait;
use futures::{StreamExt, future::join, stream::FuturesUnordered};
use model::{ChunkName, ClusterId, ClusterMap, Error, ErrorCause, ErrorKind, VolumeId};
use parking_lot::Mutex;
use proto::v1::{self, directory_client::DirectoryClient};
use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, timeout, timeout_at};
use tonic::{Response, Status, service::interceptor::InterceptedService};
use transport::{AccessKey, AuthInterceptor, Channel, Connect, OlderCallers};

type Connection = InterceptedService<Channel, AuthInterceptor>;

/// The timeout of a call to one node.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// How long to wait for the other nodes after the first heartbeat response.
const STRAGGLER_TIMEOUT: Duration = Duration::from_millis(500);

/// Maximum leader redirects per call: elections take a few rounds.
const MAX_REDIRECTS: usize = 6;

/// The stagger between requests to successive nodes.
const STAGGER: Duration = Duration::from_millis(200);

/// The client for the metadata nodes. Heartbeats go to all nodes, so that each can place chunks;
/// registrations go to the directory's leader.
pub struct DirectoryConnection {
    connector: Arc<dyn Connect>,
    key: AccessKey,
    configured: Vec<String>,
    volumes: Option<Arc<VolumeSet>>,
    generation: Arc<GenerationFence>,
    older_callers: OlderCallers,
    state: Mutex<ConnectionState>,
}

#[derive(Default)]
struct ConnectionState {
    connections: BTreeMap<String, Connection>,
    /// The metadata nodes' addresses according to the cluster map. `cluster` is that map's cluster.
    learned_nodes: BTreeSet<String>,
    cluster: Option<ClusterId>,
    /// The generation and the epoch of the map that they were learned from.
    generation: u64,
    epoch: u64,
}

impl DirectoryConnection {
    /// Creates a client from the addresses of some or all metadata nodes.
    pub fn new(connector: Arc<dyn Connect>, key: AccessKey, configured: Vec<String>) -> Self {
        Self {
            connector,
            key,
            configured,
            volumes: None,
            generation: Arc::default(),
            older_callers: OlderCallers::default(),
            state: Mutex::default(),
        }
    }

    /// Attaches a server's volumes: the client uses their generation, and reports why some are not served.
    pub fn with_volumes(self, volumes: Arc<VolumeSet>) -> Self {
        Self { generation: volumes.generation.clone(), volumes: Some(volumes), ..self }
    }

    /// Makes the server's decision on older callers follow the metadata nodes. Until one responds, it follows what the
    /// volumes of [`Self::with_volumes`] remember.
    pub fn with_older_callers(self, older_callers: OlderCallers) -> Self {
        let remembers = |volumes: &Arc<VolumeSet>| {
            volumes.all().iter().any(|volume| volume.state.lock().requires_tls)
        };
        if self.volumes.as_ref().is_some_and(remembers) {
            older_callers.follow(true);
        }
        Self { older_callers, ..self }
    }

    /// Follows the cluster's feature level, and its refusal of older callers. The volumes remember a refusal with their
    /// next save. A start that misses it refuses until a node responds.
    fn follow_upgrade(&self, response: &v1::HeartbeatResponse) {
        let ours = self.generation.current().cluster;
        let theirs = response.era.as_ref().map_or(&[][..], |era| &era.cluster[..]);
        if !ours.is_empty() && !theirs.is_empty() && ours[..] != *theirs {
            return;
        }
        self.older_callers.follow(response.requires_tls);
        for volume in self.volumes.iter().flat_map(|volumes| volumes.all()) {
            volume.state.lock().requires_tls |= response.requires_tls;
            if response.level >= model::level::CHUNK_JOURNAL
                && let Ok(engine) = volume.engine()
            {
                engine.allow_journal();
            }
        }
    }

    fn client(&self, address: &str) -> Result<DirectoryClient<Connection>, Error> {
        let mut state = self.state.lock();
        if let Some(connection) = state.connections.get(address) {
            return Ok(DirectoryClient::new(connection.clone()));
        }
        let connection =
            transport::channel(self.connector.clone(), address, &self.key, CALL_TIMEOUT)?;
        state.connections.insert(address.to_owned(), connection.clone());
        Ok(DirectoryClient::new(connection))
    }

    /// The nodes in the cluster map. Until the map is known, the configured and remembered nodes.
    fn nodes(&self) -> Vec<String> {
        let (generation, mut state) = (self.generation.current(), self.state.lock());
        if std::mem::replace(&mut state.generation, generation.number) != generation.number {
            (state.learned_nodes, state.epoch) = Default::default();
        }
        if !state.learned_nodes.is_empty() {
            return state.learned_nodes.iter().cloned().collect();
        }
        let remembered =
            generation.nodes.into_iter().filter(|node| !self.configured.contains(node));
        self.configured.iter().cloned().chain(remembered).collect()
    }

    /// Whether an address is known only from an earlier start. Anything may listen there by now.
    fn is_unconfirmed(&self, address: &String) -> bool {
        !self.configured.contains(address) && !self.state.lock().learned_nodes.contains(address)
    }

    /// Whether a response is from the current generation. Also records that this generation still has a majority, or
    /// that a newer generation exists.
    fn is_current_generation(
        &self,
        node: &String,
        response: &v1::HeartbeatResponse,
        newer: &mut BTreeMap<String, v1::Era>,
    ) -> bool {
        let (ours, theirs) = (self.generation.current(), response.era.clone().unwrap_or_default());
        if !ours.cluster.is_empty() && !theirs.cluster.is_empty() && ours.cluster != theirs.cluster
        {
            // Accept the response of a configured node of another cluster: that node rejects the volumes with a clear
            // message.
            return !self.is_unconfirmed(node);
        }
        let is_current = theirs.number == ours.number;
        if is_current && !response.minority {
            self.generation.confirm();
        } else if theirs.number > ours.number {
            self.generation.offer(theirs.clone(), false);
            newer.insert(node.clone(), theirs);
        }
        is_current
    }

    /// Called when no node of the current generation responds. If newer generations respond at all of its addresses,
    /// records that it has been replaced. Of three or more, one may be dead: a node there would have no majority.
    fn detect_replaced_generation(&self, newer: BTreeMap<String, v1::Era>) {
        let known = self.generation.current().nodes;
        let earlier = if known.is_empty() { &self.configured } else { &known };
        let remaining = earlier.iter().filter(|node| !newer.contains_key(*node)).count();
        if remaining == 0 || (remaining == 1 && earlier.len() >= 3) {
            newer.into_values().for_each(|generation| self.generation.offer(generation, true));
        }
    }

    /// The cluster map, from the first node that responds. It may be stale.
    pub async fn map(&self) -> Result<ClusterMap, Error> {
        let mut last_error = Error::unavailable("no metadata node is known");
        for address in self.configured.iter().cloned().chain(self.nodes()) {
            match self.map_of(&address, v1::GetMapRequest::default()).await {
                Ok(map) => return Ok(map),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    async fn map_of(&self, address: &str, request: v1::GetMapRequest) -> Result<ClusterMap, Error> {
        let response = self.client(address)?.get_map(request).await;
        response.map_err(|status| proto::from_status(&status))?.into_inner().try_into()
    }

    /// Refreshes the node list from a node with a newer map. That node has just responded; asking others could
    /// delay the next heartbeat.
    async fn learn_nodes(&self, node: &str, response: &v1::HeartbeatResponse) {
        let epoch = response.epoch;
        let is_behind = self.state.lock().epoch < epoch;
        let request = v1::GetMapRequest { leader: false, without_volumes: true };
        if is_behind && let Ok(map) = self.map_of(node, request).await {
            let mut state = self.state.lock();
            (state.epoch, state.cluster) = (map.epoch, Some(map.cluster));
            state.learned_nodes = map.nodes.into_iter().map(|n| n.address).collect();
        }
        let (ours, state) = (self.generation.current().cluster, self.state.lock());
        if state.cluster.is_some_and(|cluster| ours == cluster.0) && !state.learned_nodes.is_empty()
        {
            // With several replica sets, a generation lists only the set that has the directory.
            let first_set =
                response.era.as_ref().map(|era| BTreeSet::from_iter(&era.nodes)).filter(|nodes| {
                    state.epoch == epoch && (1..state.learned_nodes.len()).contains(&nodes.len())
                });
            let nodes = match first_set {
                Some(nodes) => nodes.into_iter().cloned().collect(),
                None => state.learned_nodes.iter().cloned().collect(),
            };
            self.generation.remember_nodes(state.generation, nodes);
        }
    }

    /// Attempts a call through all nodes, staggered, because the first ones may be permanently gone.
    async fn call_leader<T, Fut>(
        &self,
        call: impl Fn(DirectoryClient<Connection>) -> Fut,
    ) -> Result<T, Error>
    where
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let call = &call;
        let attempt = |(index, address)| async move {
            tokio::time::sleep(STAGGER * index).await;
            self.call_via(address, call).await
        };
        let mut responses: FuturesUnordered<_> = (0..).zip(self.nodes()).map(attempt).collect();
        let mut last_error = Error::unavailable("no metadata node is known");
        while let Some(response) = responses.next().await {
            match response {
                Err(error) if is_transient(&error) => last_error = error,
                response => return response,
            }
        }
        Err(last_error)
    }

    /// Calls a node, and follows its redirects to the leader.
    async fn call_via<T, Fut>(
        &self,
        mut address: String,
        call: &impl Fn(DirectoryClient<Connection>) -> Fut,
    ) -> Result<T, Error>
    where
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let mut hops = 0;
        loop {
            let response = call(self.client(&address)?).await;
            let status = match response {
                Ok(response) => return Ok(response.into_inner()),
                Err(status) => status,
            };
            let mut error = proto::from_status(&status);
            if error.is(ErrorCause::OtherPublicKey) {
                error.kind = ErrorKind::Unauthenticated;
            }
            match proto::leader_of(&status)
                .filter(|leader| *leader != address && hops < MAX_REDIRECTS)
            {
                Some(leader) => (address, hops) = (leader.to_owned(), hops + 1),
                None if !is_transient(&error) && self.is_unconfirmed(&address) => {
                    return Err(Error::unavailable(format!("{address}: {error}")));
                }
                None => return Err(error),
            }
        }
    }
}

fn is_transient(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate)
}

#[async_trait]
impl DirectoryApi for DirectoryConnection {
    async fn register(&self, registration: VolumeRegistration) -> Result<RegistrationReply, Error> {
        let request = v1::RegisterVolumeRequest {
            request_id: registration.request.0.to_vec(),
            cluster: registration.cluster.map(|c| c.0.to_vec()).unwrap_or_default(),
            identity: registration.identity,
            former_id: registration.former_id.map_or(0, |id| id.0),
            address: registration.address,
            era: self.generation.current().number,
            location: registration.location.to_string(),
            capacity: registration.capacity,
            free: registration.free,
            starts: registration.starts,
            drive: Some(registration.drive.into()),
            kind: Some(registration.kind.into()),
        };
        let register = |mut node: DirectoryClient<Connection>| {
            let request = request.clone();
            async move { node.register_volume(request).await }
        };
        // Only heartbeat responses carry the generation, and unregistered volumes send no heartbeats. So a registration
        // that fails sends one. It does not wait for its failure: a dead address makes each of the two calls take
        // `CALL_TIMEOUT`, and the caller would give up before their end.
        let ask_for_generation = || self.heartbeat(&request.address, Vec::new());
        let mut registration = pin!(self.call_leader(register));
        let response = match timeout(STRAGGLER_TIMEOUT, &mut registration).await {
            Ok(Ok(response)) => response,
            Ok(Err(error)) => {
                let _ = ask_for_generation().await;
                return Err(error);
            }
            Err(_) => join(registration, ask_for_generation()).await.0?,
        };
        Ok(RegistrationReply {
            id: VolumeId(response.id),
            cluster: ClusterId::try_from(&response.cluster[..])?,
            is_provisional: response.provisional,
        })
    }

    async fn release_chunk(&self, volume: VolumeId, chunk: ChunkName) -> Result<(), Error> {
        let era = self.generation.current().number;
        let release = |mut node: DirectoryClient<Connection>| {
            let request =
                v1::ReleaseChunkRequest { chunk: chunk.to_string(), volume: volume.0, era };
            async move { node.release_chunk(request).await }
        };
        self.call_leader(release).await.map(drop)
    }

    async fn heartbeat(
        &self,
        address: &str,
        heartbeats: Vec<VolumeHeartbeat>,
    ) -> Result<HeartbeatReply, Error> {
        let remembered = BTreeSet::from_iter(heartbeats.iter().flat_map(|it| &it.remembered));
        let (empty_paths, left_out) =
            self.volumes.as_ref().map(|volumes| volumes.unserved_report()).unwrap_or_default();
        let request = v1::HeartbeatRequest {
            remembered: remembered.into_iter().map(entry_to_message).collect(),
            address: address.to_owned(),
            volumes: heartbeats.into_iter().map(report).collect(),
            left_out,
            empty_paths: empty_paths.into_iter().map(Into::into).collect(),
            lag_millis: transport::load::lag_millis(),
            era: self.generation.current().number,
        };
        // One task per node, so that a hung node delays neither this heartbeat nor the next for the others.
        let send = |node: String| {
            let (client, request) = (self.client(&node), request.clone());
            tokio::spawn(async move {
                let response = client?.heartbeat(request).await;
                let response = response.map_err(|status| proto::from_status(&status))?;
                Ok::<_, Error>((node, response.into_inner()))
            })
        };
        let mut responses: FuturesUnordered<_> = self.nodes().into_iter().map(send).collect();
        let mut deadline = Instant::now() + CALL_TIMEOUT;
        // A lagging node may not know a registration yet, so the response with the newest map wins.
        let mut newest: Option<(String, v1::HeartbeatResponse)> = None;
        // Nodes that just started do not know the time.
        let mut time = 0;
        // Each node acknowledges damage for the partitions that it leads.
        let mut acknowledged = Vec::new();
        let mut wake = Vec::new();
        let mut to_remember = Vec::new();
        let mut is_rolled_back = false;
        let mut newer = BTreeMap::new();
        let mut last_error = Error::unavailable("no metadata node responded in time");
        while let Ok(Some(response)) = timeout_at(deadline, responses.next()).await {
            match response.map_err(|e| Error::internal(e.to_string())).flatten() {
                Ok((node, response))
                    if !self.is_current_generation(&node, &response, &mut newer) =>
                {
                    last_error = Error::unavailable(format!(
                        "{node} belongs to another generation of the cluster; a restore \
                         starts a new generation"
                    ));
                }
                Ok(response) => {
                    deadline = deadline.min(Instant::now() + STRAGGLER_TIMEOUT);
                    self.follow_upgrade(&response.1);
                    time = response.1.time.max(time);
                    wake.extend(response.1.wake.iter().copied().map(VolumeId));
                    to_remember.extend(response.1.to_remember.iter().map(entry_from_message));
                    is_rolled_back |= response.1.rolled_back;
                    let noted_damage = response.1.noted.iter();
                    acknowledged.extend(noted_damage.filter_map(|damage| {
                        Some((VolumeId(damage.volume), damage.chunk.parse().ok()?))
                    }));
                    if newest.as_ref().is_none_or(|(_, newest)| newest.epoch < response.1.epoch) {
                        newest = Some(response);
                    }
                }
                Err(error) => last_error = error,
            }
        }
        let Some((node, newest)) = newest else {
            self.detect_replaced_generation(newer);
            // The map may predate an address change of its only node, so fall back to the configured addresses.
            let mut state = self.state.lock();
            (state.learned_nodes, state.epoch) = Default::default();
            return Err(last_error);
        };
        self.learn_nodes(&node, &newest).await;
        let scrub = newest.scrub.as_ref().map(proto::convert::setting_from).unwrap_or_default();
        Ok(HeartbeatReply {
            unknown: newest.unknown.into_iter().map(VolumeId).collect(),
            time,
            acknowledged,
            scrub,
            wake,
            to_remember,
            is_rolled_back,
        })
    }
}

fn entry_to_message(entry: &CommittedEntry) -> v1::CommittedEntry {
    v1::CommittedEntry { partition: entry.partition, term: entry.term, index: entry.index }
}

fn entry_from_message(entry: &v1::CommittedEntry) -> CommittedEntry {
    CommittedEntry { partition: entry.partition, term: entry.term, index: entry.index }
}

fn report(heartbeat: VolumeHeartbeat) -> v1::heartbeat_request::Report {
    v1::heartbeat_request::Report {
        id: heartbeat.report.id.0,
        identity: heartbeat.identity,
        capacity: heartbeat.report.capacity,
        free: heartbeat.report.free,
        score: heartbeat.report.score.into(),
        failed: heartbeat.report.failed.unwrap_or_default(),
        vitals: Some(heartbeat.report.vitals.into()),
        damaged: heartbeat.damaged.iter().map(ToString::to_string).collect(),
        clock: heartbeat.clock,
        may_sleep: heartbeat.may_sleep,
        asleep: heartbeat.asleep,
        unresponsive: heartbeat.unresponsive,
    }
}

#[cfg(test)]
mod tests;
