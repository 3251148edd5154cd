//! `cairn server`: every role in one process, over one data directory.

use super::{
    data_dir::DataDir,
    front::Front,
    listen, meta, operator,
    packing::Packing,
    process::{self, Process},
    raise,
    reload::Reload,
    stop::Stop,
    volumes,
    welcome::Ready,
};
use crate::{config::Server, output::Output};
use ::meta::{Node, Services};
use anyhow::Context;
use chunk::{ChunkServer, Directory};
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

/// How long the start waits for every volume before it goes on with those there are.
const VOLUMES_WAIT: Duration = Duration::from_secs(30);

/// Builds all roles, serves them until told to end, and ends them in order.
pub async fn run(config: Server, reload: Reload, output: Output) -> anyhow::Result<()> {
    let data = DataDir::open(&config.data)?;
    let created = !data.path().join("meta").exists();
    if created {
        output.note(&format!("creating a store in {} ...", data.path().display()));
    }
    // A node that joins must not make a secret of its own.
    let keys = match config.metadata.join() {
        [] => data.secret()?,
        _ => Secret::read(&data.path().join("secret"))
            .context("a server that joins needs the cluster's secret")?,
    }
    .keys();
    let key = keys.daemon.clone();
    let (listener, address) = listen::bind(&config.address, "--listen").await?;
    let front = Front::bind(&config.listeners, "--swift-listen", config.gateway).await?;
    let metrics = process::record_metrics()?;

    // Calls of this process to itself cross no socket, whichever of its addresses they name.
    let connector = Arc::new(LocalConnector::new(config.tls.connector(&keys.secret)));
    let shared: Arc<dyn Connect> = connector.clone();
    let addresses = vec![address.clone()];
    let settings =
        config.metadata.config(data.path().join("meta"), address.clone(), addresses.clone());
    raise::keep_earlier(&settings).await?;
    let seams = meta::seams(shared.clone(), settings.cache_bytes);
    let (node, failures) = Node::open(settings, seams, keys.clone()).await?;
    let server = volumes::open(data.path(), &address, &config.volumes, config.reserve).await?;

    let pool = HttpPool::new(shared.clone(), &key);
    let routes = Services::routes(node.clone()).add_service(server.grpc_service(pool));
    let handler = Arc::new(server.http_handler(keys.capabilities.clone()));
    let app = App::new(node.gate(), routes, Some(handler), health(&node, &server), Some(metrics))
        .with_warnings(meta::warnings(&node));
    let app = process::secured(app, &keys.secret, config.tls)?;
    connector.add(address.clone(), app.clone());
    let addresses = [&addresses, config.metadata.join()].concat();
    let new_client = || {
        let client = Client::builder().seeds(addresses.clone()).access_key(key.clone());
        client.connector(shared.clone()).build()
    };
    let packing = Packing::start(&node, new_client()?, config.metadata.packer());
    let stop = Stop::new();
    let mut process = Process::start(listener, app, stop.clone())?;
    let work = meta::work(&node, new_client()?, &stop);
    let directory = Directory::new(shared.clone(), key.clone(), addresses.clone());
    let directory = Arc::new(directory.serving(server.volumes().clone()));
    let client = new_client()?;
    let endpoints = front.endpoints.clone();
    // Volumes register after the raise: a new store is at level 1, which does not record their disks.
    let raised = Arc::new(Notify::new());
    let mut heartbeats =
        volumes::keep_known(&server, &directory, raised.clone().notified_owned(), &stop);

    let fronts = parking_lot::Mutex::new(None);
    let failed = async {
        tokio::select! {
            error = volumes::refused(&mut heartbeats) => error,
            never = reload.serve(&server, &directory, &config.volumes) => never,
        }
    };
    let start = async {
        node.found().await?;
        meta::wait_until_ready(node.clone()).await;
        // Among several, an operator raises the level once all run this release.
        if node.is_single() {
            raise::raise(&client)
                .await
                .context("the store cannot be raised to this release's level")?;
        }
        raised.notify_one();
        let known = volumes::wait_until_known(&server, &directory, &address);
        if tokio::time::timeout(VOLUMES_WAIT, known).await.is_err() {
            tracing::warn!("not every volume is registered: the store serves without it");
        }
        let file = data.path().join(Credentials::FILE);
        let public_key = config.tls.public_key(&keys.secret);
        let has_file = operator::settle(&client, &address, public_key, &file).await?;
        // After the raise: the map tells the gateway's client the limit of small contents.
        let map = client.cluster().map().await;
        // The clock of the only metadata node is this machine's.
        let seams = gateway::Seams::of_the_system();
        if !front.is_off() {
            let gateway = front.gateway(client.clone(), &keys, seams);
            gateway.wait_for_level().await;
            *fronts.lock() = Some(front.start(&gateway, &stop));
        }
        let mut ready = Ready::new("server", address.clone(), data.path().to_path_buf());
        ready.has_s3_key = endpoints.s3.is_some() && operator::settle_s3_key(&client, &file).await;
        // Others may read a journal or a file.
        if let Some(url) =
            endpoints.console.as_ref().filter(|_| !output.json && stdout().is_terminal())
        {
            ready.link = operator::link(&client, url, &file).await;
        }
        ready.credentials = has_file.then_some(file);
        ready.volumes = paths(&server);
        if let Ok(map) = map {
            if let Some(why) = too_wide(&map) {
                tracing::warn!("{why}");
            }
            ready.default_policy = Some(map.default_policy.to_string());
        }
        ready.created = Some(created);
        ready.endpoints = endpoints;
        ready.say(output).context("standard output is gone")
    };
    let outcome = tokio::select! {
        outcome = process.run(start, failed) => outcome,
        error = meta::fatal(failures) => return Err(error),
    };
    let serving = fronts.lock().take();
    process
        .end(async {
            if let Some(serving) = serving {
                let _ = serving.await;
            }
            packing.end().await;
            volumes::forget(heartbeats).await;
            let _ = work.await;
            server.close().await;
            node.close().await;
        })
        .await;
    outcome
}

/// Why objects are not kept as the default policy says.
fn too_wide(map: &ClusterMap) -> Option<String> {
    let policy = map.policy(&map.default_policy).ok()?;
    let exist = map.pool_of(&policy.name).iter().filter(|v| v.exists()).count();
    let (name, width) = (&policy.name, policy.method.width());
    (width > exist).then(|| {
        format!(
            "the default policy {name} needs {width} volumes, and there are {exist}: add volumes, \
             or make another the default with `cairn policy set`"
        )
    })
}

fn paths(server: &ChunkServer) -> Vec<PathBuf> {
    server.volumes().all().iter().map(|v| v.path().to_path_buf()).collect()
}

/// Both roles must be able to do their work.
fn health(node: &Node, server: &ChunkServer) -> Health {
    let (node, server) = (node.clone(), server.clone());
    Arc::new(move || node.ready().and_then(|()| server.health()))
}
