//! During a recovery: the servers that may have volumes which the restored cluster map lacks.
//!
//! A *recovery* follows the restore of the metadata from a backup, and waits until such volumes have registered. So
//! this node *probes* each candidate, asking it for its volumes. The candidates are the *members*, which are the
//! metadata nodes in the map, and the chunk servers whose calls it has noted. Each restore begins a new *generation* of
//! the cluster.

use crate::node::Node;
use diagnosis::UnregisteredServer;
use model::ClusterMap;
use parking_lot::Mutex;
use proto::v1::list_volumes_response::Volume as ListedVolume;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a server that is no member counts after its last call. Nothing else can tell that it is gone for good.
const MEMORY: Duration = Duration::from_secs(10 * 60);

/// How long the result of a probe is used.
const PROBE_LIFETIME: Duration = Duration::from_secs(2);

const MAX_SERVERS: usize = 10_000;

/// The servers to probe, by address: the members, and the chunk servers that [`Self::note_call`] has noted.
#[derive(Default)]
pub struct KnownServers(Mutex<BTreeMap<String, KnownServer>>);

#[derive(Default)]
struct KnownServer {
    /// When [`KnownServers::note_call`] last noted the server.
    heard_at: Option<Instant>,
    probed_at: Option<Instant>,
    responds: bool,
    /// The volumes that the server has listed in its last response to a probe.
    volumes: Option<Vec<ListedVolume>>,
}

impl Node {
    /// During a recovery, remembers a chunk server that has called but may have unregistered volumes: it still belongs
    /// to the cluster from before the restore, or cannot open a volume.
    pub(crate) fn note_unsettled_server(&self, address: &str) {
        if self.directory().recovery().is_some() {
            self.workers.known_servers.note_call(address);
        }
    }
}

impl KnownServers {
    /// Notes a server that belongs to another generation, or cannot open a volume.
    pub(crate) fn note_call(&self, address: &str) {
        let mut servers = self.0.lock();
        if servers.len() < MAX_SERVERS || servers.contains_key(address) {
            servers.entry(address.to_owned()).or_default().heard_at = Some(Instant::now());
        }
    }

    /// Whether [`Self::note_call`] has noted a server.
    pub fn has_called(&self, address: &str) -> bool {
        self.0.lock().get(address).is_some_and(|server| server.heard_at.is_some())
    }

    /// The addresses at which the probes have found volumes, by identity. A server may have moved since the backup.
    pub(crate) fn addresses_of_volumes(&self) -> BTreeMap<String, String> {
        let mut addresses = BTreeMap::new();
        for (address, server) in self.0.lock().iter().filter(|(_, server)| server.responds) {
            for volume in server.volumes.iter().flatten() {
                addresses.insert(volume.identity.clone(), address.clone());
            }
        }
        addresses
    }

    /// The addresses whose volumes have not been asked for lately.
    pub fn due_for_probe(&self, map: &ClusterMap) -> Vec<String> {
        let is_within = |at: Option<Instant>, age| at.is_some_and(|at| at.elapsed() < age);
        let is_member = |address: &String| map.nodes.iter().any(|node| node.address == *address);
        let mut servers = self.0.lock();
        servers.retain(|address, server| is_member(address) || is_within(server.heard_at, MEMORY));
        for node in &map.nodes {
            servers.entry(node.address.clone()).or_default();
        }
        let due = servers.iter().filter(|(_, server)| !is_within(server.probed_at, PROBE_LIFETIME));
        due.map(|(address, _)| address.clone()).collect()
    }

    /// Records the volumes of a server, or that it did not respond.
    pub fn note_probe(&self, address: &str, volumes: Option<Vec<ListedVolume>>) {
        if let Some(server) = self.0.lock().get_mut(address) {
            server.probed_at = Some(Instant::now());
            server.responds = volumes.is_some();
            if volumes.is_some() {
                server.volumes = volumes;
            }
        }
    }

