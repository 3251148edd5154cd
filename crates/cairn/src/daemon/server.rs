//! `cairn server`: every role in one process, over one data directory.

mod takeover;

use super::{
    alerts::Alerts,
    audit_log::DaemonAudit,
    auto_upgrade, copies,
    data_dir::DataDir,
    declared::Declared,
    exporter,
    gateway::{LatestMap, poll_map},
    gateway_tasks::GatewayTasks,
    listen, lost_metadata, meta, operator,
    operator_password::PasswordStorage,
    packing::PackerTask,
    peers,
    process::{self, DaemonProcess},
    reload::VolumeReloader,
    replacement,
    server_files::{apply_declarations, cluster_secret, has_node, reset_master_key_if_ordered},
    stop::StopSignal,
    volumes,
    welcome::ReadyReport,
};
use crate::{
    config::{ServerSettings, reject_minio_data},
    minio::{
        self,
        takeover::{Record, Takeover, reject_unfinished},
    },
    output::Output,
    secret::ShareKeeper,
};
use ::meta::{Node, copies::RunningCopies};
use ::operator::ClientExt;
use anyhow::Context;
use chunk::{ChunkServer, DirectoryConnection};
use client::{Client, Credentials};
use disk::{Disk, OsDisk};
use futures::future::OptionFuture;
use model::{ClusterMap, SetId};
use std::{
    convert::Infallible,
    io::{IsTerminal, stdout},
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use transport::{App, Connect, Health, HttpPool, LocalConnector, OlderCallers};

/// How long startup waits for all volumes to register before it continues without the rest.
const VOLUMES_TIMEOUT: Duration = Duration::from_secs(30);

/// Makes the last checks that must precede the first write, and locks the data directory.
pub fn open_store(
    config: &mut ServerSettings,
    declared: &Declared,
    takeover: Option<&Takeover>,
) -> anyhow::Result<DataDir> {
    if config.listeners.console_key_is_operator {
        config.gateway.operator_pair = Some(declared.operator_pair()?);
    }
    reject_minio_data(&config.data)?;
    if takeover.is_none() {
        reject_unfinished(&config.data)?;
    }
    let data = DataDir::open(&config.data)?;
    // Before the store exists, so that no start can take a partial copy for the whole.
    if let Some(Takeover { records, source: Some(_), .. }) = takeover {
        records.write(&Record::Unfinished { gateway: None, root: None })?;
        config.gateway.end_of_takeover = Some(CancellationToken::new());
    }
    data.restore_private_modes(&["secret", Credentials::FILE]);
    minio::prepare_store(config);
    Ok(data)
}

/// Runs all roles until stopped, then shuts them down gracefully.
pub async fn run(
    mut config: ServerSettings,
    declared: Declared,
    data: DataDir,
    takeover: Option<Takeover>,
    reload: VolumeReloader,
    output: Output,
) -> anyhow::Result<()> {
    data.exit_if_replaced()?;
    let has_started = has_node(&data) || data.path().join(Credentials::FILE).exists();
    if !has_started && config.metadata.join().is_empty() {
        data.check_private_files()?;
    }
    if !has_started {
        minio::mark_store(&config)?;
    }
    let all_peers = config.peers.all();
    let has_peers = !all_peers.is_empty();
    let (listener, address) = listen::bind_server(&config, data.path()).await?;
    let meta_dir = data.path().join("meta");
    let has_node = !has_peers || all_peers.contains(&address) || has_node(&data);
    if has_peers {
        let keys = Box::pin(cluster_secret(&config, &data)).await?.secret.keys();
        let is_lost = Box::pin(lost_metadata::warn_if_lost(&config, data.path(), &address)).await;
        Box::pin(peers::join(&mut config, &address, &meta_dir, &keys, is_lost)).await?;
    }
    Box::pin(lost_metadata::rejoin_if_lost(&mut config, data.path())).await?;
    let created = has_node && !meta_dir.exists();
    let is_new_store = created && config.metadata.join().is_empty();
    if is_new_store {
        // The missing disks may hold the real store, and the first policy depends on them.
        config.local_volumes().iter().try_for_each(|volume| OsDisk.check_mounted(volume))?;
        output.note(&format!("creating a store in {} ...", data.path().display()));
    }
    let secret = Box::pin(cluster_secret(&config, &data)).await?;
    let keys = secret.secret.keys();
    let key = keys.daemon.clone();
    let metrics = process::record_metrics(config.metrics)?;
    let audit = DaemonAudit::open(config.audit.clone())?;
    config.gateway.audit = audit.log.clone();
    let memory = config.gateway.memory.clone();
    let gateway_tasks =
        GatewayTasks::bind(&config.listeners, "--swift-listen", config.gateway.clone()).await?;
    process::watch_memory(memory.clone());

    // Calls from this process to itself bypass the network, whichever of its addresses they use.
    let connector = Arc::new(LocalConnector::new(keys.secret.connector()));
    let shared_connector: Arc<dyn Connect> = connector.clone();
    let older_callers = OlderCallers::new(config.requires_tls);
    let (node, failures) = if has_node {
        let settings = config.metadata.config(meta_dir, address.clone(), vec![address.clone()]);
        let settings = ::meta::Config {
            audit: audit.log.clone(),
            older_callers: older_callers.clone(),
            s3_url: gateway_tasks.s3_link_url(),
            ..settings
        };
        auto_upgrade::copy_before_upgrade(&settings, &config.local_volumes()).await?;
        let seams = meta::seams(shared_connector.clone(), settings.cache_bytes);
        let (node, failures) = Node::open(settings, seams, keys.clone()).await?;
        node.set_awaits_upgrade(node.is_single());
        (Some(node), Some(failures))
    } else {
        tracing::info!(address, "this server is not among its peers, so it holds no metadata");
        (None, None)
    };
    let node = node.as_ref();
    // Other members need this metadata node, even if all disks of its volumes are dead.
    // A restored node is single until they have joined.
    let awaits_members = !created && (has_peers || !config.metadata.join().is_empty());
    let needs_volume = node.is_none_or(|node| node.is_single() && !awaits_members);
    let server = volumes::open(data.path(), &address, &config.chunk, needs_volume).await?;
    if let Some(node) = node {
        let volumes = server.volumes();
        node.check_is_single(volumes.generation(), volumes.all().len()).await?;
    }
    let (share_keeper, shares) =
        Box::pin(ShareKeeper::start(&config, data.path(), secret, &server, node)).await?;
    let copy_settings = copies::settings(&config, &server, shares.clone());
    let copier = node.map(|node| node.start_copies(copy_settings)).transpose()?;

    let own_node = node.map(|_| &address).into_iter();
    let addresses: Vec<_> = own_node.chain(config.metadata.join()).cloned().collect();
    let new_client = || {
        let client = Client::builder().seeds(addresses.clone()).access_key(key.clone());
        client.connector(shared_connector.clone()).build()
    };
    let (packer_client, worker_client) = (new_client()?, new_client()?);
    let alerts = node.map(|node| Alerts::new(node, worker_client.clone(), &config.metadata.alerts));

    let pool = HttpPool::new(shared_connector.clone(), &key);
    let routes = match node.zip(alerts.as_ref()) {
        Some((node, alerts)) => upkeep::routes(node.clone()).add_service(alerts.service()),
        None => Routes::default(),
    };
    let routes = routes.add_service(server.grpc_service(pool.clone()));
    let handler = server.http_handler(keys.capabilities.clone()).with_memory(memory);
    let handler = Arc::new(transport::Relay { handler, pool });
    let started = Arc::new(OnceLock::new());
    let served_gateway = Arc::new(OnceLock::new());
    let latest_map = Arc::new(LatestMap::default());
    let health = health(
        node.cloned(),
        latest_map.clone(),
        server.clone(),
        Arc::downgrade(&served_gateway),
        started.clone(),
    );
    let health = lost_metadata::with_paths(health, &config, data.path(), &server);
    let app = match node {
        Some(node) => {
            let app = App::new(node.gate(), routes, Some(handler), health, None)
                .with_call_memory(crate::config::call_memory())
                .with_warnings(meta::warnings(node));
            exporter::with_node(app, metrics, node, config.metrics)
        }
        None => {
            let log = audit.log.clone();
            App::new(key.clone(), routes, Some(handler), health, Some(metrics))
                .with_warnings(Arc::new(move || Vec::from_iter(log.problem())))
        }
    };
    let app = process::with_tls(app, &keys.secret, older_callers.clone())?;
    connector.add(address.clone(), app.clone());
    let packing = node.map(|node| PackerTask::start(node, packer_client, config.metadata.packer()));
    let stop = StopSignal::draining(config.shutdown_timeout);
    let mut process = DaemonProcess::start(listener, app, stop.clone())?;
    let stop_roles = StopSignal::new();
    let workers = node
        .zip(alerts)
        .map(|(node, alerts)| meta::spawn_workers(node, worker_client, alerts, &stop_roles));
    let directory =
        DirectoryConnection::new(shared_connector.clone(), key.clone(), addresses.clone());
    let directory = directory.with_volumes(server.volumes().clone());
    let directory = Arc::new(directory.with_older_callers(older_callers));
    let client = new_client()?;
    let endpoints = gateway_tasks.endpoints.clone();
    // Volumes register once the node has started, and a new cluster has its voters.
    let may_register = Arc::new(Notify::new());
    let mut heartbeats = volumes::spawn_heartbeats(
        &server,
        &directory,
        may_register.clone().notified_owned(),
        &stop_roles,
    );

    let gateway_handle = parking_lot::Mutex::new(None);
    let watch_cluster = async {
        if let Some(node) = node {
            let other = peers::find_other_cluster(node, &all_peers, &shared_connector, &key).await;
            if let Some(error) = other {
                return error;
            }
            node.removed().await;
            tracing::warn!(
                "this server's metadata node is no longer a member: the server goes on without it, \
                 and serves its volumes and its gateway"
            );
        }
        poll_map(&client, &latest_map).await
    };
    let failure = async {
        tokio::select! {
            error = Box::pin(watch_cluster) => error,
            error = volumes::heartbeat_failure(&mut heartbeats) => error,
            never = reload.serve(&server, &directory) => never,
            never = Box::pin(declared.watch()) => never,
            never = Box::pin(takeover::report(takeover.as_ref(), &client)) => never,
            never = replacement::run(&server, &directory) => never,
            never = Box::pin(share_keeper.run(&client)) => never,
            never = Box::pin(volumes::trial::remove_when_drained(&server, &client)) => never,
            never = Box::pin(volumes::default_policy::follow_disks(node, &config)) => never,
            never = process::watch_links(&client, &address) => never,
        }
    };
    let start = async {
        if let Some(node) = node {
            // The old member is replaced while the node joins. Afterwards, the node and a waiting fourth peer could
            // already have become voters beside the old member.
            let replace = async {
                if has_peers && !is_new_store {
                    peers::replace_old_member(&client, node.id(), &address).await;
                }
                Ok(())
            };
            let join = async { tokio::try_join!(start_node(node, &client), Box::pin(replace)) };
            let is_in_further_set =
                config.metadata.replica_set().is_some_and(|set| set != SetId::FIRST);
            let register = Box::pin(register_while_joining(&client, &may_register));
            tokio::select! {
                joined = Box::pin(join) => {
                    if !node.is_removed() {
                        joined?;
                    }
                }
                () = node.removed() => {}
                never = register, if is_in_further_set => match never {},
            }
        }
        listen::check_moved_port(&client, data.path()).await?;
        let file = data.path().join(Credentials::FILE);
        // A server with credentials has been in a complete cluster, and must start whatever has become of it. A restored
        // cluster begins with one node.
        let is_restored = node.is_some_and(|node| node.restored_at().is_ok_and(|at| at != 0));
        if has_peers && !file.exists() && !is_restored {
            peers::wait_for_voters(&client).await;
        }
        may_register.notify_one();
        let registered = volumes::wait_until_registered(&server, &directory, &address);
        if tokio::time::timeout(VOLUMES_TIMEOUT, registered).await.is_err() {
            tracing::warn!("some volumes have not registered yet: starting without them");
        }
        Box::pin(volumes::default_policy::fit_at_start(node, &config)).await;
        Box::pin(reset_master_key_if_ordered(&config, &data, &keys.secret, &client)).await?;
        shares.report_start().await;
        let public_key = keys.secret.public_key();
        let taken_over = data.path().join(copies::TAKEN_OVER);
        let storage = PasswordStorage::new(&config, &keys.secret);
        if taken_over.exists() {
            // A server with peers gets its credentials below.
            if !has_peers {
                Box::pin(operator::recover(&client, &address, public_key, &storage, &file)).await?;
            }
            std::fs::remove_file(&taken_over)
                .with_context(|| format!("cannot remove {}", taken_over.display()))?;
        }
        let has_file = if has_peers {
            let name = operator::name_at(&address)?;
            let create = async || {
                operator::ensure_own(&client, &name, &all_peers, public_key, &storage, &file).await
            };
            Box::pin(peers::retry("to create this server's credentials", create)).await;
            true
        } else {
            let console_url = gateway_tasks.console_link_url();
            operator::ensure_exists(&client, &address, public_key, console_url, &storage, &file)
                .await?
        };
        Box::pin(storage.protect(&client, &config, &file)).await;
        // A server that has joined with a token gets no credentials.
        if !has_file && config.metadata.join().is_empty() {
            crate::credentials::log_replacement(&file, &config, &address);
        }
        operator::save_urls(gateway_tasks.console_link_url(), gateway_tasks.s3_link_url(), &file);
        let apply = async |is_new| declared.apply(&client, &keys, &config.gateway, is_new).await;
        let to_take_over =
            takeover.as_ref().and_then(|it| Some((&it.records, it.source.as_ref()?)));
        match to_take_over {
            Some(_) => Box::pin(declared.apply_key(&client, &keys, &config.gateway)).await?,
            None => Box::pin(apply_declarations(&data, is_new_store, apply)).await?,
        }
        OptionFuture::from(node.map(Node::await_first_copies)).await;
        // Fetch the map after the upgrade: the gateway's client takes the inline size limit from it.
        let map = client.cluster().map().await;
        let seams = match node.filter(|node| !node.is_removed()) {
            // The system clock is also the clock of this process's metadata node.
            Some(_) => gateway::GatewayEnv::system(),
            None => gateway::GatewayEnv::with_cluster_time(&client),
        };
        if !gateway_tasks.is_disabled() {
            let gateway = gateway_tasks.gateway(client.clone(), &keys, seams.clone());
            gateway.wait_for_level().await;
            served_gateway.get_or_init(|| gateway.clone());
            *gateway_handle.lock() = Some(gateway_tasks.start(&gateway, &stop));
        }
        if let Some((records, source)) = to_take_over {
            let settings = gateway::Config {
                tls: None,
                end_of_takeover: None,
                has_access_log: false,
                ..config.gateway.clone()
            };
            let own = gateway::Gateway::new(settings, client.clone(), keys.gateway.clone(), seams);
            Box::pin(takeover::run(records, source, &client, own, config.secret.is_some())).await?;
            // The imported store is not new: no declaration may undo one of MinIO's restrictions.
            Box::pin(apply(false)).await?;
            config.gateway.end_of_takeover.iter().for_each(CancellationToken::cancel);
        }
        let mut ready = ReadyReport::new("server", address.clone(), data.path().to_path_buf());
        ready.declared_key = Box::pin(declared.working_access_key(&client)).await;
        ready.key_variables = declared.key_variables;
        ready.has_s3_key = endpoints.s3.is_some()
            && !has_peers
            && !storage.is_on_data_disk
            && operator::ensure_s3_key(&client, &file).await;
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
        audit.start_uploads(&client);
        started.get_or_init(|| ());
        ready.print(output).context("cannot write to standard output")?;
        if has_peers {
            Box::pin(peers::replace_old_volumes(&client, &server)).await;
        }
        match node {
            Some(node) => operator::track_members(node, &address, &file).await,
            None => Ok(()),
        }
    };
    let fatal_error = async { Some(meta::wait_for_fatal_error(failures?, is_fatal).await) };
    let outcome = tokio::select! {
        outcome = process.run(Box::pin(start), failure) => outcome,
        Some(error) = fatal_error => {
            // If the system disk has just died, the page cache may still have its last changes. But the listeners serve
            // meanwhile, which outdated metadata must not.
            let is_outdated = matches!(
                error.downcast_ref(),
                Some(::meta::Error::Quarantined { .. } | ::meta::Error::Superseded { .. })
            );
            OptionFuture::from(copier.filter(|_| !is_outdated).map(RunningCopies::finish)).await;
            return Err(error);
        }
    };
    if let Some(serving) = gateway_handle.lock().take() {
        process.add_listeners(serving);
    }
    OptionFuture::from(node.map(Node::resign)).await;
    // In a cluster, stop the heartbeats first, so that other servers learn immediately that these volumes are going
    // down. A single server keeps its volumes up for its last requests.
    if !node.is_some_and(Node::is_single) {
        stop_roles.trigger();
    }
    let closed = process
        .shutdown(async {
            stop_roles.trigger();
            OptionFuture::from(packing.map(PackerTask::shutdown)).await;
            volumes::join_heartbeats(heartbeats).await;
            OptionFuture::from(workers).await;
            OptionFuture::from(copier.map(RunningCopies::finish)).await;
            server.close().await;
            OptionFuture::from(node.map(Node::close)).await;
        })
        .await;
    audit.close(None).await;
    outcome.and(closed)
}

/// A server outlives the membership of its node, because its volumes may take days to drain.
fn is_fatal(error: &::meta::Error) -> bool {
    !matches!(error, ::meta::Error::Removed { .. })
}

/// Returns once the metadata node is ready.
async fn start_node(node: &Node, client: &Client) -> anyhow::Result<()> {
    node.set_delays_commits(node.is_bootstrapping());
    node.bootstrap().await?;
    meta::wait_until_ready(node.clone()).await;
    // With several nodes, an operator upgrades the feature level once all of them run this release.
    if node.is_single() {
        match auto_upgrade::upgrade(client).await {
            Err(error @ client::Error::Conflict(_)) => tracing::warn!(
                "the store keeps its feature level: {error}; then run `cairn cluster upgrade`"
            ),
            upgraded => {
                upgraded.context("cannot upgrade the store to this release's feature level")?
            }
        }
    }
    node.set_delays_commits(false);
    node.set_awaits_upgrade(false);
    Ok(())
}

/// Lets the volumes register before their server's node has joined. No further replica set forms during a recovery, and
/// the recovery needs these volumes. A cluster that has volumes is no longer new.
async fn register_while_joining(client: &Client, may_register: &Notify) -> Infallible {
    let has_volumes = async || {
        anyhow::ensure!(!client.cluster().map().await?.volumes.is_empty(), "it has no volumes yet");
        Ok(())
    };
    peers::retry("for the cluster", has_volumes).await;
    may_register.notify_one();
    std::future::pending().await
}

/// A warning if the default policy needs more volumes than exist.
fn policy_width_warning(map: &ClusterMap) -> Option<String> {
    let policy = map.policy(&map.default_policy).ok()?;
    let volume_count = map.pool_of(&policy.name).iter().filter(|v| v.exists()).count();
    let (name, width) = (&policy.name, policy.method.width());
    (width > volume_count).then(|| {
        format!(
            "the default policy {name} needs {width} volumes, but the cluster has {volume_count}: \
             add volumes, or choose another default with `cairn storage-policy set POLICY --default`"
        )
    })
}

fn volume_paths(server: &ChunkServer) -> Vec<PathBuf> {
    server.volumes().all().iter().map(|v| v.path().to_path_buf()).collect()
}

/// The readiness check: the metadata node, or without one the cluster, and the chunk server must be ready, and the APIs
/// must be served.
fn health(
    node: Option<Node>,
    latest_map: Arc<LatestMap>,
    server: ChunkServer,
    gateway: std::sync::Weak<OnceLock<gateway::Gateway>>,
    started: Arc<OnceLock<()>>,
) -> Health {
    Arc::new(move || {
        match node.as_ref().filter(|node| !node.is_removed()) {
            Some(node) => node.ready()?,
            None if latest_map.lock().is_some() => {}
            None => return Err("the metadata nodes are not responding".to_owned()),
        }
        server.health()?;
        if let Some(gateway) = gateway.upgrade().as_deref().and_then(OnceLock::get) {
            gateway.check_own_faults()?;
        }
        started.get().copied().ok_or_else(|| "the server is starting; see its log".to_owned())
    })
}
