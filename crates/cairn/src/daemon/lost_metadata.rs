//! Keeps a server that has lost its metadata from bootstrapping a new cluster beside its old volumes.

use super::{auto_upgrade::shell_quote, peers::identify};
use crate::{config::ServerSettings, failure::chain};
use anyhow::Context;
use chunk::{
    ChunkServer,
    identity::{KnownVolumes, VolumeIdentity},
};
use client::{Client, Credentials};
use diagnosis::outage::{Readiness, RestoreAdvice, ServerPaths, unusable_directory_advice};
use disk::{Disk, OsDisk};
use futures::future::join_all;
use model::{ClusterId, MAX_VOTERS, SetId, absence::mount_point, text::shell_word};
use operator::ClientExt;
use std::{io::ErrorKind::WouldBlock, path::Path, sync::Arc, time::Duration};
use tokio::{task::spawn_blocking, time::timeout};
use transport::Health;

/// The timeout for reading the volumes' identities, and for the other members' response.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout for the report on the replica sets, for which the leader first waits for this silent server.
const SETS_TIMEOUT: Duration = Duration::from_secs(30);

/// Precedes the [`ServerPaths`], as JSON, in the response to a readiness check.
pub const PATHS_LINE: &str = "\npaths: ";

/// Adds the server's paths to its readiness check while it waits for the other metadata nodes. Nobody can log in then,
/// and `cairn cluster status` needs them for the command that restores the metadata.
pub fn with_paths(
    health: Health,
    config: &ServerSettings,
    data: &Path,
    server: &ChunkServer,
) -> Health {
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let secret = config.secret.as_ref().and_then(|file| file.canonicalize().ok());
    let fixed = ServerPaths {
        address: server.address().to_owned(),
        meta: text(&data.join("meta")),
        secret: text(&secret.unwrap_or_else(|| data.join("secret"))),
        ..Default::default()
    };
    let volumes = server.volumes().clone();
    Arc::new(move || {
        let Err(reason) = health() else { return Ok(()) };
        let readiness = Readiness::NotReady(reason.clone());
        if !readiness.is_empty_node() && !readiness.is_waiting_survivor() {
            return Err(reason);
        }
        let mut paths = fixed.clone();
        paths.unopened.extend(volumes.unserved().iter().map(|(path, _)| text(path)));
        for volume in volumes.all().iter().filter(|volume| volume.local_disk().is_some()) {
            let has_failed = volume.health().failed().is_some();
            let list = if has_failed { &mut paths.unopened } else { &mut paths.volumes };
            list.push(text(volume.path()));
        }
        Err(format!("{reason}{PATHS_LINE}{}", serde_json::to_string(&paths).unwrap_or_default()))
    })
}

/// Whether the volumes of a server with peers belong to a cluster, although its node is new. Logs the next step if so.
pub async fn warn_if_lost(config: &ServerSettings, data: &Path, address: &str) -> bool {
    let meta = data.join("meta");
    if config.peers.set_of(address).is_none() || !meta::is_new(&OsDisk, &meta) {
        return false;
    }
    let Some(cluster) = cluster_of_volumes(config, data).await else { return false };
    tracing::warn!(
        "the metadata in {} is missing, but the volumes belong to cluster {cluster}, so this server \
         joins that cluster. If the cluster does not work, `cairn cluster status` prints the next \
         step. If every server has lost its metadata, start them all, stop this one, and run `{}`",
        shell_quote(&meta),
        restore_command(config, &meta, &other_servers(config, data, address))
    );
    true
}

