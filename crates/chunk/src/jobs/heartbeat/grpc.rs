//! The directory over gRPC, as chunk servers need it.

use super::{Beat, DirectoryApi, Heard, Registered, Registration};
use crate::{Volumes, allegiance::Allegiance};
use async_trait::async_trait;
use futures::{StreamExt, stream::FuturesUnordered};
use model::{ClusterId, ClusterMap, Error, VolumeId};
use parking_lot::Mutex;
use proto::v1::{self, directory_client::DirectoryClient};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, timeout_at};
use tonic::service::interceptor::InterceptedService;
use transport::{AccessKey, Authenticated, Channel, Connect};

type Connection = InterceptedService<Channel, Authenticated>;

/// How long one node may take to answer.
const DEADLINE: Duration = Duration::from_secs(3);

/// How long the answers of the others are waited for once a node has answered a heartbeat.
const PATIENCE: Duration = Duration::from_millis(500);

/// Answers followed to a leader before a call gives up: elections take a few rounds.
const HOPS: usize = 6;

/// The time between the questions to two nodes.
const TURN: Duration = Duration::from_millis(200);

/// Says why volumes are left out, a sentence each.
type LeftOut = dyn Fn() -> Vec<String> + Send + Sync;

/// The metadata nodes of the cluster. They all are told how the volumes are, so that each can
/// place chunks; registrations go to the directory's leader.
pub struct Directory {
    connector: Arc<dyn Connect>,
    key: AccessKey,
    given: Vec<String>,
    left_out: Arc<LeftOut>,
    allegiance: Arc<Allegiance>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    connections: BTreeMap<String, Connection>,
    /// Nodes learned from the map, and its cluster.
    learned: BTreeSet<String>,
    cluster: Option<ClusterId>,
    /// The era and the epoch of the map they were learned from.
    era: u64,
    epoch: u64,
}

impl Directory {
    /// Of the cluster whose nodes are at these addresses, or at some of them.
    pub fn new(connector: Arc<dyn Connect>, key: AccessKey, given: Vec<String>) -> Self {
        Self {
            connector,
            key,
            given,
            left_out: Arc::new(Vec::<String>::new),
            allegiance: Arc::default(),
            state: Mutex::default(),
        }
    }

    /// Speaks for the volumes of a server: it follows their era, and tells why some are left out.
    pub fn serving(self, volumes: Arc<Volumes>) -> Self {
        let allegiance = volumes.allegiance.clone();
        Self { allegiance, ..self.leaving_out(move || volumes.left_out()) }
    }

    /// Tells the nodes with each heartbeat why volumes are left out, for operators.
    pub fn leaving_out(self, reasons: impl Fn() -> Vec<String> + Send + Sync + 'static) -> Self {
        Self { left_out: Arc::new(reasons), ..self }
    }

    fn client(&self, address: &str) -> Result<DirectoryClient<Connection>, Error> {
        let mut state = self.state.lock();
        if let Some(connection) = state.connections.get(address) {
            return Ok(DirectoryClient::new(connection.clone()));
        }
        let connection = transport::channel(self.connector.clone(), address, &self.key, DEADLINE)?;
        state.connections.insert(address.to_owned(), connection.clone());
        Ok(DirectoryClient::new(connection))
    }

    /// The nodes that the map names. Until it was seen, those that were given or are remembered.
    fn nodes(&self) -> Vec<String> {
        let (era, mut state) = (self.allegiance.era(), self.state.lock());
        if std::mem::replace(&mut state.era, era.number) != era.number {
            (state.learned, state.epoch) = Default::default();
        }
        if !state.learned.is_empty() {
            return state.learned.iter().cloned().collect();
        }
        let remembered = era.nodes.into_iter().filter(|it| !self.given.contains(it));
        self.given.iter().cloned().chain(remembered).collect()
    }

    /// Whether an address is only remembered from an earlier start. Anybody may listen there by now.
    fn is_hearsay(&self, address: &String) -> bool {
        !self.given.contains(address) && !self.state.lock().learned.contains(address)
    }

