//! `cairn server --peers`: servers with the same settings form and maintain a cluster without an operator.
//!
//! Only the first peer ever creates a cluster, and only when every other peer reports that it has never been in one.
//! The others always join. So a server that has lost its disks cannot start a second cluster.

use crate::failure::{chain, usage};
use anyhow::{anyhow, ensure};
use chunk::ChunkServer;
use client::Client;
use futures::future::join_all;
use model::{Administrative, ErrorKind, Liveness, NodeId, Volume};
use proto::v1::{IdentifyRequest, peer_client::PeerClient};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::{AccessKey, Connect};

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

/// Waits until one of `others` reports a cluster, or until all report none.
pub async fn cluster_exists(
    others: &[String],
    connector: &Arc<dyn Connect>,
    key: &AccessKey,
) -> anyhow::Result<bool> {
    let is_in_cluster = async |address: &String| {
        let channel = transport::channel(connector.clone(), address, key, IDENTIFY_TIMEOUT)?;
        let response = PeerClient::new(channel).identify(IdentifyRequest {}).await;
        response.map(|it| it.get_ref().initialized).map_err(|status| proto::from_status(&status))
    };
    let attempt = async || {
        let responses = join_all(others.iter().map(&is_in_cluster)).await;
        if responses.contains(&Ok(true)) {
            return Ok(Ok(true));
        }
        let mut responses = others.iter().zip(responses);
        match responses.find_map(|(address, response)| Some((address, response.err()?))) {
            None => Ok(Ok(false)),
            Some((address, error)) if error.kind == ErrorKind::Unauthenticated => Ok(Err(usage!(
                "the peer {address} rejects this server: {error}; give all servers the same \
                 --secret and --cluster-tls"
            ))),
            Some((address, error)) => Err(anyhow!("{address}: {error}")),
        }
    };
    retry("for all peers to start, each with its entry of --peers as --advertise", attempt).await
}

/// If this node has taken over the address of a voter, replaces that voter, whose data is lost.
pub async fn replace_old_member(client: &Client, id: NodeId, address: &str) {
    let attempt = async || {
        let nodes = client.cluster().members().await?.nodes;
        ensure!(nodes.iter().any(|node| node.member.id == id), "this server has not joined yet");
        let silent_voters = nodes.iter().filter(|node| node.votes && node.trouble.is_some());
        let mut members = silent_voters.map(|node| &node.member).filter(|old| !old.leaving);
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
        ensure!(report.changed == report.groups, "the voters are changing");
        Ok(())
    };
    retry("for the peers to copy the metadata", attempt).await;
}