/// If the metadata is missing but the volumes belong to a cluster, makes the server rejoin that cluster; fails if no
/// other member responds. Writes nothing, so the directory stays empty for a restore.
pub async fn rejoin_if_lost(config: &mut ServerSettings, data: &Path) -> anyhow::Result<()> {
    let meta = data.join("meta");
    if !config.metadata.join().is_empty() || meta.read_dir().is_ok_and(has_files) {
        return Ok(());
    }
    let Some(cluster) = cluster_of_volumes(config, data).await else { return Ok(()) };
    let address = config.address.advertise.as_ref().unwrap_or(&config.address.listen).clone();
    if let Some(client) = client_of_members(config, data, &address, TIMEOUT)
        && let Ok(map) = client.cluster().map().await
        && map.cluster == cluster
    {
        let may_have_sets = map.nodes.len() > MAX_VOTERS;
        if may_have_sets && config.metadata.replica_set().is_none() {
            let set = former_set(config, data, &address).await.context(
                "this server's metadata is missing, and the cluster did not report the server's \
                 replica set: start again, or add --set NUMBER, which is 0 if there is only one set",
            )?;
            config.metadata.assign_set(set)?;
        }
        // A restored cluster has no old member to replace.
        let step = match map.nodes.iter().any(|node| node.address == address) {
            true => format!("run `cairn member replace {address}`"),
            false => "see `cairn member list`".to_owned(),
        };
        tracing::warn!(
            "this server's metadata is missing, so it joins its cluster as a new node: {step}"
        );
        let others =
            map.nodes.iter().map(|node| node.address.clone()).filter(|other| *other != address);
        config.metadata.rejoin(others.collect(), map.partitions.len() as u32);
        return Ok(());
    }
    let others = other_servers(config, data, &address);
    // Only the cluster knows a server's replica set.
    if others.len() < MAX_VOTERS && is_any_waiting(config, data, &others, cluster).await {
        tracing::warn!(
            "this server's metadata is missing, and its cluster has no leader, so it waits to join: \
             `cairn cluster status` prints the next step"
        );
        config.metadata.set_join(others);
        return Ok(());
    }
    let command = Some(restore_command(config, &meta, &others));
    let advice = RestoreAdvice { command, ..Default::default() };
    let (first_step, other_volumes) = match others.is_empty() {
        true => (other_disks_step(config), ""),
        false => (
            String::new(),
            ". Start the other servers first: without metadata they wait to join, and serve their volumes",
        ),
    };
    anyhow::bail!(
        "the metadata in {} is missing, but the volumes belong to cluster {cluster}. {first_step}A new \
         store needs an empty data directory and empty volumes. If the cluster works without this \
         server, add --join HOST:PORT. If it does not, {}{other_volumes}",
        shell_quote(&meta),
        advice.text()
    )
}

/// Only some disks of a single server have copies of its metadata, and those may be the ones that are away.
fn other_disks_step(config: &ServerSettings) -> String {
    let local = config.chunk.volumes.iter().filter(|volume| volume.remote.is_none());
    let absent = local.filter(|volume| !volume.path.join("volume.json").exists());
    let paths = Vec::from_iter(absent.map(|volume| shell_quote(mount_point(&volume.path))));
    let step = match paths.is_empty() {
        true => {
            "If the server has other data disks, mount them and add them to `volumes`".to_owned()
        }
        false => format!("First mount the other data disks, at {}", paths.join(", ")),
    };
    format!("{step}, and start again: they may have copies of the metadata. ")
}

/// Whether a node responds at one of the addresses, and is empty or of this cluster.
async fn is_any_waiting(
    config: &ServerSettings,
    data: &Path,
    addresses: &[String],
    cluster: ClusterId,
) -> bool {
    let file = config.secret.clone().unwrap_or_else(|| data.join("secret"));
    let Ok(secret) = crate::secret::read(&file) else { return false };
    let connector = secret.connector();
    let key = secret.access_key();
    let responses = join_all(addresses.iter().map(|it| identify(it, &connector, &key))).await;
    responses.into_iter().flatten().any(|it| it.cluster.is_empty() || it.cluster == cluster.0)
}

/// Adds the next step to the error of a daemon whose metadata is damaged.
pub fn advise_on_damage(error: anyhow::Error) -> anyhow::Error {
    let is_damage = |cause: &(dyn std::error::Error + 'static)| {
        cause.downcast_ref().is_some_and(meta::Error::is_damage)
    };
    if !error.chain().any(is_damage) {
        return error;
    }
    anyhow::anyhow!("{}. {}", chain(&error), unusable_directory_advice())
}

