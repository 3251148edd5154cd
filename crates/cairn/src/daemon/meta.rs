//! `cairn meta`: a metadata node.

use super::{
    alerts::Alerts,
    audit_log::DaemonAudit,
    backups,
    data_dir::DataDir,
    exporter, health, listen,
    packing::PackerTask,
    peers::further_set_exists,
    process::{self, DaemonProcess},
    stop::StopSignal,
    welcome::ReadyReport,
};
use crate::{config::MetaSettings, failure::usage, output::Output};
use anyhow::Context;
use client::Client;
use disk::OsDisk;
use meta::{FjallStores, Node, Seams};
use model::SetId;
use std::{
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::{sync::mpsc::UnboundedReceiver, task::JoinHandle};
use transport::{App, Connect, Health, Keys, OlderCallers, Warnings};

/// The interval of readiness checks at startup.
pub const READY_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// How long uploads to a new cluster wait for volumes to register. A command's default timeout is longer, so the user
/// still gets the error that a policy needs more volumes.
const FIRST_VOLUMES_TIMEOUT: Duration = Duration::from_secs(7);

/// Runs the node until it is stopped, then shuts it down gracefully.
pub async fn run(mut config: MetaSettings, output: Output) -> anyhow::Result<()> {
    let data = DataDir::open(&config.data)?;
    data.exit_if_replaced()?;
    let keys = crate::secret::read(&config.secret)?.keys();
    let (listener, address) = listen::bind(&config.address, "--listen").await?;
    let peers = Box::pin(founding_peers(&mut config, &address, &keys)).await?;
    let connector = keys.secret.connector();
    let client = Client::builder()
        .seeds(peers.clone())
        .seeds(config.metadata.join())
        .access_key(keys.daemon.clone());
    let client = client.connector(connector.clone()).build()?;
    let metrics = process::record_metrics(config.metrics)?;

    let settings = config.metadata.config(data.path().to_path_buf(), address.clone(), peers);
    let audit = DaemonAudit::open(config.audit)?;
    let older_callers = OlderCallers::new(config.requires_tls);
    let settings =
        meta::Config { audit: audit.log.clone(), older_callers: older_callers.clone(), ..settings };
    let seams = seams(connector, settings.cache_bytes);
    let (node, failures) = Node::open(settings, seams, keys.clone()).await?;
    node.check_is_single(proto::v1::Era::default(), 0).await?;
    node.set_awaits_volumes(node.is_bootstrapping());
    let packing = PackerTask::start(&node, client.clone(), config.metadata.packer());

    let alerts = Alerts::new(&node, client.clone(), &config.metadata.alerts);
    let routes = upkeep::routes(node.clone()).add_service(alerts.service());
    let app = App::new(node.gate(), routes, None, health(&node), None)
        .with_call_memory(crate::config::call_memory())
        .with_warnings(warnings(&node));
    let app = exporter::with_node(app, metrics, &node, config.metrics);
    let app = process::with_tls(app, &keys.secret, older_callers)?;
    let stop = StopSignal::draining(config.shutdown_timeout);
    let mut process = DaemonProcess::start(listener, app, stop.clone())?;
    let workers = spawn_workers(&node, client.clone(), alerts, &stop);

    let start = async {
        node.bootstrap().await?;
        wait_until_ready(node.clone()).await;
        let ready = ReadyReport::new("meta", address.clone(), data.path().to_path_buf());
        ready.print(output).context("cannot write to standard output")?;
        tokio::time::sleep(FIRST_VOLUMES_TIMEOUT).await;
        node.set_awaits_volumes(false);
        audit.start_uploads(&client);
        Ok(())
    };
    let outcome = tokio::select! {
        outcome = process.run(start, process::watch_links(&client, &address)) => outcome,
        error = wait_for_fatal_error(failures, |_| true) => return Err(error),
    };
    node.resign().await;
    let closed = process
        .shutdown(async {
            packing.shutdown().await;
            let _ = workers.await;
            node.close().await;
        })
        .await;
    audit.close(None).await;
    outcome.and(closed)
}

/// Runs the node's workers, the backups and the checks of health until stopped, or until the node is no longer a member.
pub fn spawn_workers(
    node: &Node,
    client: Client,
    alerts: Arc<Alerts>,
    stop: &StopSignal,
) -> JoinHandle<()> {
    let (node, stopped) = (node.clone(), stop.wait());
    let (observations, latest) = tokio::sync::watch::channel(None);
    tokio::spawn(async move {
        tokio::select! {
            () = upkeep::run(&node, stopped) => {}
            () = node.removed() => {}
            () = Box::pin(alerts.run(latest)) => {}
            () = Box::pin(health::run(node.clone(), client.clone(), observations)) => {}
            () = Box::pin(backups::run(node.clone(), client)) => {}
        }
    })
}

/// The peers with which this node would create the cluster. Makes the node join instead if the node is listed in a
/// further replica set, or if such a set already exists.
async fn founding_peers(
    config: &mut MetaSettings,
    address: &str,
    keys: &Keys,
) -> anyhow::Result<Vec<String>> {
    let peers = &config.peers;
    let Some(set) = peers.set_of(address).filter(|_| peers.has_sets()) else {
        return validate_peers(peers.all(), address);
    };
    config.metadata.assign_set(set)?;
    let connector = keys.secret.connector();
    let is_new = meta::is_new(&OsDisk, &config.data);
    let must_join = set != SetId::FIRST
        || (is_new && further_set_exists(peers, &connector, &keys.daemon).await);
    if !must_join {
        return Ok(peers.first_set().to_vec());
    }
    if config.metadata.join().is_empty() {
        config.metadata.set_join(peers.join_addresses(address));
    }
    Ok(vec![address.to_owned()])
}

/// Validates the peers, which must include this node.
fn validate_peers(peers: Vec<String>, address: &str) -> anyhow::Result<Vec<String>> {
    if peers.is_empty() {
        return Ok(vec![address.to_owned()]);
    }
    if let Some(duplicate) = (1..peers.len()).find(|n| peers[..*n].contains(&peers[*n])) {
        return Err(usage!("the peer {} is given twice", peers[duplicate]));
    }
    if !peers.iter().any(|peer| peer == address) {
        return Err(usage!(
            "this node's address {address} is not among its peers {}; set --advertise to the \
             address that the peers use for it",
            peers.join(",")
        ));
    }
    Ok(peers)
}

/// A metadata node's real dependencies: disk, network, clock, randomness and key-value stores.
pub fn seams(connector: Arc<dyn Connect>, cache_bytes: u64) -> Seams {
    let micros =
        || SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_micros() as u64);
    Seams {
        disk: Arc::new(OsDisk),
        connector,
        clock: Arc::new(micros),
        random: Arc::new(|buffer: &mut [u8]| rand::fill(buffer)),
        stores: Arc::new(FjallStores { cache_bytes }),
    }
}