    /// The servers that have, or may have, volumes which `map` lacks.
    pub fn unregistered(&self, map: &ClusterMap) -> Vec<UnregisteredServer> {
        let servers = self.0.lock();
        servers.iter().filter_map(|(address, server)| server.unregistered(address, map)).collect()
    }
}

impl KnownServer {
    /// `None` if the recovery need not wait for this server to register volumes.
    fn unregistered(&self, address: &str, map: &ClusterMap) -> Option<UnregisteredServer> {
        // A server that does not respond is reported without counts.
        let silent = UnregisteredServer { address: address.to_owned(), volumes: 0, unopened: 0 };
        let registered_here = || map.volumes.iter().filter(|volume| volume.address == address);
        // Without a list of volumes, the server has never responded to a probe.
        let Some(listed) = &self.volumes else {
            // The recovery waits for a server with registered volumes anyway, until an operator marks them out.
            let has_registered_volumes = registered_here().next().is_some();
            return if has_registered_volumes { None } else { Some(silent) };
        };
        let is_unknown = |volume: &&ListedVolume| {
            volume.cluster == map.cluster.0
                && map.volumes.iter().all(|known| known.identity != volume.identity)
        };
        // The server lists a volume that it cannot open without an identity. Each registered volume that is missing
        // from the list may be one of those, so only the rest count as unregistered.
        let is_listed = |identity: &str| listed.iter().any(|volume| volume.identity == identity);
        let without_identity = listed.iter().filter(|volume| volume.identity.is_empty()).count();
        let missing = registered_here().filter(|volume| !is_listed(&volume.identity)).count();
        let unopened = without_identity.saturating_sub(missing) as u32;
        let volumes = listed.iter().filter(is_unknown).count() as u32 + unopened;
        if volumes == 0 {
            None
        } else if self.responds {
            Some(UnregisteredServer { volumes, unopened, ..silent })
        } else {
            Some(silent)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBER: &str = "member:1";

    fn map() -> ClusterMap {
        ClusterMap {
            classes: Default::default(),
            epoch: 1,
            cluster: model::ClusterId([1; 16]),
            default_policy: "SINGLE".parse().unwrap(),
            policies: Vec::new(),
            nodes: vec![model::Node { id: model::NodeId(1), address: MEMBER.to_owned() }],
            volumes: Vec::new(),
            partitions: Vec::new(),
            slots: model::PartitionTable::even(1),
        }
    }

    fn volume(cluster: &[u8]) -> ListedVolume {
        ListedVolume { identity: "a".into(), cluster: cluster.to_vec(), ..Default::default() }
    }

    fn awaited(servers: &KnownServers) -> Vec<u32> {
        servers.due_for_probe(&map());
        servers.unregistered(&map()).iter().map(|server| server.volumes).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_member_is_awaited_until_it_shows_no_unknown_volume_of_this_cluster() {
        let servers = KnownServers::default();
        assert_eq!(awaited(&servers), [0]);
        servers.note_probe(MEMBER, Some(vec![volume(&[1; 16]), volume(&[2; 16]), volume(&[])]));
        assert_eq!(awaited(&servers), [1]);
        servers.note_probe(MEMBER, None);
        tokio::time::advance(MEMORY).await;
        assert_eq!(awaited(&servers), [0]);
        servers.note_probe(MEMBER, Some(Vec::new()));
        servers.note_probe(MEMBER, None);
        assert!(awaited(&servers).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn another_server_is_awaited_for_a_while_after_its_last_call() {
        let servers = KnownServers::default();
        servers.note_call("chunk:1");
        servers.due_for_probe(&map());
        servers.note_probe(MEMBER, Some(Vec::new()));
        servers.note_probe("chunk:1", Some(vec![volume(&[1; 16])]));
        assert_eq!(awaited(&servers), [1]);
        tokio::time::advance(MEMORY).await;
        assert!(awaited(&servers).is_empty());
    }
}
