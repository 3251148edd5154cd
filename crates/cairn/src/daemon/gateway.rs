//! `cairn gateway`.

use super::{
    audit_log::DaemonAudit,
    declared::Declared,
    gateway_tasks::GatewayTasks,
    listen,
    process::{self, DaemonProcess},
    stop::StopSignal,
    welcome::ReadyReport,
};
use crate::{config::GatewaySettings, failure::usage, output::Output};
use anyhow::Context;
use client::Client;
use gateway::GatewayEnv;
use model::ClusterMap;
use operator::ClientExt;
use parking_lot::Mutex;
use std::{
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::time::Instant;
use transport::{App, Health, OlderCallers, Warnings};

/// The timeout and the interval of the gateway's requests for the cluster map.
const MAP_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// How long a gateway keeps its map without a response from the leader, while the metadata nodes are within reach.
const BUSY_LEADER_TIME: Duration = Duration::from_secs(diagnosis::STALL_SECONDS as u64);

/// The retry interval while waiting for the cluster at startup.
const STARTUP_RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The cluster map from the last poll; `None` if the metadata nodes do not respond.
pub type LatestMap = Mutex<Option<Arc<ClusterMap>>>;

/// Runs a gateway until it is stopped.
pub async fn run(
    mut config: GatewaySettings,
    declared: Declared,
    output: Output,
) -> anyhow::Result<()> {
    if config.listeners.console_key_is_operator {
        config.gateway.operator_pair = Some(declared.operator_pair()?);
    }
    let keys = crate::secret::read(&config.secret)?.keys();
    let (admin, admin_address) = listen::bind(&config.admin, "--admin-listen").await?;
    let metrics = process::record_metrics(config.metrics)?;
    let audit = DaemonAudit::open(config.audit)?;
    config.gateway.audit = audit.log.clone();
    let memory = config.gateway.memory.clone();
    let listeners =
        GatewayTasks::bind(&config.listeners, "--listen", config.gateway.clone()).await?;
    if listeners.is_disabled() {
        return Err(usage!("all APIs of the gateway are disabled: set --listen or --s3-listen"));
    }
    process::watch_memory(memory);
    let connector = keys.secret.connector();
    let meta = config.meta.join(",");
    let client = Client::builder()
        .seeds(config.meta)
        .access_key(keys.daemon.clone())
        .connector(connector)
        .build()?;

    let seams = GatewayEnv::with_cluster_time(&client);
    let gateway = listeners.gateway(client.clone(), &keys, seams);
    let latest_map = Arc::new(LatestMap::default());
    let started = Arc::new(OnceLock::new());
    let health: Health = {
        let (latest_map, gateway, started) = (latest_map.clone(), gateway.clone(), started.clone());
        Arc::new(move || match &*latest_map.lock() {
            Some(_) => {
                gateway.ready().map_err(|reason| reason.to_string())?;
                gateway.check_own_faults()?;
                started.get().copied().ok_or_else(|| "the gateway is starting".to_owned())
            }
            None => Err("the metadata nodes are not responding".to_owned()),
        })
    };
    let warnings: Warnings = {
        let (latest_map, audit) = (latest_map.clone(), audit.log.clone());
        Arc::new(move || {
            let map = latest_map.lock().clone();
            let problems = map.map(|map| diagnosis::write_problems(&map)).unwrap_or_default();
            problems.iter().map(diagnosis::Finding::text).chain(audit.problem()).collect()
        })
    };
    let routes = tonic::service::Routes::default();
    let app =
        App::new(keys.daemon.clone(), routes, None, health, Some(metrics)).with_warnings(warnings);
    let app = process::with_tls(app, &keys.secret, OlderCallers::refused())?;
    let stop = StopSignal::draining(config.shutdown_timeout);
    let mut process = DaemonProcess::start(admin, app, stop.clone())?;
    let endpoints = listeners.endpoints.clone();
    let name = format!("gateway {}", listeners.name());
    process.add_listeners(listeners.start(&gateway, &stop));
    let start = async {
        let map = loop {
            match tokio::time::timeout(MAP_POLL_INTERVAL, client.cluster().map()).await {
                Ok(Ok(map)) => break map,
                Ok(Err(error @ client::Error::Denied(_))) => {
                    return Err(anyhow::Error::new(error)
                        .context("the cluster rejected this gateway's secret"));
                }
                Ok(Err(error)) => tracing::warn!(%error, "waiting for the cluster to respond"),
                Err(_) => tracing::warn!(
                    meta,
                    "no metadata node is responding yet: check that they are running at \
                     these addresses"
                ),
            }
            tokio::time::sleep(STARTUP_RETRY_INTERVAL).await;
        };
        *latest_map.lock() = Some(map);
        gateway.wait_for_level().await;
        Box::pin(declared.apply(&client, &keys, &config.gateway, false)).await?;
        audit.start_uploads(&client);
        started.get_or_init(|| ());
        gateway.register_as_separate();
        let mut ready = ReadyReport::new("gateway", admin_address, PathBuf::new());
        ready.declared_key = Box::pin(declared.working_access_key(&client)).await;
        ready.endpoints = endpoints;
        ready.print(output).context("cannot write to standard output")
    };
    let failure = async {
        tokio::select! {
            never = process::watch_links(&client, &name) => never,
            never = poll_map(&client, &latest_map) => never,
            never = Box::pin(declared.watch()) => never,
        }
    };
    let outcome = process.run(start, failure).await;
    let closed = process.shutdown(async {}).await;
    audit.close(Some(&client)).await;
    outcome.and(closed)
}

/// Polls the metadata nodes for the cluster map; never returns.
pub async fn poll_map(client: &Client, latest_map: &LatestMap) -> anyhow::Error {
    let cluster = client.cluster();
    let mut answered_at = Instant::now();
    loop {
        let response = tokio::time::timeout(MAP_POLL_INTERVAL, cluster.map()).await;
        // A busy leader is late for all gateways at once, which must not empty a load balancer.
        let may_be_busy = answered_at.elapsed() < BUSY_LEADER_TIME && cluster.reaches_majorities();
        if let Ok(Ok(map)) = response {
            answered_at = Instant::now();
            *latest_map.lock() = Some(map);
        } else if !may_be_busy {
            *latest_map.lock() = None;
        }
        tokio::time::sleep(MAP_POLL_INTERVAL).await;
    }
}
