//! `cairn chunk`: a chunk server.

use super::{
    data_dir::DataDir,
    listen,
    process::{self, Process},
    reload::Reload,
    stop::Stop,
    volumes,
    welcome::Ready,
};
use crate::{config::Chunk, output::Output};
use anyhow::Context;
use chunk::{ChunkServer, Directory};
use std::sync::Arc;
use transport::{App, Health, HttpPool, Secret, Warnings};

/// Builds the server, serves it until it is told to end, and ends it in order.
pub async fn run(config: Chunk, reload: Reload, output: Output) -> anyhow::Result<()> {
    let data = DataDir::open(&config.data)?;
    let keys = Secret::read(&config.secret)?.keys();
    let (listener, address) = listen::bind(&config.address, "--listen").await?;
    let metrics = process::record_metrics()?;

    let server = volumes::open(data.path(), &address, &config.volumes, config.reserve).await?;
    let connector = config.tls.connector(&keys.secret);
    let directory = Directory::new(connector.clone(), keys.daemon.clone(), config.meta);
    let directory = Arc::new(directory.serving(server.volumes().clone()));

    let pool = HttpPool::new(connector, &keys.daemon);
    let routes = tonic::service::Routes::new(server.grpc_service(pool));
    let handler = Arc::new(server.http_handler(keys.capabilities));
    let app = App::new(keys.daemon, routes, Some(handler), health(&server), Some(metrics))
        .with_warnings(warnings(&server));
    let app = process::secured(app, &keys.secret, config.tls)?;
    let stop = Stop::new();
    let mut process = Process::start(listener, app, stop.clone())?;
    let mut heartbeats = volumes::keep_known(&server, &directory, std::future::ready(()), &stop);

    let failed = async {
        tokio::select! {
            error = volumes::refused(&mut heartbeats) => error,
            never = reload.serve(&server, &directory, &config.volumes) => never,
        }
    };
    let start = async {
        volumes::wait_until_known(&server, &directory, &address).await;
        let mut ready = Ready::new("chunk", address.clone(), data.path().to_path_buf());
        ready.volumes = server.volumes().all().iter().map(|v| v.path().to_path_buf()).collect();
        ready.say(output).context("standard output is gone")
    };
    let outcome = process.run(start, failed).await;
    process
        .end(async {
            volumes::forget(heartbeats).await;
            server.close().await;
        })
        .await;
    outcome
}

fn health(server: &ChunkServer) -> Health {
    let server = server.clone();
    Arc::new(move || server.health())
}

/// Problems of some volumes while others work.
fn warnings(server: &ChunkServer) -> Warnings {
    let server = server.clone();
    Arc::new(move || server.warnings())
}
