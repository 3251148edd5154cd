//! `cairn server`: every role in one process, over one data directory.

use super::{
    auto_upgrade,
    data_dir::DataDir,
    gateway_tasks::GatewayTasks,
    listen, lost_metadata, meta, operator,
    packing::PackerTask,
    process::{self, DaemonProcess},
    reload::VolumeReloader,
    replacement,
    stop::StopSignal,
    volumes,
    welcome::ReadyReport,
};
use crate::{config::ServerSettings, output::Output};
use ::meta::{Node, Services};
use anyhow::Context;
use chunk::{ChunkServer, DirectoryConnection};
use client::{Client, Credentials};
use model::ClusterMap;
use std::{
    io::{IsTerminal, stdout},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};
use tokio::sync::Notify;
use transport::{App, Connect, Health, HttpPool, LocalConnector, Secret};

/// How long startup waits for all volumes to register before it continues without the rest.
const VOLUMES_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs all roles until stopped, then shuts them down gracefully.
pub async fn run(
    mut config: ServerSettings,
    reload: VolumeReloader,
    output: Output,
) -> anyhow::Result<()> {
    let data = DataDir::open(&config.data)?;
    Box::pin(lost_metadata::rejoin_if_lost(&mut config, data.path())).await?;
    let created = !data.path().join("meta").exists();
    if created && config.metadata.join().is_empty() {
        output.note(&format!("creating a store in {} ...", data.path().display()));
    }
    let (secret, has_node) =
        (data.path().join("secret"), data.path().join("meta/node.json").exists());
    if config.metadata.join().is_empty() && has_node && !secret.exists() {
        tracing::warn!(
            "{} is missing, so a new secret is created. Existing access keys, encrypted \
             objects and other servers need the old secret: if you have a copy, stop this \
             server and put the copy there",
            secret.display()
        );
    }
    // A node that joins must not create a secret of its own.
    let keys = match config.metadata.join() {
        [] => data.secret()?,
        _ => Secret::read(&secret).context("a server that joins needs the cluster's secret")?,
    }
    .keys();
    let key = keys.daemon.clone();
    let (listener, address) = listen::bind(&config.address, "--listen").await?;
    let memory = config.gateway.memory.clone();
    let gateway_tasks =
        GatewayTasks::bind(&config.listeners, "--swift-listen", config.gateway).await?;
    let metrics = process::record_metrics()?;
    process::watch_memory(memory.clone());

    // Calls from this process to itself bypass the network, whichever of its addresses they use.
    let connector = Arc::new(LocalConnector::new(config.tls.connector(&keys.secret)));
    let shared_connector: Arc<dyn Connect> = connector.clone();
    let addresses = vec![address.clone()];
    let settings =
        config.metadata.config(data.path().join("meta"), address.clone(), addresses.clone());
    auto_upgrade::copy_before_upgrade(&settings).await?;
    let seams = meta::seams(shared_connector.clone(), settings.cache_bytes);
    let (node, failures) = Node::open(settings, seams, keys.clone()).await?;
    node.set_awaits_upgrade(node.is_bootstrapping() || node.is_single());
    // Other members need this metadata node, even if all disks of its volumes are dead.
    let server = volumes::open(data.path(), &address, &config.chunk, node.is_single()).await?;

    let pool = HttpPool::new(shared_connector.clone(), &key);
    let routes = Services::routes(node.clone()).add_service(server.grpc_service(pool));
    let handler = Arc::new(server.http_handler(keys.capabilities.clone()).with_memory(memory));
    let app = App::new(node.gate(), routes, Some(handler), health(&node, &server), Some(metrics))
        .with_warnings(meta::warnings(&node));
    let app = process::with_tls(app, &keys.secret, config.tls)?;
    connector.add(address.clone(), app.clone());
    let addresses = [&addresses, config.metadata.join()].concat();
    let new_client = || {
        let client = Client::builder().seeds(addresses.clone()).access_key(key.clone());
        client.connector(shared_connector.clone()).build()
    };
    let packing = PackerTask::start(&node, new_client()?, config.metadata.packer());
    let stop = StopSignal::draining(config.shutdown_timeout);
    let mut process = DaemonProcess::start(listener, app, stop.clone())?;
    let stop_roles = StopSignal::new();
    let workers = meta::spawn_workers(&node, new_client()?, &stop_roles);
    let directory =
        DirectoryConnection::new(shared_connector.clone(), key.clone(), addresses.clone());
    let directory = Arc::new(directory.with_volumes(server.volumes().clone()));
    let client = new_client()?;
    let endpoints = gateway_tasks.endpoints.clone();
    // Volumes register after the upgrade: a new cluster is at feature level 1, which does not record a volume's disk.
    let upgraded = Arc::new(Notify::new());
    let mut heartbeats = volumes::spawn_heartbeats(
        &server,
        &directory,
        upgraded.clone().notified_owned(),
        &stop_roles,
    );

    let gateway_handle = parking_lot::Mutex::new(None);
    let failure = async {
        tokio::select! {
            error = volumes::heartbeat_failure(&mut heartbeats) => error,
            never = reload.serve(&server, &directory) => never,
            never = replacement::run(&server, &directory) => never,
        }
    };
    let start = async {
        node.bootstrap().await?;
        meta::wait_until_ready(node.clone()).await;
        // With several nodes, an operator upgrades the feature level once all of them run this release.
        if node.is_single() {
            auto_upgrade::upgrade(&client)
                .await
                .context("cannot upgrade the store to this release's feature level")?;
        }
        node.set_awaits_upgrade(false);
        upgraded.notify_one();
        let registered = volumes::wait_until_registered(&server, &directory, &address);
        if tokio::time::timeout(VOLUMES_TIMEOUT, registered).await.is_err() {
            tracing::warn!("some volumes have not registered yet: starting without them");
        }
        let file = data.path().join(Credentials::FILE);
        let public_key = config.tls.public_key(&keys.secret);
        let has_file = operator::ensure_exists(&client, &address, public_key, &file).await?;
        // Fetch the map after the upgrade: the gateway's client takes the inline size limit from it.
        let map = client.cluster().map().await;
        // The gateway uses the system clock, which is also the clock of this process's metadata node.
        let seams = gateway::GatewayEnv::system();
        if !gateway_tasks.is_disabled() {
            let gateway = gateway_tasks.gateway(client.clone(), &keys, seams);
            gateway.wait_for_level().await;
            *gateway_handle.lock() = Some(gateway_tasks.start(&gateway, &stop));
        }
        let mut ready = ReadyReport::new("server", address.clone(), data.path().to_path_buf());
        ready.has_s3_key = endpoints.s3.is_some() && operator::ensure_s3_key(&client, &file).await;
        // Print the login URL only to a terminal: others may read a journal or a file.
        if let Some(url) =
            endpoints.console.as_ref().filter(|_| !output.json && stdout().is_terminal())
        {
            ready.link = operator::login_url(&client, url, &file).await;
        }
        ready.credentials = has_file.then(|| file.clone());
        ready.volumes = volume_paths(&server);
        if let Ok(map) = map {
            if let Some(warning) = policy_width_warning(&map) {
                tracing::warn!("{warning}");
            }
            ready.default_policy = Some(map.default_policy.to_string());
        }
        ready.created = Some(created);
        ready.endpoints = endpoints;
        ready.print(output).context("cannot write to standard output")?;
        operator::track_members(&node, &address, &file).await
    };
    let outcome = tokio::select! {
        outcome = process.run(start, failure) => outcome,
        error = meta::wait_for_fatal_error(failures) => return Err(error),
    };
    if let Some(serving) = gateway_handle.lock().take() {
        process.add_listeners(serving);
    }
    // In a cluster, stop the heartbeats first, so that other servers learn immediately that these volumes are going
    // down. A single server keeps its volumes up for its last requests.
    if !node.is_single() {
        stop_roles.trigger();
    }
    process
        .shutdown(async {
            stop_roles.trigger();
            packing.shutdown().await;
            volumes::join_heartbeats(heartbeats).await;
            let _ = workers.await;
            server.close().await;
            node.close().await;
        })
        .await;
    outcome
}

/// A warning if the default policy needs more volumes than exist.
fn policy_width_warning(map: &ClusterMap) -> Option<String> {
    let policy = map.policy(&map.default_policy).ok()?;
    let volume_count = map.pool_of(&policy.name).iter().filter(|v| v.exists()).count();
    let (name, width) = (&policy.name, policy.method.width());
    (width > volume_count).then(|| {
        format!(
            "the default policy {name} needs {width} volumes, but the cluster has {volume_count}: \
             add volumes, or choose another default with `cairn policy set`"
        )
    })
}

fn volume_paths(server: &ChunkServer) -> Vec<PathBuf> {
    server.volumes().all().iter().map(|v| v.path().to_path_buf()).collect()
}

/// The readiness check: both the metadata node and the chunk server must be ready.
fn health(node: &Node, server: &ChunkServer) -> Health {
    let (node, server) = (node.clone(), server.clone());
    Arc::new(move || node.ready().and_then(|()| server.health()))
}