/// The command that restores the metadata from the volumes that are there, and from those of other servers.
pub fn restore_command(config: &ServerSettings, meta: &Path, servers: &[String]) -> String {
    let address = config.address.advertise.as_ref().unwrap_or(&config.address.listen);
    let volumes = config.chunk.volumes.iter().filter(|volume| volume.remote.is_none());
    let present = volumes.filter(|volume| volume.path.join("volume.json").exists());
    let mut words = Vec::from_iter(present.map(|volume| shell_quote(&volume.path)));
    words.extend(servers.iter().map(|server| shell_word(server)));
    if words.is_empty() {
        words.push("VOLUME...".to_owned());
    }
    if !servers.is_empty() {
        words.extend(config.secret.iter().map(|file| format!("--secret {}", shell_quote(file))));
    }
    format!("cairn restore {} --data {} --address {address}", words.join(" "), shell_quote(meta))
}

/// The addresses of the other metadata nodes, by the settings or by the operator's credentials.
fn other_servers(config: &ServerSettings, data: &Path, own_address: &str) -> Vec<String> {
    let mut addresses = config.peers.all();
    if addresses.is_empty()
        && let Ok(credentials) = Credentials::read(data.join(Credentials::FILE))
        && credentials.addresses().len() > 1
    {
        addresses = credentials.addresses().to_vec();
    }
    addresses.retain(|address| address != own_address);
    addresses
}

/// Whether a directory has entries other than the lock file that a failed restore leaves, and those of other
/// programs.
fn has_files(entries: std::fs::ReadDir) -> bool {
    let mut names = entries.flatten().map(|entry| entry.file_name());
    names.any(|name| name != "lock" && !disk::is_foreign(&name.to_string_lossy()))
}

/// The cluster that the configured volumes belong to. Ignores errors, which the chunk server reports when it opens the
/// volumes.
async fn cluster_of_volumes(config: &ServerSettings, data: &Path) -> Option<ClusterId> {
    let paths: Vec<_> = config.chunk.volumes.iter().map(|volume| volume.path.clone()).collect();
    let recorded_cluster =
        KnownVolumes::read(&OsDisk, data).ok().and_then(|known_volumes| known_volumes.cluster);
    let read =
        move || recorded_cluster.or_else(|| paths.iter().find_map(|path| cluster_of_volume(path)));
    timeout(TIMEOUT, spawn_blocking(read)).await.ok()?.ok()?
}

/// The cluster that a volume belongs to.
fn cluster_of_volume(path: &Path) -> Option<ClusterId> {
    let cluster = VolumeIdentity::read(&OsDisk, &path.join("volume.json")).ok()??.cluster?;
    (!is_served_elsewhere(path)).then_some(cluster)
}

/// Whether another process serves a volume. Such a volume was configured by mistake, and its metadata is not lost.
pub fn is_served_elsewhere(path: &Path) -> bool {
    OsDisk.lock(&path.join("lock")).is_err_and(|error| error.kind() == WouldBlock)
}

/// The replica set of the member at `address`, or set 0 if there is no such member.
async fn former_set(config: &ServerSettings, data: &Path, address: &str) -> anyhow::Result<SetId> {
    let client = client_of_members(config, data, address, SETS_TIMEOUT);
    let client = client.context("cannot read the credentials or the cluster secret")?;
    let sets = client.cluster().sets().await?.sets;
    let own = sets.iter().find(|set| set.nodes.iter().any(|node| node.address == address));
    Ok(own.map_or(SetId::FIRST, |set| set.set))
}

/// A client of the other members, whose addresses are in the operator's credentials.
fn client_of_members(
    config: &ServerSettings,
    data: &Path,
    own_address: &str,
    deadline: Duration,
) -> Option<Client> {
    let credentials = Credentials::read(data.join(Credentials::FILE)).ok()?;
    let others: Vec<_> =
        credentials.addresses().iter().filter(|other| *other != own_address).cloned().collect();
    let secret = config.secret.clone().unwrap_or_else(|| data.join("secret"));
    let secret = crate::secret::read(&secret).ok().filter(|_| !others.is_empty())?;
    let client = Client::builder().seeds(others).access_key(secret.access_key());
    client.connector(secret.connector()).deadline(deadline).build().ok()
}