    /// Whether an answer is one of the obeyed era. Takes note of a majority, and of later eras.
    fn is_obeyed(
        &self,
        node: &String,
        answer: &v1::HeartbeatResponse,
        later: &mut BTreeMap<String, v1::Era>,
    ) -> bool {
        let (ours, theirs) = (self.allegiance.era(), answer.era.clone().unwrap_or_default());
        if !ours.cluster.is_empty() && !theirs.cluster.is_empty() && ours.cluster != theirs.cluster
        {
            // It refuses the volumes in so many words.
            return !self.is_hearsay(node);
        }
        let is_obeyed = theirs.number == ours.number;
        if is_obeyed && !answer.minority {
            self.allegiance.confirm();
        } else if theirs.number > ours.number {
            self.allegiance.offer(theirs.clone(), false);
            later.insert(node.clone(), theirs);
        }
        is_obeyed
    }

    /// Takes note if later eras have answered at all addresses of the obeyed one, which has not answered.
    fn look_for_displacement(&self, later: BTreeMap<String, v1::Era>) {
        let known = self.allegiance.era().nodes;
        let earlier = if known.is_empty() { &self.given } else { &known };
        if earlier.iter().all(|it| later.contains_key(it)) {
            later.into_values().for_each(|era| self.allegiance.offer(era, true));
        }
    }

