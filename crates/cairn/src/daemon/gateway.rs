//! `cairn gateway`.

use super::{
    front::Front,
    listen,
    process::{self, Process},
    stop::Stop,
    welcome::Ready,
};
use crate::{config::Gateway, failure::usage, output::Output};
use anyhow::Context;
use client::Client;
use gateway::Seams;
use model::ClusterMap;
use parking_lot::Mutex;
use std::{path::PathBuf, sync::Arc, time::Duration};
use transport::{App, Health, Secret, Warnings};

/// How long a gateway that serves waits for the metadata to answer, and until it asks again.
const ASK_EVERY: Duration = Duration::from_secs(5);

/// How often it is looked whether the cluster answers by now.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// The cluster's map as the metadata nodes gave it when they were last asked, if they answered.
type Seen = Mutex<Option<Arc<ClusterMap>>>;

/// Serves a gateway until it is told to end.
pub async fn run(config: Gateway, output: Output) -> anyhow::Result<()> {
    let keys = Secret::read(&config.secret)?.keys();
    let (admin, admin_address) = listen::bind(&config.admin, "--admin-listen").await?;
    let front = Front::bind(&config.listeners, "--listen", config.gateway).await?;
    if front.is_off() {
        return Err(usage!("the gateway would serve nothing: name --listen or --s3-listen"));
    }
    let metrics = process::record_metrics()?;
    let connector = config.tls.connector(&keys.secret);
    let meta = config.meta.join(",");
    let client = Client::builder()
        .seeds(config.meta)
        .access_key(keys.daemon.clone())
        .connector(connector)
        .build()?;

    let seams = Seams::of_the_cluster(&client);
    let gateway = front.gateway(client.clone(), &keys, seams);
    let seen = Arc::new(Seen::default());
    let health: Health = {
        let (seen, gateway) = (seen.clone(), gateway.clone());
        Arc::new(move || match &*seen.lock() {
            Some(_) => gateway.ready().map_err(|why| why.to_string()),
            None => Err("the metadata nodes do not answer".to_owned()),
        })
    };
    let warnings: Warnings = {
        let seen = seen.clone();
        Arc::new(move || {
            let map = seen.lock().clone();
            let problems = map.map(|map| diagnosis::write_problems(&map)).unwrap_or_default();
            problems.into_iter().map(|problem| problem.text).collect()
        })
    };
    let routes = tonic::service::Routes::default();
    let app =
        App::new(keys.daemon.clone(), routes, None, health, Some(metrics)).with_warnings(warnings);
    let app = process::secured(app, &keys.secret, config.tls)?;
    let stop = Stop::new();
    let mut process = Process::start(admin, app, stop.clone())?;
    let endpoints = front.endpoints.clone();
    let serving = front.start(&gateway, &stop);
    let start = async {
        let map = loop {
            match tokio::time::timeout(ASK_EVERY, client.cluster().map()).await {
                Ok(Ok(map)) => break map,
                Ok(Err(error @ client::Error::Denied(_))) => {
                    return Err(anyhow::Error::new(error).context("the cluster has another secret"));
                }
                Ok(Err(error)) => tracing::warn!(%error, "the cluster does not answer yet"),
                Err(_) => tracing::warn!(
                    meta,
                    "no metadata node answers yet: do they run, and are these their addresses?"
                ),
            }
            tokio::time::sleep(LOOK_EVERY).await;
        };
        *seen.lock() = Some(map);
        gateway.wait_for_level().await;
        let mut ready = Ready::new("gateway", admin_address, PathBuf::new());
        ready.endpoints = endpoints;
        ready.say(output).context("standard output is gone")
    };
    let outcome = process.run(start, watch(&client, &seen)).await;
    process.end(async { drop(serving.await) }).await;
    outcome
}

/// Asks again and again whether the metadata is there.
async fn watch(client: &Client, seen: &Seen) -> anyhow::Error {
    loop {
        let asked = tokio::time::timeout(ASK_EVERY, client.cluster().map()).await;
        *seen.lock() = asked.ok().and_then(Result::ok);
        tokio::time::sleep(ASK_EVERY).await;
    }
}
