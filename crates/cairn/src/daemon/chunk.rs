//! `cairn chunk`: a chunk server.

use super::{
    data_dir::DataDir,
    listen,
    process::{self, DaemonProcess},
    reload::VolumeReloader,
    replacement,
    stop::StopSignal,
    volumes,
    welcome::ReadyReport,
};
use crate::{
    config::{ChunkSettings, MetricsDetail},
    output::Output,
};
use anyhow::Context;
use chunk::{ChunkServer, DirectoryConnection};
use std::sync::Arc;
use transport::{App, Health, HttpPool, OlderCallers, Warnings};

/// Runs the chunk server until it is stopped, then shuts it down gracefully.
pub async fn run(
    config: ChunkSettings,
    reload: VolumeReloader,
    output: Output,
) -> anyhow::Result<()> {
    let data = DataDir::open(&config.data)?;
    data.exit_if_replaced()?;
    let keys = crate::secret::read(&config.secret)?.keys();
    let (listener, address) = listen::bind(&config.address, "--listen").await?;
    let metrics = process::record_metrics(MetricsDetail::Totals)?;
    process::watch_memory(config.memory.clone());

    let server = volumes::open(data.path(), &address, &config.chunk, true).await?;
    let connector = keys.secret.connector();
    let client =
        client::Client::builder().seeds(config.meta.clone()).access_key(keys.daemon.clone());
    let client = client.connector(connector.clone()).build()?;
    let directory = DirectoryConnection::new(connector.clone(), keys.daemon.clone(), config.meta);
    let directory = directory.with_volumes(server.volumes().clone());
    let older_callers = OlderCallers::new(config.requires_tls);
    let directory = Arc::new(directory.with_older_callers(older_callers.clone()));

    let pool = HttpPool::new(connector, &keys.daemon);
    let routes = tonic::service::Routes::new(server.grpc_service(pool.clone()));
    let handler = server.http_handler(keys.capabilities).with_memory(config.memory);
    let handler = Arc::new(transport::Relay { handler, pool });
    let app = App::new(keys.daemon, routes, Some(handler), health(&server), Some(metrics))
        .with_warnings(warnings(&server));
    let app = process::with_tls(app, &keys.secret, older_callers)?;
    let stop = StopSignal::draining(config.shutdown_timeout);
    let mut process = DaemonProcess::start(listener, app, stop.clone())?;
    let mut heartbeats =
        volumes::spawn_heartbeats(&server, &directory, std::future::ready(()), &stop);

    let failure = async {
        tokio::select! {
            error = volumes::heartbeat_failure(&mut heartbeats) => error,
            never = reload.serve(&server, &directory) => never,
            never = replacement::run(&server, &directory) => never,
            never = process::watch_links(&client, &address) => never,
        }
    };
    let start = async {
        volumes::wait_until_registered(&server, &directory, &address).await;
        let mut ready = ReadyReport::new("chunk", address.clone(), data.path().to_path_buf());
        ready.volumes = server.volumes().all().iter().map(|v| v.path().to_path_buf()).collect();
        ready.print(output).context("cannot write to standard output")
    };
    let outcome = process.run(start, failure).await;
    let closed = process
        .shutdown(async {
            volumes::join_heartbeats(heartbeats).await;
            server.close().await;
        })
        .await;
    outcome.and(closed)
}

fn health(server: &ChunkServer) -> Health {
    let server = server.clone();
    Arc::new(move || server.health())
}

/// Reports problems of single volumes, which do not affect the server's readiness.
fn warnings(server: &ChunkServer) -> Warnings {
    let server = server.clone();
    Arc::new(move || server.warnings())
}