    /// The map as a node that answers last saw it.
    pub async fn map(&self) -> Result<ClusterMap, Error> {
        let mut last = Error::unavailable("no metadata node is known");
        for address in self.given.iter().cloned().chain(self.nodes()) {
            match self.map_of(&address).await {
                Ok(map) => return Ok(map),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    async fn map_of(&self, address: &str) -> Result<ClusterMap, Error> {
        let answer = self.client(address)?.get_map(v1::GetMapRequest { leader: false }).await;
        answer.map_err(|status| proto::from_status(&status))?.into_inner().try_into()
    }

    /// Learns the nodes anew from one that has a newer map. It has just answered: to ask others could
    /// hold up the next heartbeat.
    async fn learn(&self, node: &str, epoch: u64) {
        let is_behind = self.state.lock().epoch < epoch;
        if is_behind && let Ok(map) = self.map_of(node).await {
            let mut state = self.state.lock();
            (state.epoch, state.cluster) = (map.epoch, Some(map.cluster));
            state.learned = map.nodes.into_iter().map(|n| n.address).collect();
        }
        let (ours, state) = (self.allegiance.era().cluster, self.state.lock());
        if state.cluster.is_some_and(|it| ours == it.0) && !state.learned.is_empty() {
            self.allegiance.learn(state.era, state.learned.iter().cloned().collect());
        }
    }

    /// Asks all nodes for the leader, each a moment after the one before: the first ones may be gone for good.
    async fn register_once(
        &self,
        request: &v1::RegisterVolumeRequest,
    ) -> Result<v1::RegisterVolumeResponse, Error> {
        let ask = |(turn, address)| async move {
            tokio::time::sleep(TURN * turn).await;
            self.register_by(address, request).await
        };
        let mut answers: FuturesUnordered<_> = (0..).zip(self.nodes()).map(ask).collect();
        let mut last = Error::unavailable("no metadata node is known");
        while let Some(answer) = answers.next().await {
            match answer {
                Err(error) if is_passing(&error) => last = error,
                answer => return answer,
            }
        }
        Err(last)
    }

    /// Asks a node, and then the leader that it names.
    async fn register_by(
        &self,
        mut address: String,
        request: &v1::RegisterVolumeRequest,
    ) -> Result<v1::RegisterVolumeResponse, Error> {
        let mut hops = 0;
        loop {
            let mut node = self.client(&address)?;
            let answer = match request.kind.as_ref().is_some_and(|it| !it.class.is_empty()) {
                true => node.register_volume_kind(request.clone()).await,
                false => node.register_volume(request.clone()).await,
            };
            let status = match answer {
                Ok(answer) => return Ok(answer.into_inner()),
                Err(status) => status,
            };
            let error = proto::from_status(&status);
            match proto::leader_of(&status).filter(|leader| *leader != address && hops < HOPS) {
                Some(leader) => (address, hops) = (leader.to_owned(), hops + 1),
                None if !is_passing(&error) && self.is_hearsay(&address) => {
                    return Err(Error::unavailable(format!("{address}: {error}")));
                }
                None => return Err(error),
            }
        }
    }
}

fn is_passing(error: &Error) -> bool {
    matches!(error.kind, model::ErrorKind::Unavailable | model::ErrorKind::Indeterminate)
}

#[async_trait]
impl DirectoryApi for Directory {
    async fn register(&self, registration: Registration) -> Result<Registered, Error> {
        let request = v1::RegisterVolumeRequest {
            request_id: registration.request.0.to_vec(),
            cluster: registration.cluster.map(|c| c.0.to_vec()).unwrap_or_default(),
            identity: registration.identity,
            address: registration.address,
            era: self.allegiance.era().number,
            location: registration.location.to_string(),
            capacity: registration.capacity,
            free: registration.free,
            starts: registration.starts,
            drive: Some(registration.drive.into()),
            kind: Some(registration.kind.into()),
        };
        let answer = self.register_once(&request).await;
        if answer.is_err() {
            // Only answers to heartbeats tell of eras, and volumes without a registration send none.
            let _ = self.heartbeat(&request.address, Vec::new()).await;
        }
        let answer = answer?;
        Ok(Registered {
            id: VolumeId(answer.id),
            cluster: ClusterId::try_from(&answer.cluster[..])?,
        })
    }

    async fn heartbeat(&self, address: &str, beats: Vec<Beat>) -> Result<Heard, Error> {
        let request = v1::HeartbeatRequest {
            address: address.to_owned(),
            volumes: beats.into_iter().map(report).collect(),
            left_out: (self.left_out)(),
            era: self.allegiance.era().number,
        };
        // Each in a task of its own: one that hangs keeps the others neither from hearing this nor
        // from hearing the next heartbeat in time.
        let tell = |node: String| {
            let (client, request) = (self.client(&node), request.clone());
            tokio::spawn(async move {
                let answer = client?.heartbeat(request).await;
                let answer = answer.map_err(|status| proto::from_status(&status))?;
                Ok::<_, Error>((node, answer.into_inner()))
            })
        };
        let mut answers: FuturesUnordered<_> = self.nodes().into_iter().map(tell).collect();
        let mut end = Instant::now() + DEADLINE;
        // A node that lags does not know yet who registered: the one that knows most is right.
        let mut newest: Option<(String, v1::HeartbeatResponse)> = None;
        // Nodes that just started, or are of older versions, do not know it.
        let mut time = 0;
        // Each node answers for the partitions that it leads.
        let mut noted = Vec::new();
        let mut later = BTreeMap::new();
        let mut last = Error::unavailable("no metadata node answered in time");
        while let Ok(Some(answer)) = timeout_at(end, answers.next()).await {
            match answer.map_err(|e| Error::internal(e.to_string())).flatten() {
                Ok((node, answer)) if !self.is_obeyed(&node, &answer, &mut later) => {
                    last = Error::unavailable(format!(
                        "{node} is of another era: the cluster was restored"
                    ));
                }
                Ok(answer) => {
                    end = end.min(Instant::now() + PATIENCE);
                    time = answer.1.time.max(time);
                    let of_node = answer.1.noted.iter();
                    noted.extend(
                        of_node
                            .filter_map(|it| Some((VolumeId(it.volume), it.chunk.parse().ok()?))),
                    );
                    if newest.as_ref().is_none_or(|(_, newest)| newest.epoch < answer.1.epoch) {
                        newest = Some(answer);
                    }
                }
                Err(error) => last = error,
            }
        }
        let Some((node, newest)) = newest else {
            self.look_for_displacement(later);
            // The map may have been read before it said where its only node listens since a
            // restart: whoever was given is asked again.
            let mut state = self.state.lock();
            (state.learned, state.epoch) = Default::default();
            return Err(last);
        };
        self.learn(&node, newest.epoch).await;
        let scrub = newest.scrub.as_ref().map(proto::convert::setting_from).unwrap_or_default();
        Ok(Heard {
            unknown: newest.unknown.into_iter().map(VolumeId).collect(),
            time,
            noted,
            scrub,
        })
    }
}

fn report(beat: Beat) -> v1::heartbeat_request::Report {
    v1::heartbeat_request::Report {
        id: beat.report.id.0,
        identity: beat.identity,
        capacity: beat.report.capacity,
        free: beat.report.free,
        score: beat.report.score.into(),
        failed: beat.report.failed.unwrap_or_default(),
        vitals: Some(beat.report.vitals.into()),
        damaged: beat.damaged.iter().map(ToString::to_string).collect(),
        clock: beat.clock,
    }
}

#[cfg(test)]
mod tests;
