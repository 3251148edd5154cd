//! `cairn server --peers`: servers with the same settings form and maintain a cluster without an operator.
//!
//! Only the first peer ever creates a cluster, and only when every other peer reports that it has never been in one.
//! The others always join. So a server that has lost its disks cannot start a second cluster. The peers of further
//! replica sets need not respond, but one that reports a cluster also prevents a new one.

use crate::{
    config::{Peers, ServerSettings},
    failure::{chain, usage},
};
use anyhow::{anyhow, ensure};
use chunk::ChunkServer;
use client::Client;
use diagnosis::is_loopback;
use futures::future::join_all;
use meta::Node;
use model::{Administrative, ErrorCause, ErrorKind, Liveness, MAX_VOTERS, NodeId, SetId, Volume};
use operator::ClientExt;
use proto::v1::{IdentifyRequest, IdentifyResponse, peer_client::PeerClient};
use std::{path::Path, sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::{AccessKey, Connect, Keys};

/// A cluster serves only once its metadata survives the loss of a server.
const MIN_VOTERS: usize = 3;

const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(2);

const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// How often a waiting server logs the reason.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Repeats `attempt` until it succeeds.
pub async fn retry<T>(goal: &str, mut attempt: impl AsyncFnMut() -> anyhow::Result<T>) -> T {
    let mut logged_at = Instant::now();
    loop {
        match attempt().await {
            Ok(value) => return value,
            Err(error) if logged_at.elapsed() >= LOG_INTERVAL => {
                logged_at = Instant::now();
                tracing::warn!("waiting {goal}: {}", chain(&error));
            }
            Err(_) => {}
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Makes the server join its peers, unless it is the one to create the cluster.
pub async fn join(
    config: &mut ServerSettings,
    address: &str,
    meta_dir: &Path,
    keys: &Keys,
    has_lost_metadata: bool,
) -> anyhow::Result<()> {
    if is_loopback(address) && !config.peers.all().iter().all(|peer| is_loopback(peer)) {
        return Err(usage!(
            "the peers cannot reach this server at {address}: change --advertise. In a container, \
             use the command `server`, because the default command overrides CAIRN_ADVERTISE"
        ));
    }
    let is_new = meta::is_new(&disk::OsDisk, meta_dir);
    if let Some(set) = config.peers.set_of(address) {
        config.metadata.assign_set(set)?;
    } else if is_new && config.metadata.replica_set().is_some() {
        return Err(usage!(
            "{address} is not in --peers, so this server holds no metadata: add the address to its \
             set there, or remove --set (CAIRN_SET)"
        ));
    }
    let others = config.peers.join_addresses(address);
    let may_create = config.peers.first_set()[0] == address && is_new && !has_lost_metadata;
    let connector = keys.secret.connector();
    if !may_create
        || cluster_exists(&others, &connector, &keys.daemon).await?
        || further_set_exists(&config.peers, &connector, &keys.daemon).await
    {
        config.metadata.set_join(others);
    }
    Ok(())
}

pub async fn identify(
    address: &str,
    connector: &Arc<dyn Connect>,
    key: &AccessKey,
) -> Result<IdentifyResponse, model::Error> {
    let channel = transport::channel(connector.clone(), address, key, IDENTIFY_TIMEOUT)?;
    let response = PeerClient::new(channel).identify(IdentifyRequest {}).await;
    Ok(response.map_err(|status| proto::from_status(&status))?.into_inner())
}

/// Returns an error if this node stands alone while a peer belongs to another cluster. That happens when servers have
/// once started without their list of peers.
pub async fn find_other_cluster(
    node: &Node,
    peers: &[String],
    connector: &Arc<dyn Connect>,
    key: &AccessKey,
) -> Option<anyhow::Error> {
    while node.is_single() && !peers.is_empty() {
        let responses = join_all(peers.iter().map(|peer| identify(peer, connector, key))).await;
        let mut clusters = peers.iter().zip(responses).filter_map(|(peer, response)| {
            Some((peer, response.ok()?.cluster)).filter(|(_, cluster)| !cluster.is_empty())
        });
        if let Some((first, cluster)) = clusters.next()
            && let Some((second, _)) = clusters.find(|(_, other)| *other != cluster)
        {
            return Some(anyhow!(
                "the peers {first} and {second} have separate stores, which cannot be merged. Keep \
                 one store, and move the data directories and volumes of the other servers aside"
            ));
        }
        tokio::time::sleep(IDENTIFY_TIMEOUT).await;
    }
    None
}

/// Waits until one of `others` reports a cluster, or until all report none.
async fn cluster_exists(
    others: &[String],
    connector: &Arc<dyn Connect>,
    key: &AccessKey,
) -> anyhow::Result<bool> {
    let is_in_cluster =
        async |address: &String| identify(address, connector, key).await.map(|it| it.initialized);
    let attempt = async || {
        let responses = join_all(others.iter().map(&is_in_cluster)).await;
        if responses.contains(&Ok(true)) {
            return Ok(Ok(true));
        }
        let mut responses = others.iter().zip(responses);
        match responses.find_map(|(address, response)| Some((address, response.err()?))) {
            None => Ok(Ok(false)),
            Some((address, error)) if has_other_secret(&error) => Ok(Err(usage!(
                "the peer {address} rejects this server: {error}; give all servers the same \
                 --secret"
            ))),
            Some((address, error)) => Err(anyhow!("{address}: {error}")),
        }
    };
    retry("for all peers to start, each with its entry of --peers as --advertise", attempt).await
}

fn has_other_secret(error: &model::Error) -> bool {
    error.kind == ErrorKind::Unauthenticated || error.is(ErrorCause::OtherPublicKey)
}

/// Whether a peer outside set 0 responds, and belongs to a cluster.
pub async fn further_set_exists(
    peers: &Peers,
    connector: &Arc<dyn Connect>,
    key: &AccessKey,
) -> bool {
    let addresses = peers.further_sets();
    let responses = join_all(addresses.iter().map(|peer| identify(peer, connector, key))).await;
    responses.into_iter().flatten().any(|response| response.initialized)
}

/// If this node has taken over the address of a voter, replaces that voter, whose data is lost.
pub async fn replace_old_member(client: &Client, id: NodeId, address: &str) {
    let attempt = async || {
        let nodes = client.cluster().members().await?.nodes;
        ensure!(nodes.iter().any(|node| node.id == id), "this server has not joined yet");
        let silent_voters = nodes.iter().filter(|node| node.votes && node.trouble.is_some());
        let mut members = silent_voters.filter(|old| !old.leaving);
        let Some(old) = members.find(|old| old.address == address && old.id != id) else {
            return Ok(());
        };
        match client.cluster().replace_member(&old.id.to_string()).await {
            Ok(_) => tracing::warn!(old = %old.id, "this server is new: replacing its old member"),
            Err(error @ client::Error::Conflict(_)) => {
                tracing::warn!(old = %old.id, %error, "cannot replace this server's old member");
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    };
    retry("for the cluster", attempt).await;
}

/// Marks out the volumes that this server had before it lost its disks, so that their chunks are rebuilt without
/// the usual wait for their return.
pub async fn replace_old_volumes(client: &Client, server: &ChunkServer) {
    let attempt = async || {
        // This server remembers the disks that are only missing, and they may come back.
        if server.has_missing_disks() {
            return Ok(());
        }
        let map = client.cluster().map().await?;
        let served: Vec<_> = server.volumes().all().iter().map(|v| v.identity().identity).collect();
        let here = map.volumes.iter().filter(|volume| {
            volume.address == server.address() && volume.administrative != Administrative::Out
        });
        let (current, absent): (Vec<&Volume>, Vec<&Volume>) =
            here.partition(|volume| served.contains(&volume.identity));
        let has_successor = |old: &&Volume| {
            current.iter().any(|new| new.location == old.location && new.id > old.id)
        };
        for old in absent.into_iter().filter(has_successor) {
            ensure!(old.liveness == Liveness::Down, "volume {} is not marked down yet", old.id);
            client.cluster().rebuild_volume(old.id, false).await?;
            tracing::warn!(volume = %old.id, "an empty disk has replaced a volume: rebuilding it");
        }
        Ok(())
    };
    retry("to replace this server's old volumes", attempt).await;
}

/// Waits until the metadata is replicated, which takes a moment in a new cluster.
pub async fn wait_for_voters(client: &Client) {
    let attempt = async || {
        let report = client.cluster().members().await?;
        let voters = report.nodes.iter().filter(|node| node.votes).count();
        ensure!(voters >= MIN_VOTERS, "only {voters} of them votes; see `cairn member list`");
        let is_settled = report.changed == report.groups
            || (voters > MAX_VOTERS && is_first_set_settled(client).await?);
        ensure!(is_settled, "the voters are changing");
        Ok(())
    };
    retry("for the peers to copy the metadata", attempt).await;
}

/// The other sets have three voters before they get a partition, so no server needs to wait for them.
async fn is_first_set_settled(client: &Client) -> anyhow::Result<bool> {
    let sets = client.cluster().sets().await?.sets;
    Ok(sets.iter().any(|set| set.set == SetId::FIRST && set.changed == set.groups))
}
