//! After a restore: finds the chunk servers with volumes that were added after the backup and have not registered.
//!
//! The restored cluster map lacks those volumes, so the recovery's search for chunks would not notice their absence.

use diagnosis::UnregisteredServer;
use futures::future::join_all;
use meta::Node;
use model::{ClusterMap, Error};
use proto::v1::{self, list_volumes_response::Volume as ListedVolume};
use std::time::Duration;
use tokio::time::timeout;
use tonic::Code;

/// Timeout for asking a server for its volumes. It is short, because the status waits for these probes.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The servers that have, or may have, volumes which the cluster map lacks. Probes the addresses of the metadata
/// nodes, and those that have called during the recovery.
pub(crate) async fn unregistered_servers(node: &Node) -> Result<Vec<UnregisteredServer>, Error> {
    let servers = &node.workers.known_servers;
    let map = node.registry.logged_map()?;
    let due = servers.due_for_probe(&map);
    let answers = join_all(due.iter().map(|address| volumes_at(node, address, &map))).await;
    for (address, volumes) in due.iter().zip(answers) {
        servers.note_probe(address, volumes);
    }
    Ok(servers.unregistered(&*node.registry.logged_map()?))
}

/// The volumes of the server at an address, or `None` if nothing responds there.
async fn volumes_at(node: &Node, address: &str, map: &ClusterMap) -> Option<Vec<ListedVolume>> {
    let mut server = node.peers.volumes(address).ok()?;
    let is_own = map.node(node.id()).is_some_and(|node| node.address == address);
    match timeout(PROBE_TIMEOUT, server.list_volumes(v1::ListVolumesRequest {})).await {
        Ok(Ok(response)) => Some(response.into_inner().volumes),
        // The process is only a metadata node.
        Ok(Err(status))
            if matches!(status.code(), Code::Unimplemented | Code::PermissionDenied) =>
        {
            Some(Vec::new())
        }
        // This process may be unable to reach its own address. If it had volumes, they would have called this node.
        _ if is_own && !node.workers.known_servers.has_called(address) => Some(Vec::new()),
        _ => None,
    }
}
