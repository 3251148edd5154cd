//! Sends the counts of a gateway's requests to a metadata node.

use crate::env::GatewayEnv;
use client::Client;
use futures::{FutureExt, future::BoxFuture};
use operator::ClientExt;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use transport::activity::Recorder;

/// An idle gateway reports this often, so that the cluster still lists the gateway.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);

/// How long the last report may delay a shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// Reports until `stop` completes, and then once more if anything is left.
pub async fn run(
    recorder: &Recorder,
    client: &Client,
    env: &GatewayEnv,
    name: &str,
    stop: BoxFuture<'static, ()>,
) {
    let stop = stop.shared();
    let mut reporter = client.cluster().activity_reporter();
    let reporting = async {
        loop {
            tokio::select! {
                biased;
                () = stop.clone() => break,
                _ = timeout(IDLE_INTERVAL, recorder.due()) => {}
            }
            let watches = reporter.send(recorder.take(name, env.now_micros())).await;
            recorder.set_watches(watches);
        }
        if !recorder.is_empty() {
            reporter.send(recorder.take(name, env.now_micros())).await;
        }
    };
    let overdue = async {
        stop.clone().await;
        sleep(STOP_TIMEOUT).await;
    };
    tokio::select! {
        biased;
        () = reporting => {}
        () = overdue => {}
    }
}