/// The node's readiness check.
pub fn health(node: &Node) -> Health {
    let node = node.clone();
    Arc::new(move || node.ready())
}

/// Cluster-wide problems, which do not affect this node's readiness.
pub fn warnings(node: &Node) -> Warnings {
    let node = node.clone();
    Arc::new(move || node.problems())
}

/// Waits until the node is ready.
pub async fn wait_until_ready(node: Node) {
    while node.ready().is_err() {
        tokio::time::sleep(READY_POLL_INTERVAL).await;
    }
}

/// Waits for a fatal error of the node. The process must then exit immediately, without a graceful shutdown,
/// because its responses and writes can no longer be trusted.
pub async fn wait_for_fatal_error(
    mut failures: UnboundedReceiver<meta::Error>,
    is_fatal: fn(&meta::Error) -> bool,
) -> anyhow::Error {
    let error = loop {
        match failures.recv().await {
            Some(error) if is_fatal(&error) => break anyhow::Error::new(error),
            Some(_) => {}
            None => return std::future::pending().await,
        }
    };
    tracing::error!(error = format!("{error:#}"), "the metadata node has failed");
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_one_of_its_peers() {
        let given = vec!["a:1".to_owned(), "b:1".to_owned()];
        assert_eq!(validate_peers(given.clone(), "b:1").unwrap(), given);
        assert_eq!(validate_peers(Vec::new(), "b:1").unwrap(), ["b:1"]);
        let duplicate = vec!["a:1".to_owned(), "a:1".to_owned()];
        assert!(validate_peers(duplicate, "a:1").unwrap_err().to_string().contains("twice"));
        assert!(
            validate_peers(given, "127.0.0.1:1").unwrap_err().to_string().contains("--advertise")
        );
    }
}
